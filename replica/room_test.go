//go:build slow

package replica_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// fill fills the disk that holds dir. It returns a function that frees the space.
func fill(t *testing.T, files raftlog.FS, dir string) (free func()) {
	name := filepath.Join(dir, "ballast")
	f, err := files.Open(name, true)
	require.NoError(t, err)
	block := make([]byte, 4096)
	for offset := int64(0); err == nil; offset += int64(len(block)) {
		_, err = f.WriteAt(block, offset)
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NoError(t, f.Close())
	return func() { require.NoError(t, files.Remove(name)) }
}

// clusterOnFullDisk starts three members, with member 1 as the leader. The listed members have full
// disks of this size in MiB, and the returned function makes room on them.
func clusterOnFullDisk(t *testing.T, size int64, full ...uint64) (c *cluster, free func()) {
	c = planCluster(t, 3)
	for _, id := range full {
		c.Disk(id).Capacity = size << 20
	}
	for id := range uint64(3) {
		c.Start(id + 1)
	}
	ctx := within(t, time.Minute)
	_, err := c.Member(1).Do(ctx, largeAdd(0))
	require.NoError(t, err)
	require.NoError(t, c.Member(1).Lead(ctx, 1))
	synctest.Wait() // until the logs have prepared their next files
	var frees []func()
	for _, id := range full {
		frees = append(frees, fill(t, c.Disk(id), c.Dir(id)))
	}
	return c, func() {
		for _, free := range frees {
			free()
		}
	}
}

// resume frees the disk, and waits until a member accepts commands again.
func resume(t *testing.T, free func(), m *counterMember) {
	t.Helper()
	free()
	require.Eventually(t, func() bool {
		_, err := m.Do(t.Context(), Add{"visits", 1})
		return err == nil
	}, 20*time.Second, 10*time.Millisecond, "there is room again")
}

// largeAdd returns a command with a key of its own, so that the state grows together with the log.
func largeAdd(i int) Add { return Add{Key: fmt.Sprint(i, strings.Repeat("x", 10_000)), By: 1} }

// No command is lost or applied twice if the disk fills up under load. Here clients write so fast
// that the last file of the log is full before the members begin to refuse commands. The commands
// that they have already accepted must wait for room.
func TestDiskFullDuringManyWrites(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, free := clusterOnFullDisk(t, 64, 1, 2, 3)
		ctx := within(t, time.Minute)
		var clients sync.WaitGroup
		var applied, refused [64]int
		for i := range applied {
			clients.Go(func() {
				for range 3 {
					n, err := c.Member(uint64(i%3)+1).Do(ctx, Add{Key: fmt.Sprint(i, strings.Repeat("x", 100_000)), By: 1})
					if err == nil {
						applied[i]++
						assert.Equal(t, applied[i], n)
					} else {
						assert.ErrorIs(t, err, replica.ErrNoEffect)
						assert.ErrorIs(t, err, replica.ErrFull)
						refused[i]++
					}
				}
			})
		}
		time.AfterFunc(time.Second, free)
		clients.Wait()
		for id := range c.running {
			require.NoError(t, c.Member(id).Read(ctx, func(c Counters) {
				for i := range applied {
					assert.Equal(t, applied[i], c[fmt.Sprint(i, strings.Repeat("x", 100_000))], "member %d", id)
				}
			}))
		}
		t.Logf("%v applied, %v refused", applied, refused)
	})
}

// One of three disks is full. Leadership moves to another member, and the cluster accepts commands.
func TestDiskFullOnOneHost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, free := clusterOnFullDisk(t, 32, 1)
		ctx := within(t, time.Minute)
		var err error
		for i := 0; err == nil; i++ {
			_, err = c.Member(1).Do(ctx, largeAdd(i))
			synctest.Wait() // the log notices the full disk before its last file fills up
		}
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorIs(t, err, replica.ErrFull)
		require.ErrorContains(t, err, c.Dir(1))
		assert.True(t, c.Member(1).Metrics().LogFull)
		assert.False(t, c.Member(2).Metrics().LogFull)
		for i := range 200 {
			_, err := c.Member(uint64(i%2)+2).Do(ctx, largeAdd(i))
			require.NoError(t, err)
		}
		assert.NotEqual(t, uint64(1), statusOf(c.Member(2)).Leader)
		resume(t, free, c.Member(1))
	})
}

// Groups can be removed from a full disk, even if their last writes wait for room.
func TestGroupRemovalFromFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		h.close(1)
		h.Disk(1).Capacity = 64 << 20
		h.open(1)
		for group := uint64(1); group <= 4; group++ {
			h.start(group, 1)
			h.add(1, group, 1)
		}
		free := fill(t, h.Disk(1), h.Dir(1))
		ctx := within(t, 2*time.Second)
		var clients sync.WaitGroup
		for client := range 64 {
			clients.Go(func() {
				for i, err := 0, error(nil); err == nil; i++ {
					_, err = h.members[1][uint64(client%4)+1].Do(ctx, Add{Key: fmt.Sprint(client, i, strings.Repeat("x", 100_000)), By: 1})
				}
			})
		}
		clients.Wait()
		for group := uint64(1); group <= 3; group++ {
			require.NoError(t, h.members[1][group].Close())
			require.NoError(t, h.hosts[1].Remove(group))
		}
		resume(t, free, h.members[1][4])
		h.close(1)
		h.open(1)
		require.Equal(t, []uint64{4}, h.hosts[1].Groups())
		h.start(4, 1)
		h.add(1, 4, 3)
	})
}

// A member with a full disk can be replaced by one on a larger disk.
func TestDiskFullMemberIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOnFullDisk(t, 21, 1, 2, 3)
		ctx := within(t, 20*time.Second)
		require.NoError(t, c.Member(1).Replace(ctx, 3, 4, c.join(4)))
		require.NoError(t, c.Member(4).Read(ctx, func(c Counters) { require.NotEmpty(t, c) }))
		require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
	})
}

func TestDiskFullOnOneFollowerAndDeathOfTheOtherLeaveReads(t *testing.T) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOnFullDisk(t, 24, 3)
		for behind := 0; behind < 5; time.Sleep(4 * tick) {
			_, err := c.Member(1).Do(within(t, time.Minute), Add{strings.Repeat("x", 512<<10), 1})
			if require.NoError(t, err); statusOf(c.Member(2)).Members[2].Full {
				behind++
			}
		}
		c.SlowDisk(2, 10*time.Millisecond)
		c.Member(2).Submit(t.Context(), Add{"last", 1})
		time.Sleep(5 * time.Millisecond)
		c.Crash(2)
		delete(c.running, 2)
		require.NoError(t, c.Member(1).Read(within(t, 5*time.Second), func(Counters) {}))
	})
}

// The first read of a follower needs a write to its log. Lead must not.
func TestLeadNeedsNoDiskOfItsCaller(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T) *cluster{
		"a slow disk": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.addAndSettle(1, 1)
			c.SlowDisk(3, 100*tick)
			return c
		},
		"a full disk": func(t *testing.T) *cluster {
			c, _ := clusterOnFullDisk(t, 24, 3)
			for i := range 8 { // more than the last file of the log takes
				c.Member(1).Submit(t.Context(), Add{fmt.Sprint(i, strings.Repeat("x", 1<<20)), 1})
			}
			time.Sleep(4 * tick)
			require.True(t, c.Member(3).Metrics().LogFull)
			return c
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := prepare(t)
			for _, id := range []uint64{1, 2} {
				require.NoError(t, c.Member(3).Lead(within(t, 10*tick), id))
				assert.Equal(t, id, statusOf(c.Member(id)).Leader)
			}
		})
	}
}
