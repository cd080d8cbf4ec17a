//go:build !linux

package raftlog

func newReserve(string) *reserve { return nil }
