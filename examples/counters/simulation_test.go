package main

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/raft/raft/rafttest"
)

// The state machine runs in simulated clusters, in which members crash, messages are lost and the
// configuration changes.
func TestCounters(t *testing.T) {
	rafttest.Machine[Counters, Add, int]{
		New:     func(string) Counters { return Counters{} },
		Command: func(r *rand.Rand) Add { return Add{Key: string(rune('a' + r.IntN(5))), By: 1 + r.IntN(9)} },
		Read:    func(c Counters) any { return maps.Clone(c) },
		History: "testdata/history",
	}.Run(t)
}
