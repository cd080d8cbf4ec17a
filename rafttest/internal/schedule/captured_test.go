//go:build slow

package schedule_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/internal/sim"
	"github.com/raft/raft/rafttest/trace"
)

// brokenMachines are state machines with typical mistakes. Together, they break several rules.
var brokenMachines = []func() coresim.StateMachine{
	func() coresim.StateMachine { return &stale{StateMachine: coresim.NewRegisters()} },
	func() coresim.StateMachine { return forgetful{coresim.NewRegisters()} },
	func() coresim.StateMachine { return picky{coresim.NewRegisters()} },
	func() coresim.StateMachine { return fragile{coresim.NewRegisters()} },
}

// forgetful ignores snapshots.
type forgetful struct{ coresim.StateMachine }

func (forgetful) Restore([]byte) error { return nil }

// picky refuses to restore large snapshots.
type picky struct{ coresim.StateMachine }

func (p picky) Restore(b []byte) error {
	if len(b) > 20 {
		return errors.New("too many keys")
	}
	return p.StateMachine.Restore(b)
}

// fragile panics at some commands.
type fragile struct{ coresim.StateMachine }

func (f fragile) Apply(command []byte) []byte {
	if bytes.HasSuffix(command, []byte("33")) {
		panic("a command with 33")
	}
	return f.StateMachine.Apply(command)
}

// stale is a broken state machine. For the key that was written last, Query returns the old value.
type stale struct {
	coresim.StateMachine
	key, before []byte
}

func (s *stale) Apply(command []byte) []byte {
	s.key, _, _ = bytes.Cut(command, []byte("="))
	s.before = s.StateMachine.Query(s.key)
	return s.StateMachine.Apply(command)
}

func (s *stale) Query(question []byte) []byte {
	if bytes.Equal(question, s.key) {
		return s.before
	}
	return s.StateMachine.Query(question)
}

// captureFailures calls visit with the schedules of n runs that fail due to broken state machines.
func captureFailures(t *testing.T, n int, visit func(o sim.Options, r sim.Result, s *schedule.Schedule)) {
	t.Helper()
	failures := 0
	for seed := uint64(1); failures < n; seed++ {
		require.Less(t, seed, uint64(50*n), "%d failures in too many runs", failures)
		o := sim.Options{Seed: seed, Duration: 2 * time.Second, NewStateMachine: brokenMachines[seed%uint64(len(brokenMachines))],
			Workload: &coresim.Workload{Model: coresim.RegisterModel()}}
		r, s, err := sim.Capture(o)
		require.NoError(t, err)
		if r.Violation == nil {
			require.Empty(t, s.Rule)
			continue
		}
		failures++
		visit(o, r, s)
	}
}

func TestCaptureKeepsTheBrokenRule(t *testing.T) {
	rules := map[simrule.Rule]int{}
	captureFailures(t, tier.Size(8, 100), func(o sim.Options, r sim.Result, s *schedule.Schedule) {
		require.Equal(t, r.Violation.Rule, s.Rule, "seed %d", o.Seed)
		out, err := s.Replay()
		require.NoError(t, err)
		require.NotNil(t, out.Violation, "seed %d", o.Seed)
		require.Equal(t, s.Rule, out.Violation.Rule)
		rules[s.Rule]++
	})
	if tier.Full() {
		assert.Greater(t, len(rules), 2, "%v", rules)
	}
}

func TestTextKeepsTheWholeSchedule(t *testing.T) {
	captureFailures(t, tier.Size(1, 8), func(o sim.Options, r sim.Result, s *schedule.Schedule) {
		again, err := schedule.Parse(strings.NewReader(s.String()))
		require.NoError(t, err)
		again.Setup.NewStateMachine, again.Workload = o.NewStateMachine, o.Workload
		require.Equal(t, s.String(), again.String())
		want, err := s.Replay()
		require.NoError(t, err)
		got, err := again.Replay()
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestReplayRepeatsARunThatPasses(t *testing.T) {
	for seed := range tier.Size[uint64](1, 10) {
		r, s, err := sim.Capture(sim.Options{Seed: seed})
		require.NoError(t, err)
		require.Nil(t, r.Violation)
		out, err := s.Replay()
		require.NoError(t, err)
		require.Nil(t, out.Violation)
		require.Equal(t, len(s.Actions), out.Done)
		require.Equal(t, r.Commits, out.Commits)
	}
}

// A fair schedule ends with a check that the cluster recovers. This check must pass even if only
// the first part of a recorded run is replayed.
func TestFairEndPassesAtAnyPoint(t *testing.T) {
	for seed := range tier.Size[uint64](3, 40) {
		_, s, err := sim.Capture(sim.Options{Seed: seed, Duration: 2 * time.Second})
		require.NoError(t, err)
		for _, share := range []int{0, 1, 2, 3} {
			cut := *s
			cut.Actions, cut.Fair = s.Actions[:share*len(s.Actions)/4], true
			out, err := cut.Replay()
			require.NoError(t, err)
			require.Nil(t, out.Violation, "seed %d, %d of 4: %v", seed, share, out.Violation)
		}
	}
}

func TestShrinkKeepsTheBrokenRule(t *testing.T) {
	progress := 0
	captureFailures(t, tier.Size(1, 3), func(o sim.Options, r sim.Result, s *schedule.Schedule) {
		before := s.String()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		short := s.Shrink(ctx, func(actions, tried int) {
			if progress++; tried >= 2048 || !tier.Full() && 4*actions < len(s.Actions) {
				cancel()
			}
		})
		require.Equal(t, before, s.String(), "Shrink does not change the schedule")
		require.Equal(t, s.Rule, short.Rule)
		require.True(t, schedule.Fails(short, nil))
		assert.Less(t, 4*len(short.Actions), len(s.Actions), "seed %d", o.Seed)
	})
	assert.Positive(t, progress)
}

func TestShrinkEndsWithItsContext(t *testing.T) {
	captureFailures(t, 1, func(o sim.Options, r sim.Result, s *schedule.Schedule) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.Same(t, s, s.Shrink(ctx, nil))
		passes := &schedule.Schedule{Setup: coresim.Setup{Members: 3}}
		require.Same(t, passes, passes.Shrink(t.Context(), nil))
	})
}

func TestTraceShowsTheBrokenRule(t *testing.T) {
	captureFailures(t, tier.Size(2, 8), func(o sim.Options, r sim.Result, s *schedule.Schedule) {
		out, tr, err := s.Trace()
		require.NoError(t, err)
		require.NoError(t, tr.Check())
		require.Equal(t, s.Rule, out.Violation.Rule)
		require.Equal(t, string(s.Rule), tr.Violation.Rule)
		require.Equal(t, trace.Fail, tr.Events[tr.Violation.Event].Kind)
		same, err := s.Replay()
		require.NoError(t, err)
		require.Equal(t, same, out)
	})
}
