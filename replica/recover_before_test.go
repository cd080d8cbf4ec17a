//go:build slow

package replica_test

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// poison sends the command that makes Counters panic, and returns its index.
func poison(t *testing.T, m *counterMember) uint64 {
	_, err := m.Do(within(t, 5*time.Second), Add{Key: "panic"})
	var failure *replica.ApplyError
	require.ErrorAs(t, err, &failure)
	require.ErrorContains(t, ended(t, m), fmt.Sprint("recover --before ", failure.Index))
	return failure.Index
}

func TestRecoverBeforeLeavesTheAnsweredCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		id := c.Leader()
		var clients sync.WaitGroup
		var answered, index atomic.Uint64
		for range 16 {
			clients.Go(func() {
				for {
					if _, err := c.Member(id).Do(t.Context(), Add{"visits", 1}); err != nil {
						return
					} else if answered.Add(1) == 100 {
						index.Store(poison(t, c.Member(id)))
					}
				}
			})
		}
		clients.Wait()
		for other := range uint64(3) {
			_ = c.Stop(other + 1) // it may have failed, too
		}
		for range 2 {
			require.NoError(t, replica.RecoverBefore(c.Dir(id), index.Load()))
		}
		saved, err := disk.ReadFile(c.Disk(id), filepath.Join(c.Dir(id), fmt.Sprintf("replica.dropped-0-%d.jsonl", index.Load())))
		require.NoError(t, err)
		assert.Contains(t, string(saved), fmt.Sprintf(`{"index":%d,"command":{"Key":"panic"`, index.Load()))
		c.Start(id)
		c.Start(4)
		require.NoError(t, c.Member(id).Add(within(t, time.Minute), 4, c.Address(4)))
		add(t, c.Member(4), int(answered.Load())+1)
		require.NoError(t, c.Stop(id))
		assert.ErrorContains(t, replica.RecoverBefore(c.Dir(id), index.Load()), "may have been dropped before")
	})
}

// indexOnDisk is a persistent machine that stores only its index.
type indexOnDisk struct {
	Counters
	name string
}

func (m indexOnDisk) Sync() error { return nil }

func (m indexOnDisk) Commit(index uint64) error {
	return os.WriteFile(m.name, make([]byte, index), 0o600)
}

func (m indexOnDisk) Applied() (uint64, error) {
	content, _ := os.ReadFile(m.name) // it is missing at first
	return uint64(len(content)), nil
}

func TestRecoverBeforeRefusesAStateThatIncludesTheIndex(t *testing.T) {
	create := func(dir string) indexOnDisk { return indexOnDisk{Counters{}, filepath.Join(dir, "index")} }
	for name, tt := range map[string]struct {
		index            uint64 // of commands at 3 and 4
		snapshot, killed bool
		refusal, atStart string
	}{
		"no index":      {index: 0, refusal: "the first index is 1"},
		"after the log": {index: 9, refusal: "the log ends at 4"},
		"a snapshot":    {index: 3, snapshot: true, refusal: "the snapshot at 3 already includes"},
		"a database":    {index: 3, refusal: "has reached 3"},
		"after a kill":  {index: 3, killed: true, atStart: "has reached 3"},
		"the failure":   {index: 4},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, 1, create)
			_, err := c.Member(1).Do(t.Context(), Add{})
			require.NoError(t, err)
			if tt.snapshot {
				require.NoError(t, c.Member(1).Snapshot(t.Context()))
			}
			if tt.killed {
				c.Kill(1)
			} else {
				_, _ = c.Member(1).Do(t.Context(), Add{Key: "panic"})
				require.Error(t, c.Stop(1))
			}
			if err = replica.RecoverBefore(c.Dir(1), tt.index); tt.refusal != "" {
				require.ErrorContains(t, err, tt.refusal)
				return
			}
			require.NoError(t, err)
			for range 2 {
				m, err := c.Open(1, create)
				if tt.atStart != "" {
					require.ErrorContains(t, err, tt.atStart)
					continue
				}
				require.NoError(t, err)
				_, err = m.Do(t.Context(), Add{})
				require.NoError(t, err)
				require.NoError(t, c.Stop(1))
			}
		})
	}
}

func TestRecoverBeforeChecksAgainAfterRefusedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		create := func(dir string) indexOnDisk { return indexOnDisk{Counters{}, filepath.Join(dir, "index")} }
		c := rafttest.NewCluster(t, 1, create)
		m := c.Member(1)
		for range 4 {
			require.NoError(t, m.Snapshot(t.Context()))
			_, err := m.Do(t.Context(), Add{})
			require.NoError(t, err)
		}
		c.Kill(1)
		require.NoError(t, replica.RecoverBefore(c.Dir(1), m.Seen().Index()))
		_, err := c.Open(1, func(string) indexOnDisk { return create(t.TempDir()) })
		require.ErrorContains(t, err, "put the state machine's latest data back")
		_, err = c.Open(1, create)
		require.ErrorContains(t, err, "RecoverBefore has dropped the commands")
	})
}

func TestLogShowsWhereApplyHasPanicked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		h := newHosts(t, 1, log.collects)
		h.start(1, 1)
		poison(t, h.members[1][1])
		synctest.Wait()
		require.Regexp(t, `stack=.*_test\.go:\d+`, log.String())
	})
}
