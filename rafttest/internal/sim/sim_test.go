package sim

import (
	"bytes"
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/internal/simtest"
	"github.com/raft/raft/rafttest/trace"
)

func simulate(t testing.TB, o Options) Result {
	t.Helper()
	s, err := newSimulation(o)
	require.NoError(t, err)
	return s.Run()
}

// simulateAll runs the seeds from 0 to seeds-1 on all cores. It returns how often the runs reached
// each situation that must be tested.
func simulateAll(t testing.TB, seeds uint64) *marks.Marks {
	all := marks.NewMarks()
	var mu sync.Mutex
	var group sync.WaitGroup
	workers := uint64(runtime.GOMAXPROCS(0))
	for w := range workers {
		group.Go(func() {
			counts := marks.NewMarks()
			for seed := w; seed < seeds; seed += workers {
				r := simulate(t, Options{Seed: seed, Marks: counts})
				assert.Nil(t, r.Violation, "seed %d: %v", seed, r.Violation)
			}
			mu.Lock()
			defer mu.Unlock()
			all.Add(counts)
		})
	}
	group.Wait()
	return all
}

// Each mark must be reached by some run. A mark counts a rare situation, such as a lost snapshot.
func TestRunsBreakNoRuleAndReachAllMarks(t *testing.T) {
	marks := simulateAll(t, tier.Size[uint64](20, 600))
	if tier.Full() {
		assert.Empty(t, marks.Missing())
	}
}

// Members are removed and added again while old messages are on their way, and the transport drops
// the epochs that would mark these messages as old.
func TestRunsWithoutEpochsBreakNoRule(t *testing.T) {
	reached := marks.NewMarks()
	for seed := range uint64(tier.Size(1, 5) * len(epochDrops)) {
		faults := &Faults{DropEpoch: true, Change: 20, Late: 0.03, Delay: 3 * time.Millisecond, Compact: 2, Crash: 0.3}
		r := simulate(t, Options{Seed: seed, Duration: 2 * time.Second, Faults: faults, Marks: reached})
		require.Nil(t, r.Violation, "seed %d: %v", seed, r.Violation)
	}
	if tier.Full() {
		assert.NotContains(t, reached.Missing(), "a removed member came back with an empty disk")
	}
}

func TestSlowReadsDelayFetchesOrBlockMembers(t *testing.T) {
	for name, tt := range map[string]struct {
		background bool
		want       []string
	}{
		"in the background": {true, []string{
			"entries were fetched for a follower", "entries were fetched to be applied", "a snapshot was fetched",
			"a compaction overtook a fetch", "a fetch was outdated when it ended", "a failed fetch stopped a member",
		}},
		"in the member's loop": {false, []string{"a slow read blocked a member"}},
	} {
		t.Run(name, func(t *testing.T) {
			reached := marks.NewMarks()
			for seed := range tier.Size[uint64](3, 30) {
				r, recorded, err := Capture(Options{
					Seed: seed, Duration: 4 * time.Second, Marks: reached,
					Setup:  &coresim.Setup{Members: 3, BackgroundFetch: tt.background},
					Faults: &Faults{SlowRead: 40 * time.Millisecond, ReadError: 0.1, Crash: 2, Drop: 0.1, Compact: 10, Transfer: 3},
				})
				require.NoError(t, err)
				require.Nil(t, r.Violation, "seed %d: %v", seed, r.Violation)

				parsed, err := schedule.Parse(strings.NewReader(recorded.String()))
				require.NoError(t, err)
				replayed, err := parsed.Replay()
				require.NoError(t, err)
				require.Nil(t, replayed.Violation)
				require.Equal(t, r.Commits, replayed.Commits)
			}
			assert.Subset(t, reached.Names(), tt.want)
		})
	}
}

func TestFloodsMakeLeadersGatherEntries(t *testing.T) {
	for _, window := range floodedWindows {
		t.Run(strconv.Itoa(window), func(t *testing.T) {
			reached := marks.NewMarks()
			r, recorded, err := Capture(Options{
				Seed: 1, Duration: 2 * time.Second, Marks: reached,
				Setup:  &coresim.Setup{Members: 3, MaxInflightMsgs: window},
				Faults: &Faults{Delay: time.Millisecond},
			})
			require.NoError(t, err)
			require.Nil(t, r.Violation)
			assert.Contains(t, reached.Names(), "entries waited to share an append")

			parsed, err := schedule.Parse(strings.NewReader(recorded.String()))
			require.NoError(t, err)
			replayed, err := parsed.Replay()
			require.NoError(t, err)
			require.Nil(t, replayed.Violation)
			require.Equal(t, r.Commits, replayed.Commits)
		})
	}
}

func TestRunsEndWithHangingReads(t *testing.T) {
	reached := marks.NewMarks()
	for seed := range tier.Size[uint64](4, 40) {
		r := simulate(t, Options{
			Seed: seed, Duration: time.Second, Marks: reached,
			Setup:  &coresim.Setup{Members: 5, BackgroundFetch: true},
			Faults: &Faults{SlowRead: time.Millisecond},
		})
		require.Nil(t, r.Violation, "seed %d: %v", seed, r.Violation)
	}
	assert.Contains(t, reached.Names(), "a leader whose reads hang was replaced")
}

func TestEqualSeedsGiveEqualRuns(t *testing.T) {
	for seed := range tier.Size[uint64](1, 20) {
		first, again := marks.NewMarks(), marks.NewMarks()
		require.Equal(t, simulate(t, Options{Seed: seed, Marks: first}), simulate(t, Options{Seed: seed, Marks: again}))
		require.Equal(t, first, again)
	}
}

func TestEachNumberOfMembersIsSimulated(t *testing.T) {
	for n := 1; n <= coresim.MaxMembers; n++ {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			for seed := range tier.Size[uint64](1, 5) {
				r := simulate(t, Options{Seed: seed, Members: n, Duration: 2 * time.Second})
				require.Nil(t, r.Violation, "seed %d: %v", seed, r.Violation)
				require.NotZero(t, r.Commits)
			}
		})
	}
}

func TestInvalidOptionsAreRefused(t *testing.T) {
	_, err := newSimulation(Options{Members: 10})
	require.EqualError(t, err, "rafttest: Options.Members: must be from 1 to 9, but is 10")
	_, err = newSimulation(Options{Setup: &coresim.Setup{ElectionTick: 1}})
	require.ErrorContains(t, err, "ElectionTick")
	_, err = newSimulation(Options{Faults: &Faults{Drop: 2}})
	require.EqualError(t, err, "rafttest: Options.Faults.Drop: must be from 0 to 1, but is 2")
	_, err = newSimulation(Options{Faults: &Faults{Crash: math.NaN()}})
	require.EqualError(t, err, "rafttest: Options.Faults.Crash: must be from 0 to 1000, but is NaN")
	_, err = newSimulation(Options{Faults: &Faults{Drift: 1}})
	require.EqualError(t, err, "rafttest: Options.Faults.Drift: must be at least 0 and less than 1, but is 1")
	_, err = newSimulation(Options{Faults: &Faults{Delay: -1}})
	require.EqualError(t, err, "rafttest: Options.Faults.Delay: must not be negative, but is -1ns")
	for seed := range uint64(1_000) {
		require.NoError(t, DrawFaults(seed).Validate())
	}
}

func BenchmarkSimulation(b *testing.B) {
	var events uint64
	for seed := uint64(0); b.Loop(); seed++ {
		events += simulate(b, Options{Seed: seed}).Events
	}
	b.ReportMetric(float64(events)/b.Elapsed().Seconds(), "events/s")
}

func TestStoppedRunEndsEarly(t *testing.T) {
	p := &Pulse{}
	p.Stop()
	r, s, err := Capture(Options{Seed: 1, Duration: time.Hour, Pulse: p})
	require.NoError(t, err)
	require.True(t, r.Stopped)
	require.Nil(t, r.Violation)
	require.Zero(t, r.Events)
	require.Empty(t, s.Rule)
}

func TestPulseShowsTheProgress(t *testing.T) {
	var p Pulse
	require.Equal(t, "the start of the cluster", p.Doing())
	want := simulate(t, Options{Seed: 1, Duration: time.Second})
	require.Equal(t, want, simulate(t, Options{Seed: 1, Duration: time.Second, Pulse: &p}))
	require.GreaterOrEqual(t, p.Beats(), want.Events)
	require.True(t, p.Judging())
	require.Equal(t, "the responses to the clients are being checked", p.Doing())
	p.begin(&coresim.Action{Kind: coresim.ActDeliver, Message: coresim.Selector{Type: raftpb.MsgAppResp, From: 3}, Member: 1})
	require.Equal(t, "deliver 3->1 MsgAppResp", p.Doing())
	p.begin(&coresim.Action{Kind: coresim.ActCrash, Member: 2})
	require.Equal(t, "crash 2", p.Doing())
}

func TestEventLimitIsPerRound(t *testing.T) {
	for name, tt := range map[string]struct {
		events, roundBegan uint64
		broken             bool
	}{
		"a long run":                    {events: 10 * maxEvents, roundBegan: 10 * maxEvents},
		"too many events in this round": {events: 10 * maxEvents, roundBegan: 9*maxEvents - 1, broken: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := newSimulation(Options{Seed: 1})
			require.NoError(t, err)
			s.events, s.roundBegan = tt.events, tt.roundBegan
			s.runUntil(1_000_000)
			require.Equal(t, tt.broken, s.c.Violation != nil, "%v", s.c.Violation)
		})
	}
}

func TestRunIsUndecidedIfItsHistoryTakesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := make(chan struct{})
		defer close(end)
		endless := coresim.RegisterModel()
		endless.Step = func(state, _, _ any) (bool, any) { <-end; return true, state }
		r := simulate(t, Options{Seed: 1, Duration: time.Second, Workload: &coresim.Workload{Model: endless}})
		require.True(t, r.Undecided)
		require.Nil(t, r.Violation)
	})
}

func TestSimilarRunBreaksTheSameRule(t *testing.T) {
	s, err := newSimulation(Options{Seed: 1, Duration: time.Second, NewStateMachine: simtest.NewTouchy})
	require.NoError(t, err)
	_, schedule := s.capture()
	require.Equal(t, simrule.NoPanic, schedule.Rule)
	actions := 0
	similar := s.origin().similar(t.Context(), schedule, 1, false, func(n int) { actions += n })
	require.NotNil(t, similar)
	require.Equal(t, simrule.NoPanic, similar.Rule)
	require.NotNil(t, similar.Setup.NewStateMachine)
	require.Positive(t, actions)
}

func TestOriginRepeatsTheRun(t *testing.T) {
	s, err := newSimulation(Options{Seed: 1, Duration: time.Second})
	require.NoError(t, err)
	r, schedule := s.capture()
	again, same, err := Capture(s.origin().Options)
	require.NoError(t, err)
	require.Equal(t, r, again)
	require.Equal(t, schedule.String(), same.String())
	require.Nil(t, same.Setup.NewStateMachine, "the default machine stays the default")
}

func TestEqualOptionsGiveEqualTraces(t *testing.T) {
	for seed := range uint64(6) {
		o := Options{Seed: seed, Duration: time.Second}
		untraced := simulate(t, o)
		require.Nil(t, untraced.Violation)
		var runs [2][2]bytes.Buffer
		for i := range runs {
			r, tr, err := Trace(o)
			require.NoError(t, err)
			require.Equal(t, untraced, r, "tracing does not change the run")
			require.NoError(t, trace.WriteJSON(&runs[i][0], tr))
			require.NoError(t, trace.WriteText(&runs[i][1], tr))
		}
		require.True(t, bytes.Equal(runs[0][0].Bytes(), runs[1][0].Bytes()), "seed %d", seed)
		require.True(t, bytes.Equal(runs[0][1].Bytes(), runs[1][1].Bytes()), "seed %d", seed)
	}
}

func TestTraceShowsTheFinalStates(t *testing.T) {
	for seed := range uint64(10) {
		s, err := newSimulation(Options{Seed: seed, Duration: time.Second})
		require.NoError(t, err)
		tracer := coresim.StartTracer(s.c)
		s.Run()
		states, logs := simtest.States(t, tracer.Finish("a run", nil).Events)
		for _, m := range s.c.Members {
			got := states[m.ID]
			first, log := m.Log()
			assert.Equal(t, m.Up(), got.Up)
			assert.Equal(t, first, got.First, "seed %d, member %d", seed, m.ID)
			require.Equal(t, first+uint64(len(log))-1, got.Last)
			for i, e := range log {
				require.Equal(t, e.GetTerm(), logs[m.ID][first+uint64(i)].Term)
			}
			if m.Up() {
				assert.Equal(t, m.Status().Commit, got.Commit)
			}
		}
	}
}

func TestEventsHappenInTheOrderOfTheirTimes(t *testing.T) {
	for seed := range tier.Size[uint64](2, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var q queue
		for range 400 { // events in the distant future, like messages that arrive late
			q.push(event{at: random.Uint64N(3_000_000)})
		}
		var now uint64
		for range 20_000 {
			next := q.pop()
			require.GreaterOrEqual(t, next.at, now)
			now = next.at
			q.push(event{at: now + 10_000})
			if random.IntN(2) == 0 {
				q.push(event{at: now + random.Uint64N(500)})
			}
		}
	}
}
