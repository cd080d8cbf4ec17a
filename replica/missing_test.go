//go:build slow

package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// noticeTime is enough for a check of the files, and a handover.
const noticeTime = 5 * time.Second

// onRealFiles starts three members in real directories, with a snapshot and two visits. Their log is compacted.
func onRealFiles(t *testing.T) (c *cluster) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows neither deletes nor moves open files")
	}
	var starting string
	unmounted := func(string) Counters {
		disk.Unmount(starting)
		return Counters{}
	}
	c = &cluster{t: t, running: map[uint64]bool{1: true, 2: true, 3: true}}
	c.Cluster = rafttest.NewCluster(t, 3, unmounted, func(cfg *replica.Config) { cfg.Tick, starting = tick, cfg.Dir })
	for visits := 1; visits <= 2; visits++ {
		c.add(1, visits)
		for id := range c.running {
			require.NoError(t, c.Member(id).Snapshot(t.Context()))
		}
	}
	time.Sleep(noticeTime)
	return c
}

// eachFile calls f for the files that match a pattern below a directory.
func eachFile(pattern string, f func(path string) error) func(dir string) error {
	return func(dir string) error {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if len(paths) == 0 {
			return errors.Join(err, errors.New("no file matches "+pattern))
		}
		for _, path := range paths {
			err = errors.Join(err, f(path))
		}
		return err
	}
}

func moveAway(dir string) error { return os.Rename(dir, dir+".old") }

var lossesOfFiles = map[string]func(dir string) error{
	"log deleted":       eachFile("log/*.log", os.Remove),
	"log truncated":     eachFile("log/*.log", func(path string) error { return os.Truncate(path, 0) }),
	"directory deleted": os.RemoveAll,
	"directory moved":   moveAway,
	"volume unmounted":  func(dir string) error { return errors.Join(moveAway(dir), os.Mkdir(dir, 0o700)) },
	"replaced by a copy": func(dir string) error {
		return errors.Join(moveAway(dir), os.CopyFS(dir, os.DirFS(dir+".old")))
	},
	"identity replaced": eachFile("identity.json", func(path string) error {
		return os.WriteFile(path, []byte(`{"ID": 1, "Life": "another"}`), 0o600)
	}),
}

func requireMissing(t *testing.T, m *counterMember) {
	t.Helper()
	s := statusOf(m)
	require.True(t, s.FilesMissing)
	require.Contains(t, strings.Join(s.Warnings, "\n"), "take a backup")
	require.Contains(t, s.MustStay, "take a backup")
	require.NotContains(t, s.MustStay, string(filepath.Separator), "a probe shows no path")
	var page bytes.Buffer
	require.NoError(t, m.Metrics().WritePrometheus(&page))
	require.Regexp(t, `replica_files_missing\{.*\} 1`, page.String())
	_, err := m.Do(within(t, time.Minute), Add{"visits", 1})
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorIs(t, err, replica.ErrFull)
}

// requireRestores follows the manual: the backup goes into a new cluster.
func requireRestores(t *testing.T, backup []byte, visits int) {
	t.Helper()
	c := newCluster(t, 1)
	require.NoError(t, c.Member(1).Restore(t.Context(), bytes.NewReader(backup), Counters{}))
	require.Equal(t, visits, c.visits(1))
}

func (c *cluster) restartAll() {
	for id := uint64(1); id <= 3; id++ {
		require.NoError(c.t, c.Stop(id))
	}
	for id := uint64(1); id <= 3; id++ {
		c.Start(id)
	}
}

func TestMissingFilesOnAllMembersLeaveABackup(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, lose := range lossesOfFiles {
		runInBubble(t, name, func(t *testing.T) {
			c := onRealFiles(t)
			for id := range c.running {
				require.NoError(t, lose(c.Dir(id)))
			}
			time.Sleep(noticeTime)
			for id := range c.running {
				requireMissing(t, c.Member(id))
			}
			c.CutOff(c.Leader())
			time.Sleep(noticeTime)
			c.Heal()
			time.Sleep(time.Minute)
			for id := range c.running {
				requireMissing(t, c.Member(id))
				requireRestores(t, backupOf(t, c.Member(id)), 2)
			}
		})
	}
}

// load sends large commands to all members until each has refused one. It returns how many were acknowledged.
func (c *cluster) load(after int, event func()) int {
	var acknowledged atomic.Int64
	var clients sync.WaitGroup
	for i := range uint64(12) {
		m := c.Member(i%3 + 1)
		clients.Go(func() {
			for acknowledged.Load() < 300 {
				if _, err := m.Do(within(c.t, time.Minute), Add{strings.Repeat("k", 100<<10), 1}); err != nil {
					return
				} else if acknowledged.Add(1) == int64(after) {
					event()
				}
			}
		})
	}
	clients.Wait()
	require.Less(c.t, int(acknowledged.Load()), after+200, "the log must notice before its next file")
	return int(acknowledged.Load())
}

func (c *cluster) loaded(id uint64) (n int) {
	require.NoError(c.t, c.Member(id).Read(within(c.t, time.Minute), func(c Counters) { n = c[strings.Repeat("k", 100<<10)] }))
	return n
}

// No time passes under this load, so only the log's own checks can notice the loss.
func TestMissingFilesUnderLoadStopNoMember(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"log deleted", "directory moved"} {
		runInBubble(t, name, func(t *testing.T) {
			c := onRealFiles(t)
			var failed error
			acknowledged := c.load(20, func() {
				for id := uint64(1); id <= 3; id++ {
					failed = errors.Join(failed, lossesOfFiles[name](c.Dir(id)))
				}
			})
			require.NoError(t, failed)
			time.Sleep(noticeTime)
			c.CutOff(c.Leader())
			time.Sleep(noticeTime)
			c.Heal()
			time.Sleep(noticeTime)
			leader := c.Leader()
			requireMissing(t, c.Member(leader))
			require.GreaterOrEqual(t, c.loaded(leader), acknowledged)
			requireRestores(t, backupOf(t, c.Member(leader)), 2)
		})
	}
}

func TestMissingDirectoriesCanBeMovedBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := onRealFiles(t)
		c.add(1, 3)
		for id := range c.running {
			require.NoError(t, moveAway(c.Dir(id)))
			require.Error(t, c.Member(id).Snapshot(t.Context()), "the log would be compacted without that snapshot")
		}
		time.Sleep(time.Minute)
		for id := range c.running {
			requireMissing(t, c.Member(id))
			require.NoDirExists(t, c.Dir(id))
			require.NoError(t, os.Rename(c.Dir(id)+".old", c.Dir(id)))
		}
		time.Sleep(noticeTime)
		for id := range c.running {
			s := statusOf(c.Member(id))
			require.False(t, s.FilesMissing)
			require.Empty(t, s.MustStay)
		}
		c.add(1, 4)
		c.restartAll()
		c.add(1, 5)
	})
}

func TestMissingFilesOfOneMemberCountInNoMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := onRealFiles(t)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		require.NoError(t, os.RemoveAll(c.Dir(1)))
		time.Sleep(noticeTime)
		requireMissing(t, c.Member(1))
		require.NotEmpty(t, statusOf(c.Member(1)).Unready)
		require.NoError(t, c.Member(2).Lead(t.Context(), 2))
		require.NotEmpty(t, statusOf(c.Member(3)).MustStay)

		c.stop(3)
		_, err := c.Member(2).Do(within(t, time.Second), Add{"other", 1})
		require.Error(t, err, "only one disk would hold the command")
		c.Start(3)
		c.add(2, 3)

		require.NoError(t, c.Member(2).Replace(within(t, time.Minute), 1, 4, c.join(4, joins)))
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
		c.add(4, 4)
	})
}

// Each of these cases leaves all that a restart needs, or memory has it.
func TestMissingFilesThatDoNoHarm(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(t *testing.T, dir string) error{
		"snapshots deleted": func(_ *testing.T, dir string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) },
		"identity deleted":  func(_ *testing.T, dir string) error { return os.Remove(filepath.Join(dir, "identity.json")) },
		"identity emptied":  func(_ *testing.T, dir string) error { return os.Truncate(filepath.Join(dir, "identity.json"), 0) },
		"spares deleted":    func(_ *testing.T, dir string) error { return eachFile("log/*.spare", os.Remove)(dir) },
		"moved behind a link": func(t *testing.T, dir string) error {
			err := moveAway(dir)
			ci.Symlink(t, dir+".old", dir)
			return err
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := onRealFiles(t)
			for id := range c.running {
				require.NoError(t, change(t, c.Dir(id)))
			}
			time.Sleep(noticeTime)
			for id := range c.running {
				require.Empty(t, statusOf(c.Member(id)).Warnings)
			}
			for range 3 { // more than the first file of the log holds
				_, err := c.Member(1).Do(t.Context(), Add{strings.Repeat("k", 500<<10), 1})
				require.NoError(t, err)
			}
			c.restartAll()
			c.add(1, 3)
		})
	}
}

func removeSnapshots(t *testing.T, files *memfs.FS, dir string, group uint64) {
	dir = filepath.Join(dir, "snapshots", fmt.Sprint(group))
	names, err := files.List(dir)
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		require.NoError(t, files.Remove(filepath.Join(dir, name)))
	}
}

func TestMissingSnapshotThatCannotBeWrittenRefusesCommands(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		c := planCluster(t, 3)
		for id := uint64(1); id <= 3; id++ {
			c.Disk(id).Fault = func(op memfs.Op) error {
				if op.Kind == memfs.Create && strings.Contains(op.Name, "snapshots") && fails.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
			c.Start(id)
		}
		c.add(1, 1)
		for id := range c.running {
			require.NoError(t, c.Member(id).Snapshot(t.Context()))
		}
		fails.Store(true)
		for id := range c.running {
			removeSnapshots(t, c.Disk(id), c.Dir(id), 0)
		}
		time.Sleep(noticeTime)
		for id := range c.running {
			requireMissing(t, c.Member(id))
		}
		requireRestores(t, backupOf(t, c.Member(1)), 1)
		fails.Store(false)
		time.Sleep(time.Minute)
		c.add(1, 2)
		require.Empty(t, statusOf(c.Member(1)).MustStay)
	})
}

func TestMissingSnapshotsOfManyRestingGroupsAreWrittenAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const groups = 600
		var lists atomic.Int64
		h := newHosts(t, 1, func(cfg *replica.Config) {
			cfg.Quiesce, cfg.Logger = true, slog.New(slog.DiscardHandler)
		})
		h.close(1)
		h.Disk(1).OpenFault = func(string) error { lists.Add(1); return nil }
		h.open(1)
		h.startEach(groups, 1)
		h.addEach(groups, 1, 1)
		for _, m := range h.members[1] {
			require.NoError(t, m.Snapshot(t.Context()))
		}
		time.Sleep(noticeTime)
		lists.Store(0)
		time.Sleep(10 * time.Second)
		require.Less(t, lists.Load(), int64(1500), "the checks must not grow with the number of groups")

		saved := h.hosts[1].Metrics().SnapshotsSaved
		for group := range h.members[1] {
			removeSnapshots(t, h.Disk(1), h.Dir(1), group)
		}
		time.Sleep(3 * time.Second)
		m := h.hosts[1].Metrics()
		require.Equal(t, saved+groups, m.SnapshotsSaved)
		require.Zero(t, m.FilesMissing)
	})
}

// Snapshots, compactions and the reuse of log files delete and rename files all the time. And a failed check proves nothing.
func TestMissingFilesAreNotFoundInOwnDeletionsOrFailedChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		var logged bytes.Buffer
		c := planCluster(t, 1, func(cfg *replica.Config) {
			cfg.SnapshotBytes, cfg.Logger = 1<<20, slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))
		})
		c.Disk(1).OpenFault = func(string) error {
			if fails.Load() {
				return syscall.EIO
			}
			return nil
		}
		c.Start(1)
		for range 200 {
			_, err := c.Member(1).Do(t.Context(), Add{strings.Repeat("k", 100<<10), 1})
			require.NoError(t, err)
			time.Sleep(250 * time.Millisecond) // so each check meets a command
		}
		fails.Store(true)
		time.Sleep(time.Minute)
		require.False(t, statusOf(c.Member(1)).FilesMissing)
		fails.Store(false)
		c.stop(1)
		require.Empty(t, logged.String())
	})
}
