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
