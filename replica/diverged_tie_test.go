//go:build slow

package replica_test

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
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

// Members 1 and 2 differ, and member 3 will never answer.
func TestDisputeWaitsForNoVoterThatIsGone(t *testing.T) {
	replace := func(c *audit, _ uint64) {
		c.Wipe(3)
		c.Start(3)
	}
	for name, tt := range map[string]struct {
		compacted bool
		giveUp    func(c *audit, id uint64)
		want      string
	}{
		"it is only down":                {compacted: true, giveUp: func(*audit, uint64) {}, want: "13-"},
		"its successor replays the log":  {giveUp: replace, want: "1X1"},
		"its successor needs a snapshot": {compacted: true, giveUp: replace, want: "XX"},
		"it is removed by force": {
			giveUp: func(c *audit, id uint64) { require.NoError(c.t, c.Member(1).Remove(c.ctx(), id, replica.Force)) },
			want:   "XX",
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 3, smallLog, rafttest.Peers(3))
			third := statusOf(c.Member(3)).ID
			require.NoError(t, c.Stop(3))
			if tt.compacted {
				c.outgrow(1)
				c.outgrow(2)
			}
			c.spoil(2)
			c.findDifference(1)
			c.expect("13-")
			tt.giveUp(c, third)
			time.Sleep(time.Minute)
			c.expect(tt.want)
		})
	}
}

// Members 1 and 2 agree, and member 3 differs. Member 4 needs a snapshot, whose copy must not decide.
func TestPluralityDoesNotCopyItselfIntoAMajority(t *testing.T) {
	for name, tt := range map[string]struct {
		wrong              []uint64
		fifthNeedsSnapshot bool
		disputed, want     string
	}{
		"the fifth shows a tie":      {wrong: []uint64{1, 2}, disputed: "771", want: "XXX"},
		"the fifth makes a majority": {wrong: []uint64{3}, disputed: "117", want: "11X11"},
		"the fifth could only copy":  {wrong: []uint64{3}, fifthNeedsSnapshot: true, disputed: "117", want: "11X11"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 5, smallLog)
			require.NoError(t, c.Member(1).Lead(c.ctx(), 1))
			require.NoError(t, c.Stop(4))
			c.outgrow(1)
			require.NoError(t, c.Stop(5))
			if tt.fifthNeedsSnapshot {
				c.outgrow(1)
			}
			for _, id := range tt.wrong {
				require.NoError(t, c.Member(id).Read(c.ctx(), func(a audited) { a.Counters["visits"] = 7 }))
				require.NoError(t, c.Member(id).Snapshot(c.ctx()))
			}
			c.findDifference(1)
			c.Start(4)
			c.expect(tt.disputed)
			assert.Zero(t, c.Member(4).Metrics().SnapshotsReceived)
			c.Start(5)
			c.expect(tt.want)
		})
	}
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

			err := c.Member(3).Restore(replica.AllowDiverged(c.ctx()), bytes.NewReader(c.backup(1)), c.create(""))
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, "use another member")
			require.ErrorContains(t, c.Member(3).Backup(c.ctx(), io.Discard), "use another member")

			require.NotEmpty(t, c.backup(2))
			require.NoError(t, c.Member(1).Restore(replica.AllowDiverged(c.ctx()), bytes.NewReader(c.backup(1)), c.create("")))
			require.NoError(t, c.Member(3).Verify(c.ctx()))
			require.NoError(t, c.Member(1).Verify(c.ctx()))
			c.expect("111")
		})
	}
}
