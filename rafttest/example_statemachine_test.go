package rafttest_test

import (
	"fmt"
	"log"
	"strconv"

	"github.com/raft/raft/rafttest"
)

// commandCounter is a state machine that counts its commands.
type commandCounter struct{ n int }

func (c *commandCounter) Apply([]byte) []byte {
	c.n++
	return c.Snapshot()
}

func (c *commandCounter) Query([]byte) []byte { return c.Snapshot() }

func (c *commandCounter) Snapshot() []byte { return []byte(strconv.Itoa(c.n)) }

// Restore has a bug: it ignores the snapshot.
func (c *commandCounter) Restore([]byte) error { return nil }

// The simulator finds a state machine that does not restore its snapshots. In a test, pass the same
// options to Check, which tries many seeds and shrinks the failure.
func ExampleStateMachine() {
	s, err := rafttest.New(rafttest.Options{
		Seed:            1,
		Members:         3,
		Faults:          &rafttest.Faults{Crash: 2, Compact: 10},
		NewStateMachine: func() rafttest.StateMachine { return &commandCounter{} },
	})
	if err != nil {
		log.Fatal(err)
	}
	if v := s.Run().Violation; v != nil {
		fmt.Println("broken:", v.Rule)
	}
	// Output: broken: state machine safety
}
