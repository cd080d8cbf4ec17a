// Package host does what its engines decide, and tells them what has happened. It implements package
// replica, without the type parameters.
//
// A Host owns the directory, the log, a transport, the clock and some workers. Each worker is a goroutine
// that runs one engine, and hands its frames to the transport and its batches to the log. Each Member has a
// Runner, which calls the state machine through a gate (gate.go).
//
// The directory holds the log, the snapshots, and identity.json (identity.go). Recover and Inspect work on
// the directory of a host that does not run.
package host
