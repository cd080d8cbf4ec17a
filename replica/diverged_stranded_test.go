//go:build slow

package replica_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Member 3 is cut off in the middle of its restore. When it returns, it needs a snapshot, and members 1 and 2 differ.
func TestStrandedRestoreFailsAtALaterPieceWithoutEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3, smallLog)
		require.NoError(t, c.Member(1).Lead(c.ctx(), 1))
		c.do(1, Add{"visits", 1})
		c.expect("222")

		before := statusOf(c.Member(3)).Applied
		c.DropLarge(3) // only the first piece is small
		state := strings.NewReader(`{"visits": 9` + strings.Repeat(" ", 10_000) + `}`)
		restored := make(chan error, 1)
		go func() { restored <- c.Member(3).RestoreRaw(c.ctx(), state, c.create("")) }()
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, before+1, statusOf(c.Member(3)).Applied, "the first piece must be committed")

		c.CutOff(3)
		c.restart(1, 2) // their connections would otherwise deliver the end of the restore after Heal
		c.outgrow(1)
		c.spoil(2)
		c.findDifference(1)
		require.Empty(t, restored)
		c.Heal()
		c.expect("XX")
		require.Len(t, restored, 1)
		err := <-restored
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "use another member")

		// Member 1 still has its state, and the failed restore does not delay the repair.
		require.NoError(t, c.Member(1).Restore(replica.AllowDiverged(within(t, time.Second)), bytes.NewReader(c.backup(1)), c.create("")))
		c.expect("222")
	})
}

// Member 3 needs a snapshot, and only the overruled member 1 can lead until member 2 returns.
func TestCallsWaitForAnOverruledLeaderToHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3, smallLog)
		backup := c.backup(2)
		c.do(2, Add{"visits", 1})
		c.spoil(1)
		c.findDifference(2)
		c.expect("X22")
		require.NoError(t, c.Stop(3))
		c.outgrow(2)
		require.NoError(t, c.Stop(2))
		c.Start(3)
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, statusOf(c.Member(3)).Leader)
		require.Contains(t, statusOf(c.Member(3)).Unready, "snapshot")

		restored := make(chan error, 1)
		go func() { restored <- c.Member(3).Restore(c.ctx(), bytes.NewReader(backup), c.create("")) }()
		time.Sleep(10 * time.Second)
		require.Empty(t, restored)
		c.Start(2)
		require.NoError(t, <-restored)
		require.Zero(t, c.Member(1).Metrics().SnapshotsSent)
		c.expect("111")
	})
}
