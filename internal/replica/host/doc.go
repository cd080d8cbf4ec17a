// Package host does what its engines decide, and tells them what has happened. It implements package
// replica, without the type parameters.
//
// A Kernel (kernel*.go) owns the directory, the log and some workers. Each Worker runs one engine, and hands its
// frames to a Network, its batches to a LogWriter, and other slow work to a Driver. Each group has a Runner, which
// calls the state machine through a gate (gate.go). Package simhost drives all this, too, so decisions belong in the Kernel.
//
// A Host adds the goroutines (driver.go, loop.go), the clock, a transport, and a Member for the callers of each group.
//
// The directory holds the log, the snapshots, and identity.json (identity.go). Recover and Inspect work on
// the directory of a host that does not run.
package host
