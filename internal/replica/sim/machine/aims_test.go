package machine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

func newSumTest(t *testing.T) *Test {
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	return test
}

// performAimed performs a plan as its schedule describes it, and returns the run.
func performAimed(t *testing.T, test *Test, p *machinePlan) (r *machineRun) {
	parsed, err := parsePlan(p.text(func(uint64) string { return "" }))
	require.NoError(t, err)
	require.Equal(t, p, parsed)
	var perform func() *Broken
	switch {
	case p.peers:
		run := test.newPeersRun(parsed)
		r, perform = run.machineRun, run.perform
	case p.trials:
		run := test.newAimedTrialsRun(parsed)
		r, perform = run.machineRun, run.perform
	default:
		r = test.newRun(parsed)
		perform = r.perform
	}
	require.Nil(t, perform())
	return r
}

func TestAimedFaultsHitTheirRoles(t *testing.T) {
	p, err := parsePlan(`seed 1, 3 members, snapshots after 2000 bytes, without healing
100 lead 1 1 0
200 stall 0 0 1000 aimed handover 0 0 subject none
200 cut 0 0 1000 aimed next 0 2 leader bystander
200 kill 0 0 1000 aimed admission 0 0 leader none
300 lead 1 3 0
320 read 2 0 0`)
	require.NoError(t, err)
	r := performAimed(t, newSumTest(t), p)
	struckAt := r.host(3).stalledUntil - 1000
	assert.InDelta(t, 302, struckAt, 2)
	assert.Equal(t, map[[2]uint64]int{{1, 2}: struckAt + 2 + 1000}, r.cut)
	assert.NotNil(t, r.host(1).sim, "no member was added")
}

func TestScheduleWithAnUnknownAimIsRefused(t *testing.T) {
	for _, aim := range []string{"lunch 0 0 leader none", "repair 0 0 nobody none", "repair 0 0 leader"} {
		_, err := parsePlan("seed 1, 3 members, snapshots after 2000 bytes\n1 kill 0 0 5 aimed " + aim)
		assert.ErrorContains(t, err, "invalid line", aim)
	}
}

func TestTwoFaultsStrikeEachMoment(t *testing.T) {
	tier.Slow(t)
	race.Skip(t)
	const seeds = 100
	addition := []moment{duringAdmission, duringPromotion}
	calls := []moment{duringRestore, duringComparison, duringHandover}
	for name, kind := range map[string]struct {
		plan    func(seed uint64) *machinePlan
		moments []moment
	}{
		"ordinary":   {func(seed uint64) *machinePlan { return withAims(newPlan(seed)) }, slices.Concat(addition, calls, []moment{duringBootstrap})},
		"corruption": {func(seed uint64) *machinePlan { return withAims(newRotPlan(seed)) }, []moment{duringRepair}},
		"peers":      {func(seed uint64) *machinePlan { return withAims(newPeersPlan(seed)) }, append(addition, duringBootstrap)},
		"trials":     {newAimedTrialsPlan, slices.Concat(addition, calls)},
		"growth":     {newGrowthPlan, addition},
		"brief":      {func(seed uint64) *machinePlan { return newBriefPlan(seed, 0) }, addition},
	} {
		t.Run(name, func(t *testing.T) {
			test, missing := newSumTest(t), slices.Clone(kind.moments)
			for seed := uint64(0); seed < seeds && len(missing) > 0; seed++ {
				p := kind.plan(seed)
				if !slices.ContainsFunc(p.events, func(e machineEvent) bool { return slices.Contains(missing, e.aim.moment) }) {
					continue
				}
				for _, second := range performAimed(t, test, p).triggers.struck {
					if first := second.follows; first != nil && first.midway && first.hit && second.hit {
						assert.Less(t, second.due-first.due, mostFollowSteps)
						missing = slices.DeleteFunc(missing, func(m moment) bool { return m == first.aim.moment })
					}
				}
			}
			assert.Empty(t, missing)
		})
	}
}

func TestClustersGrowFromOneVoterToFiveAndSeven(t *testing.T) {
	tier.Slow(t)
	race.Skip(t)
	test, missing := newSumTest(t), []int{5, 7}
	for seed := uint64(0); seed < 20 && len(missing) > 0; seed++ {
		r := test.newRun(newGrowthPlan(seed))
		voters := 0
		require.Nil(t, r.guarded(func() {
			r.play()
			r.heal()
			voters = len(r.groups[0].newest().Voters)
		}))
		if len(r.triggers.struck) > 0 {
			missing = slices.DeleteFunc(missing, func(n int) bool { return n == voters })
		}
	}
	assert.Empty(t, missing)
}
