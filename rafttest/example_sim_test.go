package rafttest_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/raft/raft/rafttest"
)

// The seed decides the size of the cluster, its settings and its faults.
func ExampleSim() {
	s, err := rafttest.New(rafttest.Options{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("violation:", s.Run().Violation)
	// Output: violation: <nil>
}

// This run has only lost messages and crashes. Marks shows that they have happened.
func ExampleFaults() {
	marks := rafttest.NewMarks()
	s, err := rafttest.New(rafttest.Options{Seed: 1, Members: 3, Faults: &rafttest.Faults{Drop: 0.1, Crash: 2}, Marks: marks})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("violation:", s.Run().Violation)
	fmt.Println("lost messages:", marks.Count("a message was lost") > 0)
	fmt.Println("crashes:", marks.Count("a member crashed") > 0)
	// Output:
	// violation: <nil>
	// lost messages: true
	// crashes: true
}

// A schedule repeats a run. Unlike a seed, its text stays useful after the library changes.
func ExampleCapture() {
	_, recorded, err := rafttest.Capture(rafttest.Options{Seed: 1, Members: 3, Duration: time.Second})
	if err != nil {
		log.Fatal(err)
	}
	parsed, err := rafttest.ParseSchedule(strings.NewReader(recorded.String()))
	if err != nil {
		log.Fatal(err)
	}
	outcome, err := parsed.Replay()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("violation:", outcome.Violation)
	// Output: violation: <nil>
}

// This search tries every order of events for one proposal, with one crash.
func ExampleExplore() {
	found, err := rafttest.Explore(context.Background(), rafttest.Model{
		Setup:  rafttest.Setup{Members: 3, DisableCheckQuorum: true},
		Leader: true,
		Budget: rafttest.Budget{Terms: 2, Proposals: 1, Crashes: 1},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("all states are safe:", found.Complete())
	// Output: all states are safe: true
}
