// Package kernel connects the engines of a host to its log, directory, network and runners. It has no goroutine,
// clock or socket, so package host and the simulator run the same code.
//
// A Kernel checks its Config, opens the directory, and starts groups (groups.go). Each Worker steps one engine, and
// hands its frames to a Network, its batches to a LogWriter, and other slow work to a Driver (output.go).
package kernel
