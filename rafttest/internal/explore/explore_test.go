package explore

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/simtest"
)

func explore(t *testing.T, m Model) Exploration {
	t.Helper()
	e, err := Explore(t.Context(), m)
	require.NoError(t, err)
	return e
}

func model(t *testing.T, name string) Model {
	t.Helper()
	i := slices.IndexFunc(Models(), func(m Model) bool { return m.Name == name })
	require.NotEqual(t, -1, i, name)
	return Models()[i]
}

// Models with more states than smallModel are explored only once, to save time.
// The quick tests complete only those up to quickModel.
const smallModel, quickModel = 50_000, 6_000

func TestResultDoesNotDependOnTheNumberOfWorkers(t *testing.T) {
	race.Skip(t)
	for _, m := range Models() {
		if statesOf[m.Name] > smallModel || (!tier.Full() && m.Name != "read-keys") {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			m.Workers = 1
			alone := explore(t, m)
			m.Workers = 3
			several := explore(t, m)
			assert.Equal(t, []uint64{alone.States, alone.Moves}, []uint64{several.States, several.Moves})
			assert.Equal(t, alone.Depth, several.Depth)
		})
	}
}

func TestLeaseBreaksWithTooMuchDrift(t *testing.T) {
	m := model(t, "lease")
	m.Ticks, m.Drift = 8, 8
	m.Budget = Budget{Terms: 3, Timeouts: 1}
	e := explore(t, m)
	require.NotNil(t, e.Violation, "%v", e)
	assert.Equal(t, simrule.LeaseExclusivity, e.Violation.Rule)
	out, err := e.Schedule.Replay()
	require.NoError(t, err)
	require.NotNil(t, out.Violation)
	assert.Equal(t, e.Violation.Rule, out.Violation.Rule)
}

func TestSearchEndsWithItsContext(t *testing.T) {
	m := model(t, "snapshot")
	m.MostStates = 1_000
	e := explore(t, m)
	assert.GreaterOrEqual(t, e.States, m.MostStates)
	assert.Positive(t, e.Left)
	assert.False(t, e.Complete())

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	e, err := Explore(ctx, m)
	require.NoError(t, err)
	assert.Equal(t, uint64(1), e.Left)
}

func TestInvalidModelsAreRefused(t *testing.T) {
	plain := model(t, "replication")
	for problem, spoil := range map[string]func(*Model){
		"Setup.Members plus Joiners (6) must be from 1 to 5":                                                         func(m *Model) { m.Joiners = 3 },
		"Ticks is 0, but the quorum check needs ticks: set Setup.DisableCheckQuorum to true, or set Ticks and Drift": func(m *Model) { m.Setup.DisableCheckQuorum = false },
		"Drift (0) must be from 1 to 100 if Ticks is set":                                                            func(m *Model) { m.Ticks = 3 },
		"Ticks (-1) must be from 0 to 200":                                                                           func(m *Model) { m.Ticks = -1 },
		"a field of Budget is 201, but must be from 0 to 200, or Many":                                               func(m *Model) { m.Budget.Drops = 201 },
	} {
		m := plain
		spoil(&m)
		_, err := Explore(t.Context(), m)
		assert.EqualError(t, err, "rafttest: model replication: "+problem)
	}
}

func explorerOf(t *testing.T, m Model) *explorer {
	t.Helper()
	m.Workers = 1
	x, err := newExplorer(m)
	require.NoError(t, err)
	return x
}

// visit explores all states, and calls show once for each state.
func (x *explorer) visit(t *testing.T, show func(n *node)) {
	t.Helper()
	w := x.workers[0]
	for x.left.Load() > 0 {
		at := &x.levels[len(x.levels)-1]
		for k := range at.chunks {
			for i, key := range at.chunks[k].keys {
				var n node
				at.chunks[k].node(i, x.size, &n)
				if w.table.holds(w.fingerprint(&n), key) {
					show(&n)
				}
			}
		}
		require.Nil(t, x.expand(context.Background(), at))
	}
}

// withoutSymmetry makes the search distinguish states that differ only in the names of members.
func (x *explorer) withoutSymmetry() {
	w := x.workers[0]
	w.sums, x.table = w.sums[:1], table{}
	var first node
	x.first.node(0, x.size, &first)
	x.table.offer(w.fingerprint(&first), 1, 1)
}

// tinyModels have some thousand states each, with elections, replication, crashes and losses.
func tinyModels(t *testing.T) []Model {
	replication, election, read := model(t, "replication"), model(t, "election"), model(t, "read")
	replication.Budget = Budget{Terms: 2, Timeouts: Many, Heartbeats: 1, Proposals: 1, Drops: 1}
	election.Budget = Budget{Terms: 2, Timeouts: 2, Crashes: 1}
	read.Budget = Budget{Terms: 2, Proposals: 1, Reads: 1, Duplicates: 1}
	if !tier.Full() {
		replication.Budget.Timeouts, election.Budget.Timeouts, read.Budget.Duplicates = 1, 1, 0
	}
	return []Model{replication, election, read}
}

// renamed returns the move with renamed members. The node there is the state from which the move
// starts, with its members already renamed.
func (m move) renamed(name *naming, there *node) move {
	m.member = uint8(name.of(uint64(m.member)))
	m.target = uint8(name.of(uint64(m.target)))
	if m.kind == coresim.ActDeliver {
		from := name.of(uint64(m.link/maxExplored) + 1)
		m.link = uint8(linkNumber(from, uint64(m.member)))
		m.message = there.links[m.link][m.place]
	}
	return m
}

func TestFingerprintDoesNotDependOnNames(t *testing.T) {
	race.Skip(t)
	rng := rand.New(rand.NewPCG(1, 2))
	models := tinyModels(t)
	models[0].Budget = Budget{Terms: 4, Timeouts: Many, Heartbeats: 3, Proposals: 3, Crashes: 2, Drops: 4, Duplicates: 2, Reorders: 2,
		Compactions: 2, Transfers: 2}
	fetching := models[0]
	fetching.Setup.BackgroundFetch = true
	models = append(models, fetching)
	for _, m := range models {
		m.Leader = false
		x := explorerOf(t, m)
		w := x.workers[0]
		for walk := range tier.Size(18, 300) {
			name := &x.namings[walk%len(x.namings)]
			var here, there, next node
			x.first.node(0, x.size, &here)
			there = here
			for range 60 {
				moves := x.moves(&here, nil)
				if len(moves) == 0 {
					break
				}
				move := moves[rng.IntN(len(moves))]
				other := move.renamed(name, &there)
				w.room = nil
				changed, violation := w.make(&here, &move, &next)
				require.Nil(t, violation)
				here = next
				w.room = nil
				same, violation := w.make(&there, &other, &next)
				require.Nil(t, violation)
				require.Equal(t, changed, same, "%+v", move)
				there = next
				require.Equal(t, w.fingerprint(&here), w.fingerprint(&there), "after %+v", move)
			}
		}
	}
}

func TestSymmetryLeavesNoStateOut(t *testing.T) {
	race.Skip(t)
	for _, m := range tinyModels(t) {
		x := explorerOf(t, m)
		found := map[fingerprint]bool{}
		x.visit(t, func(n *node) { found[x.workers[0].fingerprint(n)] = true })
		require.Len(t, found, int(x.states.Load()))

		x = explorerOf(t, m)
		w := x.workers[0]
		all := w.sums
		x.withoutSymmetry()
		again, states := map[fingerprint]bool{}, 0
		x.visit(t, func(n *node) {
			w.sums = all
			again[w.fingerprint(n)] = true
			w.sums = all[:1]
			states++
		})
		assert.True(t, maps.Equal(found, again), "%s: %d states and %d", m.Name, len(found), len(again))
		assert.Greater(t, states, len(found), m.Name)
	}
}

func TestImmediateDeliveryHidesNoState(t *testing.T) {
	race.Skip(t)
	for _, m := range tinyModels(t) {
		members := func(patient bool) (found map[fingerprint]bool, states uint64) {
			x := explorerOf(t, m)
			x.keepLateMessages = patient
			found = map[fingerprint]bool{}
			x.visit(t, func(n *node) {
				alone := *n
				clear(alone.links[:])
				alone.used = [expenses]uint8{}
				found[x.workers[0].fingerprint(&alone)] = true
			})
			return found, x.states.Load()
		}
		impatient, fewer := members(false)
		patient, more := members(true)
		assert.True(t, maps.Equal(patient, impatient), "%s: %d members and %d", m.Name, len(patient), len(impatient))
		assert.Less(t, fewer, more, m.Name)
	}
}

func TestFingerprintDependsOnMessageOrder(t *testing.T) {
	race.Skip(t)
	x := explorerOf(t, tier.Size(tinyModels(t)[0], model(t, "replication")))
	w := x.workers[0]
	prints := map[fingerprint][]node{}
	same := func(a, b *node) bool {
		for i := range a.links {
			if !slices.Equal(a.links[i], b.links[i]) {
				return false
			}
		}
		return a.used == b.used && a.stalled == b.stalled && a.members == b.members && a.truth == b.truth
	}
	x.withoutSymmetry()
	x.visit(t, func(n *node) {
		f := w.fingerprint(n)
		for i := range prints[f] {
			require.True(t, same(n, &prints[f][i]))
		}
		prints[f] = append(prints[f], *n)
	})
}

func TestNodeEncodingRoundTrip(t *testing.T) {
	n := node{truth: 7, members: [maxExplored]uint32{1, 2, 3}}
	n.used[spendDrop], n.used[spendReorder], n.stalled[2], n.ahead[1] = 3, 200, true, 9
	n.links[linkNumber(3, 1)] = []uint32{4, 5}
	n.links[linkNumber(1, 2)] = []uint32{6}
	words := n.append([]uint32{1, 2, 3}, 3)
	var back node
	back.read(words[3:], 3)
	assert.Equal(t, n, back)
}

func TestExploreFindsBrokenStateMachine(t *testing.T) {
	m := model(t, "replication")
	m.Budget = Budget{Terms: 2, Timeouts: Many, Proposals: 1}
	m.Setup.NewStateMachine = simtest.NewTouchy
	e := explore(t, m)
	require.NotNil(t, e.Violation, "%v", e)
	assert.Equal(t, simrule.NoPanic, e.Violation.Rule)
	out, err := e.Schedule.Replay()
	require.NoError(t, err)
	require.NotNil(t, out.Violation, "%v", e)
	require.Equal(t, simrule.NoPanic, out.Violation.Rule)
	require.Equal(t, len(e.Schedule.Actions), out.Done)
}
