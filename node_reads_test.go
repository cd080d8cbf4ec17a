package raft

import (
	"testing"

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
