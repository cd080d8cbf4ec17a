package raftfsm_test

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftfsm"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func newBolt(dir string) *BoltMachine {
	m, err := OpenBolt(dir)
	if err != nil {
		panic(err)
	}
	m.fsm.db.NoSync = true // only in a test, whose crashes spare the page cache
	return m
}

func put(key string, value int) raftfsm.Command {
	return raftfsm.Command{Data: fmt.Appendf(nil, `{"Key": %q, "Value": "%d"}`, key, value)}
}

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func TestBoltUnderFaults(t *testing.T) {
	tier.Long(t)
	keys := []string{"", "a", "b", "c", "d", "e"}
	rafttest.Machine[*BoltMachine, raftfsm.Command, any]{
		New:     newBolt,
		Command: func(r *rand.Rand) raftfsm.Command { return put(keys[r.IntN(len(keys))], r.IntN(1000)) },
		Read:    func(m *BoltMachine) any { return maps.Clone(m.fsm.cache) },
		Seeds:   10,
	}.Run(t)
}

func TestBoltKeepsMovedStateThroughCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := replica.Position{Index: 100, Term: 10}
		want := map[string]string{"old": "1"}
		files := raft.NewInmemSnapshotStore()
		sink, err := files.Create(raft.SnapshotVersionMax, end.Index, end.Term, raft.Configuration{}, 0, nil)
		require.NoError(t, err)
		require.NoError(t, boltSnapshot(want).Persist(sink))
		scratch := newBolt(t.TempDir())
		defer scratch.Close()

		c := rafttest.NewCluster(t, 3, newBolt, quiet)
		require.NoError(t, c.Member(1).Read(t.Context(), func(*BoltMachine) {}))
		c.Crash(1)
		require.NoError(t, raftfsm.Move(t.Context(), c.Start(1), files, end, scratch))
		for id := uint64(1); id <= 3; id++ {
			key := fmt.Sprint("new", id)
			_, err := c.Member(id).Do(t.Context(), put(key, 2))
			require.NoError(t, err)
			want[key] = "2"
			c.Crash(id)
			require.NoError(t, c.Start(id).Read(t.Context(), func(m *BoltMachine) { assert.Equal(t, want, m.fsm.cache) }))
			require.NoError(t, c.Member(id).Verify(t.Context()))
		}
	})
}

func TestBoltCommitsNothingAfterAFailure(t *testing.T) {
	dir := t.TempDir()
	m := newBolt(dir)
	m.Apply(put("before", 1))
	m.fsm.update(func(*bbolt.Tx) error { return io.ErrShortWrite })
	m.Apply(put("after", 1))
	require.ErrorIs(t, m.Commit(2), io.ErrShortWrite)
	require.NoError(t, m.Close())
	m = newBolt(dir)
	defer m.Close()
	assert.Empty(t, m.fsm.cache)
}

const syncTime = 5 * time.Millisecond

type syncInApply struct{ raft.MockFSM }

func (*syncInApply) Apply(*raft.Log) any {
	time.Sleep(syncTime)
	return nil
}

type syncInCommit struct{ *BoltMachine }

func (s syncInCommit) Commit(index uint64) error {
	time.Sleep(syncTime)
	return s.BoltMachine.Commit(index)
}

func writesPerSecond[M replica.Machine[raftfsm.Command, any]](t *testing.T, create func(string) M) (rate float64) {
	const clients, writes = 64, 20
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, create, quiet)
		leader := c.Member(c.Leader())
		for id := uint64(1); id <= 3; id++ {
			c.SlowDisk(id, syncTime)
		}
		start := time.Now()
		var running sync.WaitGroup
		for range clients {
			running.Go(func() {
				for i := range writes {
					_, err := leader.Do(t.Context(), put("key", i))
					assert.NoError(t, err)
				}
			})
		}
		running.Wait()
		rate = clients * writes / time.Since(start).Seconds()
	})
	return rate
}

func TestPersistentSharesSyncs(t *testing.T) {
	plain := writesPerSecond(t, func(string) *raftfsm.Machine { return raftfsm.New(&syncInApply{}) })
	persistent := writesPerSecond(t, func(dir string) syncInCommit { return syncInCommit{newBolt(dir)} })
	t.Logf("writes a second: %.0f plain, %.0f with Persistent", plain, persistent)
	assert.Greater(t, persistent, 10*plain)
}
