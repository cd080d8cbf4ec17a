// Package rafttest tests programs that use Raft, under crashes, partitions and other faults. For
// programs on the core, it has [Watch], [Program] and [Check]. For programs on package replica, it has
// [Machine], [Cluster] and [Network].
//
// # Which tool to use
//
// If you use the core, with your own storage, loop and transport:
//
//   - [github.com/raft/raft/rafttest/storagetest] tests your storage alone, also in crashes.
//   - [Watch] checks the caller's contract inside your existing tests, with real files, sockets and time.
//   - [Program] runs your real members in virtual time, under faults. It checks the contract,
//     linearizability and recovery.
//   - [Check] runs only your state machine, in the deterministic simulator.
//   - [Machine] with History tests whether an upgrade of your state machine would make members differ.
//
// If you use package replica:
//
//   - [Machine] tests your state machine in simulated clusters, and against the data of its earlier releases.
//   - [Cluster] gives the tests of your program real members, on a network and disks in memory.
//   - [Network] is that network alone, for tests that start their members or hosts themselves.
//
// To test the core itself, use [Sim] for random runs, and [Explore] for an exhaustive search.
//
// # The simulator
//
// The simulator behind Check and Sim runs clusters of the core with faults, and checks Raft's
// guarantees after every event. [Rule] explains each of them.
//
// A run depends only on its Options, which include a seed. It has virtual time, one queue of events,
// one goroutine and one source of random numbers. Networks lose, delay, reorder and repeat messages,
// members crash at any time, disks lose unsynced data, clocks drift, and operators change the
// membership:
//
//	s, err := rafttest.New(rafttest.Options{Seed: 1})
//	if err != nil {
//		return err
//	}
//	if v := s.Run().Violation; v != nil {
//		return v
//	}
//
// The simulator has its own storage, loop and transport. It filters duplicate commands before
// your state machine. So a passing run does not show that your program handles them.
//
// Options.NewStateMachine creates your state machine. Options.Workload says what clients do with it,
// and which responses are correct. Without a Workload, clients send commands such as "ka0=7" and
// queries such as "ka0", which your state machine must accept. Then the responses are not checked, but
// all other rules are.
//
// In tests, Check performs runs with many seeds. If a run breaks a rule, Check writes files below
// testdata that explain the failure. To find a short explanation, Check records the actions of the
// run as a Schedule, and removes actions until a few are left that still break the same rule. The
// files show these actions as text and as a page, and include a Go test that repeats them:
//
//	func TestMyStateMachine(t *testing.T) {
//		rafttest.Check(t, rafttest.Options{NewStateMachine: newMine, Workload: myClients()}, 100)
//	}
//
// To perform these steps yourself, use Capture, Schedule.Replay, Schedule.Shrink, Trace and Report.
//
// # Exhaustive search
//
// Explore does not depend on random choices. It visits all states that a small cluster can reach
// within the limits of a Model, breadth first, with the same checks, and returns the shortest
// Schedule that breaks a rule. The package comes with some models:
//
//	for _, m := range rafttest.Models() {
//		found, err := rafttest.Explore(ctx, m)
//		fmt.Println(found, err)
//	}
package rafttest
