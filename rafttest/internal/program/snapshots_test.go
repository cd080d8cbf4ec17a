package program_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/rule"
)

// withFixedMembers leaves out the membership changes, so that no snapshot goes to a new member.
func withFixedMembers(cfg program.Config) program.Config {
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		p.Add, p.Remove = nil, nil
		return p, err
	}
	return cfg
}

func TestProgramSendsSnapshotsIfCompactionIsDelayed(t *testing.T) {
	tier.LongWithRace(t)
	for _, quirk := range []string{"a leader keeps what a follower lacks", "compacts on a timer"} {
		t.Run(quirk, func(t *testing.T) {
			cfg := withFixedMembers(callerWith(nil, quirk))
			for _, cfg.Seed = range tier.Seeds(tier.Size(1, 10)) {
				result := program.Run(t, cfg)
				require.True(t, result.Failure == nil, "seed %d: %v", cfg.Seed, result.Failure)
				assert.Positive(t, result.Snapshots, "seed %d", cfg.Seed)
			}
		})
		t.Run(quirk+", and ignores Ready.Snapshot", func(t *testing.T) {
			requireFound(t, withFixedMembers(callerWith(nil, quirk, "ignores Ready.Snapshot")), rule.ApplyInOrder)
		})
	}
}

func TestSnapshotAtTheCommitIndexIsFound(t *testing.T) {
	cfg := callerWith(nil, "a snapshot has the commit index")
	cfg.Only = "compactWhileLagging quiet"
	_, f := firstFailure(t, cfg)
	assert.Regexp(t, "SnapshotMatchesIndex|Linearizability", f.Rule)
}

// The twins are in TestProgramPassesCorrectCallers.
func TestFourSeedsNameMistakesWithReceivedSnapshots(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct{ quirks, only, want string }{
		{"ignores a received ConfState", "replaceMember", `^rule Recovery.*differs from the last stored one`},
		{"ignores a received ConfState, stores any ConfState", "replaceMember", `^rule SnapshotMatchesIndex.*ConfState`},
		{"ignores a received ConfState, stores any ConfState, own storage", "replaceMember", `^rule ResumeAtApplied.*ConfState`},
		{"a state file, no restore into an empty state", "replaceMember", `^rule ResumeAtApplied.*still behind that snapshot`},
		{"restores in the background", "installSnapshot", `^rule AckEveryReady.*restores in the background`},
	} {
		t.Run(tt.quirks, func(t *testing.T) {
			cfg := callerWith(nil, quirks(tt.quirks)...)
			cfg.Members, cfg.Only = 3, "probeSyncs "+tt.only
			var f *program.Failure
			for cfg.Seed = 0; cfg.Seed < 4 && f == nil; cfg.Seed++ {
				f = program.Run(t, cfg).Failure
			}
			require.NotNil(t, f)
			cause := f.Finding
			if len(f.Suspects) > 0 {
				cause = f.Suspects[0]
			}
			assert.Regexp(t, tt.want, "rule "+string(cause.Rule)+": "+cause.Text, "%v", f)
		})
	}
}
