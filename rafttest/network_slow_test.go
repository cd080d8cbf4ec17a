//go:build slow

package rafttest_test

import (
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func TestSlowDiskHangsUntil(t *testing.T) {
	for _, tt := range []struct {
		name     string
		end      func(*totals, uint64)
		answered bool
	}{
		{"it is fast again", func(c *totals, id uint64) { c.SlowDisk(id, 0) }, true},
		{"Kill", (*totals).Kill, false},
		{"Crash", (*totals).Crash, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 1, newTotal)
				addOne(t, c.Member(1), 1)
				c.SlowDisk(1, time.Hour)
				began := time.Now()
				time.AfterFunc(time.Minute, func() { tt.end(c, 1) })
				_, err := c.Member(1).Do(t.Context(), 1)
				assert.Equal(t, tt.answered, err == nil, "%v", err)
				assert.WithinRange(t, time.Now(), began.Add(time.Minute), began.Add(time.Minute+5*time.Second))
				time.Sleep(time.Minute) // until the process has ended
			})
		})
	}
}

func TestSlowSyncCoversOnlyEarlierChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1)
		n.SlowDisk(1, time.Second)
		early := filepath.Join(n.Dir(1), "early")
		require.NoError(t, n.Run(1, func(cfg replica.Config) (io.Closer, error) {
			files := disk.Of(cfg.Dir)
			f, err := files.Open(early, true)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("old"), 0)
			require.NoError(t, err)
			var syncs sync.WaitGroup
			syncs.Go(func() { assert.NoError(t, f.Sync()) })
			syncs.Go(func() { assert.NoError(t, files.SyncDir(cfg.Dir)) })
			synctest.Wait()
			_, err = f.WriteAt([]byte("new"), 0)
			require.NoError(t, err)
			require.NoError(t, files.Rename(early, filepath.Join(cfg.Dir, "late")))
			syncs.Wait()
			return f, nil
		}))
		n.Crash(1)
		data, err := disk.ReadFile(n.Disk(1), early)
		require.NoError(t, err)
		assert.Equal(t, "old", string(data))
	})
}

// If a member waited for a sync.Mutex that is held during a sync, time would stand still, and this test would hang.
func TestSlowDisksWithSnapshotsAndNewMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const latency = 40 * time.Millisecond
		c := rafttest.NewCluster(t, 3, newTotal, rafttest.Peers(3), func(cfg *replica.Config) { cfg.SnapshotBytes = 100 })
		for i := range 90 {
			id := uint64(i/30 + 1)
			if i%30 == 10 {
				c.Wipe(id)
			}
			for other := range uint64(3) {
				c.SlowDisk(other+1, latency)
			}
			if !c.Running(id) {
				c.Start(id)
			}
			began := time.Now()
			addOne(t, c.Member(id), i+1)
			assert.GreaterOrEqual(t, time.Since(began), latency)
			time.Sleep(time.Duration(i%2) * time.Second)
		}
		assert.NoError(t, c.Stop(c.Leader()))
	})
}

// texts adds up the lengths of its commands.
type texts struct{ total }

func (s *texts) Apply(text string) int { return s.total.Apply(len(text)) }

func TestMemberCatchesUpSoonAfterDropLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *texts { return &texts{} })
		time.Sleep(3 * time.Second)
		leader, victim := c.Member(c.Leader()), c.Leader()%3+1
		c.DropLarge(victim)
		_, err := leader.Do(t.Context(), strings.Repeat("x", 1500))
		assert.NoError(t, err)
		time.Sleep(26 * time.Second) // TCP's next attempt comes 25 seconds later
		assert.Equal(t, c.Leader(), c.Member(victim).Status().Leader, "heartbeats arrive")
		assert.Less(t, c.Member(victim).Status().LastIndex, leader.Status().Committed)
		c.Heal()
		time.Sleep(4 * time.Second)
		assert.Equal(t, leader.Status().Committed, c.Member(victim).Status().Applied)
	})
}
