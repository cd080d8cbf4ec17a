//go:build slow

package replica_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Member 4 loses its disk while it is being added. Only member 1 has met it, and is gone when it returns.
func TestLostDiskOfANewMemberIsRefusedByLaterVoters(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		snapshotBytes int64
		tookPart      bool
	}{
		"the voters read the log":       {tookPart: true},
		"the voters receive a snapshot": {tookPart: true, snapshotBytes: 100},
		"it had never started":          {}, // the twin
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = test.snapshotBytes })
			first := c.Member(1)
			for _, id := range []uint64{2, 3} {
				require.NoError(t, first.Add(within(t, time.Minute), id, c.join(id), replica.NonVoter))
				c.stop(id)
			}
			c.add(1, 1)
			if test.tookPart {
				broken := picky{Counters: Counters{}, fail: make(chan struct{})}
				close(broken.fail)
				m, err := runOther(c, 4, broken)
				require.NoError(t, err)
				defer func() { require.ErrorContains(t, m.Err(), "of an unknown kind", "it had received entries") }()
			}
			require.ErrorIs(t, first.Add(within(t, 5*time.Second), 4, c.Address(4)), replica.ErrUnknownOutcome)
			if test.tookPart {
				c.Wipe(4)
			}
			for i := range 100 {
				c.addAndSettle(1, i+2)
			}

			for _, id := range []uint64{2, 3} {
				c.Start(id)
				require.NoError(t, first.Add(within(t, time.Minute), id, c.Address(id)))
				require.Equal(t, test.snapshotBytes > 0, c.Member(id).Metrics().SnapshotsReceived > 0)
			}
			require.NoError(t, c.Member(2).Remove(within(t, time.Minute), 1))
			require.ErrorIs(t, c.ended(1), replica.ErrRemoved)

			c.Start(4, func(cfg *replica.Config) { cfg.Members[2], cfg.Members[3] = c.Address(2), c.Address(3) })
			if test.tookPart {
				require.ErrorIs(t, c.ended(4), replica.ErrIdentity)
			} else {
				require.NoError(t, c.Member(2).Add(within(t, time.Minute), 4, c.Address(4)))
			}
			c.add(2, 102)
		})
	}
}
