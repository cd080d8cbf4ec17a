//go:build slow

package program_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/program"
)

func TestShrinkFindsAShortRunThatFailsAgain(t *testing.T) {
	tier.LongWithRace(t)
	bugs := []string{"no ReadIndex, only the leader serves", "ignores Ready.Snapshot", "no sync at start"}
	for _, list := range bugs[:tier.Size(1, len(bugs))] {
		t.Run(list, func(t *testing.T) {
			whole, first := firstFailure(t, callerWith(nil, quirks(list)...))
			short, f := program.Shrink(t, whole, first)
			t.Logf("%d events instead of %d, with %q: %v", f.Events(), first.Events(), short.Only, f)
			assert.Equal(t, first.Rule, f.Rule)
			require.NotEmpty(t, short.Only)
			assert.LessOrEqual(t, strings.Count(f.String(), "the episode"), 3)

			failsAgain := false
			for range 3 { // the order of goroutines varies
				failsAgain = failsAgain || program.Run(t, short).Failure != nil
			}
			assert.True(t, failsAgain)
		})
	}
}

// A member stops if it is asked to add one, so exactly one episode is needed.
func TestShrinkKeepsOnlyTheEpisodeThatMatters(t *testing.T) {
	cfg := callerWith(nil)
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		p.Add = func(context.Context, uint64, string) error {
			s.Fail(errors.New("no room"))
			return nil
		}
		return p, err
	}
	cfg, first := firstFailure(t, cfg)
	short, f := program.Shrink(t, cfg, first)
	assert.Equal(t, "replaceMember quiet", short.Only)
	assert.Regexp(t, "(?s)no room.*All events before that:.*the episode replaceMember begins", f.String())
	assert.NotNil(t, program.Run(t, short).Failure)

	same, _ := program.Shrink(t, short, f)
	assert.Equal(t, short.Seed, same.Seed, "a run that the user has chosen stays as it is")
}

func TestEachEpisodePassesAlone(t *testing.T) {
	tier.LongWithRace(t)
	for _, name := range strings.Fields(program.DefaultEpisodes()) {
		cfg := callerWith(nil)
		cfg.Only = name + " quiet"
		for _, cfg.Seed = range tier.Seeds(tier.Size(1, 20)) {
			f := program.Run(t, cfg).Failure
			require.True(t, f == nil, "%s, seed %d: %v", name, cfg.Seed, f)
		}
	}
}
