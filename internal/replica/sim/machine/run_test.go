package machine

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

type sum struct{ Total int }

func (s *sum) Apply(n int) int { s.Total += n; return s.Total }

func (s *sum) Snapshot() (func(io.Writer) error, error) {
	state := *s
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (s *sum) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(s) }

func TestMachineRunDependsOnlyOnItsSchedule(t *testing.T) {
	tier.Slow(t)
	race.Skip(t)
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	manyGroups := 0
	for seed := range tier.Size[uint64](3, 30) {
		plan := newPlan(seed)
		again, err := parsePlan(plan.text(func(uint64) string { return "" }))
		require.NoError(t, err)
		require.Equal(t, plan, again)
		first, second := test.newRun(plan), test.newRun(again)
		require.Nil(t, first.perform())
		require.Nil(t, second.perform())
		assert.Equal(t, first.now, second.now)
		require.Len(t, second.groups, len(first.groups))
		for i, g := range first.groups {
			assert.Equal(t, len(g.truth.entries), len(second.groups[i].truth.entries))
			for n, e := range g.truth.entries {
				require.Equal(t, e.Entry, second.groups[i].truth.entries[n].Entry)
			}
		}
		if plan.groups > 1 {
			manyGroups++
		}
	}
	if tier.Full() {
		assert.Greater(t, manyGroups, 5)
	}
}

func TestPeersRunDependsOnlyOnItsSchedule(t *testing.T) {
	tier.Slow(t)
	race.Skip(t)
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	healed, foundedAgain := 0, 0
	for seed := range tier.Size[uint64](3, 30) {
		plan := newPeersPlan(seed)
		again, err := parsePlan(plan.text(func(uint64) string { return "" }))
		require.NoError(t, err)
		require.Equal(t, plan, again)
		first, second := test.newPeersRun(plan), test.newPeersRun(again)
		require.Nil(t, first.perform())
		require.Nil(t, second.perform())
		require.Equal(t, first.now, second.now, "seed %d", seed)
		require.Equal(t, first.servers[0].sim.View(), second.servers[0].sim.View())
		if len(first.groups) > 1 {
			foundedAgain++
		} else if len(first.servers[0].sim.View().Removed) > 0 {
			healed++
		}
	}
	if tier.Full() {
		assert.Greater(t, healed, 10)
		assert.Greater(t, foundedAgain, 2)
	}
}

func TestTrialsDependOnlyOnTheirSchedule(t *testing.T) {
	tier.Slow(t)
	race.Skip(t)
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	var kinds []string
	plans := []*machinePlan{newReadsPlan(0)}
	for seed := range tier.Size[uint64](3, 50) {
		plans = append(plans, newTrialsPlan(seed))
	}
	for _, plan := range plans {
		again, err := parsePlan(plan.text(func(uint64) string { return "" }))
		require.NoError(t, err)
		require.Equal(t, plan, again)
		first, second := test.newTrialsRun(plan), test.newTrialsRun(again)
		require.Nil(t, first.perform())
		require.Nil(t, second.perform())
		require.Equal(t, first.now, second.now, "seed %d", plan.seed)
		require.Equal(t, first.served, second.served, "seed %d", plan.seed)
		for _, e := range plan.events {
			kinds = append(kinds, e.what)
		}
	}
	if tier.Full() {
		assert.Subset(t, kinds, lastingKinds)
		assert.Subset(t, kinds, trialKinds)
	}
}
