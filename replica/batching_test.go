package replica_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// slowDatabase takes commitTime for each commit.
type slowDatabase struct {
	paddedOnDisk
	commits *atomic.Int64
}

const commitTime = 10 * time.Millisecond

func (d *slowDatabase) Commit(index uint64) error {
	time.Sleep(commitTime)
	d.commits.Add(1)
	return d.paddedOnDisk.Commit(index)
}

func TestCallersShareASlowCommit(t *testing.T) {
	const calls = 50
	for name, clients := range map[string]int{"a lone caller does not wait": 1, "two groups become one": 16} {
		runInBubble(t, name, func(t *testing.T) {
			var commits atomic.Int64
			m := rafttest.NewCluster(t, 1, func(string) *slowDatabase { return &slowDatabase{commits: &commits} }).Member(1)
			_, err := m.Do(t.Context(), nil)
			require.NoError(t, err)
			before, began := commits.Load(), time.Now()
			var all sync.WaitGroup
			for client := range clients {
				all.Go(func() {
					time.Sleep(time.Duration(client%2) * commitTime / 2)
					for range calls {
						_, err := m.Do(t.Context(), nil)
						assert.NoError(t, err)
					}
				})
			}
			all.Wait()
			if clients == 1 {
				require.Equal(t, calls*commitTime, time.Since(began))
			}
			require.Less(t, commits.Load()-before, int64(calls*3/2))
		})
	}
}

// A larger write would need a file of its own, which the log first fills with zeros.
func TestLeaderWritesABurstInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{} })
		m := c.Member(c.Leader())
		_, err := m.Do(t.Context(), nil)
		require.NoError(t, err)
		before, began := m.Metrics().LogWrites, time.Now()
		var futures []*replica.Future[uint64]
		for range 30 {
			futures = append(futures, m.Submit(t.Context(), make([]byte, mib)))
		}
		for i, f := range futures {
			n, err := f.Result()
			require.NoError(t, err)
			require.EqualValues(t, i+2, n)
		}
		require.GreaterOrEqual(t, m.Metrics().LogWrites-before, uint64(10))
		require.Less(t, time.Since(began), tick, "no piece waits for a tick")
	})
}
