// Package simhost drives a kernel.Kernel in steps that a simulator performs one at a time. It replaces the goroutines
// (driver.go), the connections (network.go), the log's writer (writer.go) and the waiting callers (calls.go) of a
// real host. rafttest.Machine and "raftsim hosts" use it.
//
//	part       real code                              replaced or left out
//	groups     the core, engines, runners             appliers; the waits that gather calls and commits
//	host       opening the directory, starting and    most checks of Config; closing; the clock, and its
//	           removing groups, effects, a full disk  catching up on ticks
//	log        raftlog with Synchronous, in memory    raftlog.Writer; preparing files in the background
//	network    frames, addresses, judging greetings   connections, TLS, timeouts; noticing ended or duplicate processes
//	snapshots  writing, checking and removing files   the transfer protocol; rate limits
//	calls      their handling in the engine; the      waiting and retrying in the methods of Member; backup
//	           steps of a restore                     files; joining a recovered cluster; Inspect
//
// Disks fill up, but in a hundred seeds never so that the log refuses an engine's batch, or that a snapshot transfer
// stops. This measures the coverage:
//
//	mkdir cover
//	GOCOVERDIR=cover go run -cover -coverpkg=./cmd/raftsim,./internal/replica/host ./cmd/raftsim run -machine -seeds 1-100
//	go tool covdata func -i cover
package simhost
