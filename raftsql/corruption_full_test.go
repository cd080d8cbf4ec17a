package raftsql_test

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

func TestUnfitMembersWithFullLogsAreRepaired(t *testing.T) {
	tier.Long(t)
	advice := regexp.MustCompile(`make room until (\d+) MiB are free`)
	for name, size := range map[string]int{"the snapshot fits": 1, "it needs more disk space": 10} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSizedCluster(t, [3]int64{1000 * mib, 100 * mib, 100 * mib})
				leader := c.members[0]
				require.NoError(t, leader.Member().Lead(soon(t), 1))
				run(t, leader.SQL(), putChunks(0, size, 0))
				var noSnapshots atomic.Bool
				noSnapshots.Store(true)
				time.Sleep(time.Second)
				synctest.Wait()
				c.disks[0].Fault = func(op memfs.Op) error {
					if noSnapshots.Load() && strings.Contains(op.Name, "snapshots") {
						return syscall.EIO
					}
					return nil
				}
				for i := 1; i <= 2; i++ {
					id := uint64(i + 1)
					require.NoError(t, c.members[i].Member().Snapshot(soon(t)))
					require.NoError(t, c.Stop(id))
					require.NoError(t, c.Disk(id).Remove(filepath.Join(c.Dir(id), "sqlite", "blocks-1")))
					c.start(i)
					synctest.Wait()
					c.leaveRoom(i, 35*mib)
				}
				var err error
				for age := 1; err == nil && age < 100; age++ {
					err = try(soon(t), leader.SQL(), putChunks(0, 1, age))
					time.Sleep(time.Second)
				}
				require.ErrorIs(t, err, replica.ErrFull)
				require.ErrorContains(t, err, "the disk is full on members [2 3]")

				noSnapshots.Store(false)
				time.Sleep(2 * time.Minute)
				for i := 1; i <= 2; i++ {
					found := advice.FindStringSubmatch(c.members[i].Member().Status().Unready)
					require.Equal(t, size > 1, found != nil)
					if synctest.Wait(); found != nil {
						needed, _ := strconv.ParseInt(found[1], 10, 64)
						c.leaveRoom(i, needed*mib)
					}
				}
				time.Sleep(10 * time.Second)
				for _, m := range c.members {
					require.Empty(t, m.Member().Status().Unready)
					require.Equal(t, query(t, leader.SQL(), listChunks), query(t, m.SQL(), listChunks))
				}
			})
		})
	}
}
