package raft

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNodeForgetsAbandonedWaitApplied(t *testing.T) {
	patient := &appliedWaiter{index: 7}
	waiters := appliedWaiters{patient}
	for i := range uint64(1000) {
		w := &appliedWaiter{index: i}
		waiters.add(w)
		w.abandoned.Store(true)
	}
	require.Less(t, len(waiters), 10)
	require.Contains(t, waiters, patient)
}

// The cost is the number of waiters that change their place. In a sorted list, that is up to n/2
// for each call.
func TestNodeWaitAppliedMovesFewWaiters(t *testing.T) {
	const n = 1000
	for name, indexes := range map[string]func(i int) int{
		"ascending":  func(i int) int { return i },
		"descending": func(i int) int { return n - 1 - i },
		"random":     func(i int) int { return rand.New(rand.NewPCG(uint64(i), 0)).IntN(n) },
	} {
		t.Run(name, func(t *testing.T) {
			var waiters appliedWaiters
			moves := 0
			countMoves := func(call func()) {
				before := slices.Clone(waiters)
				call()
				for i := range min(len(before), len(waiters)) {
					if before[i] != waiters[i] {
						moves++
					}
				}
			}
			var patient []*appliedWaiter
			for i := range n {
				w := &appliedWaiter{index: uint64(indexes(i)), done: make(chan struct{})}
				countMoves(func() { waiters.add(w) })
				if i%5 == 0 {
					w.abandoned.Store(true)
				} else {
					patient = append(patient, w)
				}
			}
			for applied := range uint64(n) {
				countMoves(func() { waiters.settle(applied) })
				wrong := func(w *appliedWaiter) bool { return isClosed(w.done) != (w.index <= applied) }
				require.False(t, slices.ContainsFunc(patient, wrong), "at index %d", applied)
			}
			require.Empty(t, waiters)
			require.Less(t, moves, 30*n)
		})
	}
}

func isClosed(done chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func TestDeleteNearFront(t *testing.T) {
	all := []askedReads{{at: 1}, {at: 2}, {at: 3}, {at: 4}, {at: 5}, {at: 6}}
	for j := range len(all) + 1 {
		for i := range j {
			assert.Equal(t, slices.Delete(slices.Clone(all), i, j), deleteNearFront(slices.Clone(all), i, j))
		}
	}
	assert.Same(t, &all[2], &deleteNearFront(all, 1, 2)[1], "the later requests stay in place")
}
