package rafttest

import (
	"testing"

	"github.com/raft/raft/internal/testing/race"
)

// Bubble is like synctest.Test, but avoids a bug of Go 1.26: with the race detector, the process can crash if two
// threads fire timers of one bubble at once (https://github.com/golang/go/issues/78156).
//
// So with the race detector, Bubble sets GOMAXPROCS to 1 until f has ended. That also holds for tests that run in
// parallel. Races are still detected. [Program], [Cluster] and [Network] do the same by themselves.
func Bubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	race.Bubble(t, f)
}
