package machine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

func TestSlowReadsEndLateAndOutOfOrder(t *testing.T) {
	race.Skip(t)
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	late, reordered := false, false
	for seed := uint64(0); !late || !reordered; seed++ {
		require.Less(t, seed, uint64(1000), "late: %t, reordered: %t", late, reordered)
		plan := newPlan(seed)
		if !plan.slowReads || plan.groups == 1 || plan.beside || !plan.has(eventKill) {
			continue
		}
		r := test.newRun(plan)
		step := func() {
			r.step()
			for _, h := range r.hosts {
				for i, s := range h.reads {
					late = late || s.isRead && s.endsAt > s.readAt+engine.ElectionTicks*stepsPerTick
					reordered = reordered || i > 0 && s.endsAt < h.reads[i-1].endsAt
				}
			}
		}
		require.Nil(t, r.guarded(func() {
			for _, slot := range plan.slots() {
				r.begin(slot, slot)
			}
			r.playEvents(step, r.performEvent)
		}))
		t.Logf("seed %d: late: %t, reordered: %t", seed, late, reordered)
	}
}

func TestReadsThatNeverEndAreLeftToAnotherLeader(t *testing.T) {
	race.Skip(t)
	inMemory, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	onDisk, err := NewTest[*sumOnDisk, int, int](openSum, t.TempDir())
	require.NoError(t, err)
	for seed := range tier.Size[uint64](4, 200) {
		test := []*Test{inMemory, inMemory, onDisk}[seed%3]
		test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
		f, err := test.Repeat(newReadsPlan(seed).text(nil))
		require.NoError(t, err)
		require.Nil(t, f)
	}
}
