//go:build slow

package replica_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const commitTime = 10 * time.Millisecond

func TestCallersShareASlowCommit(t *testing.T) {
	const calls = 50
	for name, clients := range map[string]int{"a lone caller does not wait": 1, "two groups become one": 16} {
		runInBubble(t, name, func(t *testing.T) {
			m, d := afterCommitOf(t, commitTime)
			before, began := d.commits.Load(), time.Now()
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
			require.Less(t, d.commits.Load()-before, int64(calls*3/2))
		})
	}
}

// A larger write would need a file of its own, which the log first fills with zeros.
func TestLeaderWritesABurstInPieces(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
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

// timedDatabase takes as long for a commit as the test says.
type timedDatabase struct {
	paddedOnDisk
	takes   atomic.Int64 // a time.Duration
	commits atomic.Int64
}

func (d *timedDatabase) Commit(index uint64) error {
	time.Sleep(time.Duration(d.takes.Load()))
	d.commits.Add(1)
	return d.paddedOnDisk.Commit(index)
}

// afterCommitOf starts a single member, whose last commit has taken this long.
func afterCommitOf(t *testing.T, took time.Duration) (*replica.Member[*timedDatabase, []byte, uint64], *timedDatabase) {
	d := &timedDatabase{}
	d.takes.Store(int64(took))
	m := rafttest.NewCluster(t, 1, func(string) *timedDatabase { return d }).Member(1)
	_, err := m.Do(t.Context(), nil)
	require.NoError(t, err)
	return m, d
}

// submitMiB submits n commands of 1 MiB, and returns the future of the last one.
func submitMiB(t *testing.T, m *replica.Member[*timedDatabase, []byte, uint64], n int) (last *replica.Future[uint64]) {
	for range n {
		last = m.Submit(t.Context(), make([]byte, mib))
	}
	return last
}

// A commit covers at most 4 MiB, so the further calls cannot arrive before it.
func TestFullCommitDoesNotWaitForCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, d := afterCommitOf(t, commitTime)
		before, began := d.commits.Load(), time.Now()
		_, err := submitMiB(t, m, 48).Result()
		require.NoError(t, err)
		busy := time.Duration(d.commits.Load()-before) * commitTime
		require.LessOrEqual(t, time.Since(began), busy+commitTime)
	})
}

// One commit has hung long ago. The machine is fast again, and no method of it runs during Close.
func TestHungCommitDoesNotDelayLaterOnes(t *testing.T) {
	t.Parallel()
	for range 5 { // in some runs, a commit begins before the other commands are submitted
		synctest.Test(t, func(t *testing.T) {
			m, d := afterCommitOf(t, 20*time.Second)
			d.takes.Store(0)
			time.Sleep(time.Minute)
			for range 100 {
				m.Submit(t.Context(), make([]byte, 64*kib))
			}
			synctest.Wait()
			began := time.Now()
			require.NoError(t, m.Close())
			require.Less(t, time.Since(began), time.Second)
		})
	}
}
