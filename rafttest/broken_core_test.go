package rafttest

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/mutants/mutate"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/schedule"
)

// brokenCore is the name of an environment variable. If it is set, this process tests a broken copy
// of the core.
const brokenCore = "RAFTTEST_BROKEN_CORE"

// TestBrokenCore runs the tests below with a broken copy of the core.
func TestBrokenCore(t *testing.T) {
	race.Skip(t)
	tier.Long(t)
	m, found := mutants.ByName("old-votes-count")
	require.True(t, found)
	overlay, err := mutate.Overlay("..", m, t.TempDir())
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay="+overlay, "-run=^TestInBrokenCore", "-count=1", ".")
	cmd.Env = append(os.Environ(), brokenCore+"=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func skipUnlessBroken(t *testing.T) {
	if os.Getenv(brokenCore) == "" {
		t.Skip("the core is sound")
	}
}

func TestInBrokenCoreFailuresAreRepeatedAndShrunk(t *testing.T) {
	skipUnlessBroken(t)
	failures := 0
	for seed := uint64(1); failures < 10; seed++ {
		require.Less(t, seed, uint64(2_000))
		r, s, err := Capture(Options{Seed: seed})
		require.NoError(t, err)
		if r.Violation == nil {
			continue
		}
		failures++
		require.Equal(t, r.Violation.Rule, s.Rule, "seed %d is not repeated", seed)
		require.True(t, schedule.Fails(s.internal(), nil))
		if failures > 2 {
			continue
		}
		ctx, cancel := context.WithCancel(t.Context())
		short := s.Shrink(ctx, func(actions, _ int) {
			if actions < 20 {
				cancel()
			}
		})
		cancel()
		require.True(t, schedule.Fails(short.internal(), nil))
		assert.Less(t, short.Len(), 20, "%v", short)
	}
}

func TestInBrokenCoreExploreFindsTheShortestFailure(t *testing.T) {
	skipUnlessBroken(t)
	models := Models()
	m := models[slices.IndexFunc(models, func(m Model) bool { return m.Name == "replication" })]
	m.Budget = Budget{Terms: 3, Timeouts: Many}
	e, err := Explore(t.Context(), m)
	require.NoError(t, err)
	require.NotNil(t, e.Violation, "%v", e)
	assert.Equal(t, ElectionSafety, e.Violation.Rule)
	assert.Equal(t, 7, e.Schedule.Len(), "a member asks for a vote, gets it, campaigns again, and counts the old vote: %v", e)
	assert.True(t, schedule.Fails(e.Schedule.internal(), nil))
}
