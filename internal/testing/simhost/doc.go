// Package simhost replaces the goroutines, the clock and the connections of package host by steps that a
// simulator performs one at a time. Engines, runners, the log and the snapshot files are the real ones.
// rafttest.Machine and "raftsim hosts" use it.
package simhost
