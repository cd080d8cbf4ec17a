//go:build slow

package replica_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// fillSlots submits more commands than a member runs at a time, until stop is called.
func fillSlots(t *testing.T, m *counterMember) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		for range 9000 {
			m.Submit(ctx, Add{"load", 1})
		}
	})
	synctest.Wait()
	return func() { cancel(); load.Wait() }
}

func TestRestoreEndsWhileCommandsTakeAllSlots(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, on := range map[string]uint64{"on the leader": 1, "on a follower": 2} {
		runInBubble(t, name, func(t *testing.T) {
			c := (&links{rate: 1e6}).begin(t)
			m, result := c.Member(on), make(chan error, 1)
			go func() { result <- m.RestoreRaw(within(t, time.Minute), stateOfKiB(7, 2<<10), Counters{}) }()
			for m.Status().Restoring == 0 {
				time.Sleep(time.Millisecond)
			}
			defer fillSlots(t, m)()

			soon := within(t, time.Second/2)
			assert.NoError(t, m.Backup(soon, io.Discard))
			assert.NoError(t, m.Snapshot(soon))
			require.Empty(t, result, "the restore is still under way")
			require.NoError(t, <-result)
			assert.Equal(t, 7, c.visits(3))
		})
	}
}

func TestSnapshotRateDoesNotSlowARestore(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotRate = 1 << 20 })
		c.add(1, 1)
		soon := within(t, time.Second)
		require.NoError(t, c.Member(1).RestoreRaw(soon, stateOfKiB(7, 4<<10), Counters{}))
		for id := range uint64(3) {
			_, err := c.Member(id+1).Do(soon, Add{"visits", 1})
			assert.NoError(t, err)
		}
	})
}
