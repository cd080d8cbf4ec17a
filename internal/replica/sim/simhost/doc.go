// Package simhost drives a kernel.Kernel in steps that a simulator performs one at a time. It replaces the goroutines
// (driver.go), the connections (network.go), the log's writer (writer.go) and the waiting callers (calls.go,
// change.go) of a real host. rafttest.Machine and "raftsim hosts" use it.
//
//	part       real code                              replaced or left out
//	groups     the core, engines, runners             appliers; the waits that gather calls and commits
//	host       opening the directory, starting and    most checks of Config; closing; the clock, and its
//	           removing groups, effects, a full disk  catching up on ticks
//	log        raftlog with Synchronous, in memory    a Writer's queue; preparing files in the background
//	network    frames; transport.Contacts: addresses, sockets, TLS, timeouts, pauses between attempts; the second
//	           greetings, ending connections, causes  lane's connection; forgetting unused hosts; two processes
//	           of failures, ended processes           with one directory
//	snapshots  writing, checking and removing files   the transfer protocol and its greeting; rate limits
//	calls      their handling in the engine; the      waiting, and giving up, in the methods of Member; the checks
//	           steps of a restore, and those after    before a membership change; backup files; joining a recovered
//	           the proposal of a membership change    cluster; Inspect
//
// Disks fill up, but in a hundred seeds never so that the log refuses an engine's batch, or that a snapshot transfer
// stops. Only the last membership change of a run goes on after its proposal. This measures the coverage:
//
//	mkdir cover
//	GOCOVERDIR=cover go run -cover -coverpkg=./cmd/raftsim,./internal/replica/... ./cmd/raftsim run -machine -seeds 1-100
//	go tool covdata func -i cover
package simhost
