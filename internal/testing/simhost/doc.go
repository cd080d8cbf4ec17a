// Package simhost drives a host.Kernel in steps that a simulator performs one at a time. It replaces the goroutines
// (driver.go), the connections (network.go), the log's writer (writer.go) and the waiting callers (calls.go) of a
// real host. rafttest.Machine and "raftsim hosts" use it.
package simhost
