package program_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/program"
)

// missing names the counts that are 0.
func missing(c program.Coverage) string {
	counts := map[string]int{
		"FollowerWrites": c.FollowerWrites, "FollowerReads": c.FollowerReads, "DiskCrashes": c.DiskCrashes, "Outages": c.Outages,
		"Overwrites": c.Overwrites, "Compacted": c.Compacted, "CompactedStarts": c.CompactedStarts, "Snapshots": c.Snapshots,
		"CatchUpSnapshots": c.CatchUpSnapshots, "LostSnapshots": c.LostSnapshots, "NewLeaders": c.NewLeaders,
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n > 0 })
	return strings.Join(slices.Sorted(maps.Keys(counts)), " ")
}

func TestCoverageFollowsTheRun(t *testing.T) {
	tier.LongWithRace(t)
	alone := withFixedMembers(callerWith(nil))
	alone.Members = 1
	for _, tt := range []struct {
		name    string
		cfg     program.Config
		missing string
	}{
		{"plain", callerWith(nil), ""},
		{"never compacts, only the leader serves", callerWith(nil, "never compacts", "only the leader serves"),
			"CatchUpSnapshots Compacted CompactedStarts FollowerReads FollowerWrites LostSnapshots Snapshots"},
		{"one member", alone, "CatchUpSnapshots FollowerReads FollowerWrites LostSnapshots NewLeaders Outages Overwrites Snapshots"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			result := program.Run(t, tt.cfg)
			require.Nil(t, result.Failure)
			assert.Equal(t, tt.missing, missing(result.Coverage))
		})
	}
}
