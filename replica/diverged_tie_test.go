//go:build slow

package replica_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestDisputeStopsNoMemberUntilTheThirdDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3, smallLog)
		require.NoError(t, c.Stop(3))
		c.spoil(2)
		c.findDifference(1)
		c.expect("13-")
		assert.True(t, statusOf(c.Member(1)).Members[1].Disputed)
		c.Start(3)
		c.expect("1X1")
	})
}

// Members 1 and 2 differ, and member 3 could only copy one of them. This follows "Repair a diverged member".
func TestRestoreEndsADisputeThatNeedsASnapshot(t *testing.T) {
	for name, leader := range map[string]uint64{"the correct member leads": 1, "the wrong member leads": 2} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 3, smallLog)
			require.NoError(t, c.Stop(3))
			require.NoError(t, c.Member(leader).Lead(c.ctx(), leader))
			c.outgrow(leader)
			c.spoil(2)
			c.findDifference(1)
			c.expect("13-")
			c.Start(3)
			c.expect("XX")
			require.Contains(t, statusOf(c.Member(3)).Unready, "snapshot")
			assert.Zero(t, c.Member(2).Metrics().SnapshotsSent+c.Member(1).Metrics().SnapshotsSent)

			require.NotEmpty(t, c.backup(2))
			require.NoError(t, c.Member(1).Restore(replica.AllowDiverged(c.ctx()), bytes.NewReader(c.backup(1)), c.create("")))
			require.NoError(t, c.Member(1).Verify(c.ctx()))
			c.expect("111")
		})
	}
}
