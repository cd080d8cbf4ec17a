// Package bookingpb has the struct of package durable as a protobuf message.
package bookingpb

//go:generate env GOWORK=off go -C ../../../tools run ./genproto compare/internal/bookingpb/booking.proto
