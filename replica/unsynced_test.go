//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// cached is a Persistent machine with a record for each Commit. Its fsync is that of Linux: a failed one leaves the
// records in the cache, and no later one writes them. The value outlives its member.
type cached struct {
	mu          sync.Mutex
	pending     int
	cache, disk map[uint64]int // by index
	dirty       []uint64
	// These are the results of the methods.
	syncErr, commitErr, restoreErr, appliedErr, writeErr error
	snapshots, restores                                  int
	// inSync is called before the next Sync returns, and inCommit before the next Commit of an index.
	inSync, inCommit func()
}

func (c *cached) with(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *cached) sum() (sum int) {
	c.with(func() {
		sum = c.pending
		for _, by := range c.cache {
			sum += by
		}
	})
	return sum
}

func (c *cached) Apply(by int) int { c.with(func() { c.pending += by }); return c.sum() }

func (c *cached) Applied() (last uint64, err error) {
	c.with(func() {
		c.pending, err, c.appliedErr = 0, c.appliedErr, nil
		for index := range c.cache {
			last = max(last, index)
		}
	})
	return last, err
}

func (c *cached) Commit(index uint64) (err error) {
	inCommit := func() {}
	defer func() { inCommit() }()
	c.with(func() {
		if index == 0 {
			c.cache, c.disk, c.dirty, c.pending = map[uint64]int{}, map[uint64]int{}, nil, 0
			return
		}
		if c.inCommit != nil {
			inCommit, c.inCommit = c.inCommit, nil
		}
		c.cache[index] += c.pending
		c.dirty, c.pending = append(c.dirty, index), 0
		if err = c.commitErr; err != nil && err != errBusy {
			c.dirty = nil
		}
	})
	return err
}

var errBusy = fmt.Errorf("the database is busy: %w", replica.ErrSafeToRetry)

func (c *cached) Sync() (err error) {
	inSync := func() {}
	defer func() { inSync() }()
	c.with(func() {
		if c.inSync != nil {
			inSync, c.inSync = c.inSync, nil
		}
		if err = c.syncErr; err == nil {
			for _, index := range c.dirty {
				c.disk[index] = c.cache[index]
			}
		}
		if err != errBusy {
			c.dirty = nil
		}
	})
	return err
}

func (c *cached) Snapshot() (func(io.Writer) error, error) {
	var err error
	c.with(func() { c.snapshots, err = c.snapshots+1, c.writeErr })
	sum := c.sum()
	return func(w io.Writer) error { return errors.Join(err, json.NewEncoder(w).Encode(sum)) }, nil
}

func (c *cached) Restore(r io.Reader) (err error) {
	c.with(func() {
		c.restores++
		if err = c.restoreErr; err == nil {
			err = json.NewDecoder(r).Decode(&c.pending)
		}
	})
	return err
}

type cachedPinner struct{ *cached }

func (c cachedPinner) Pin() (io.ReaderAt, int64, func()) {
	state := fmt.Appendln(nil, c.sum())
	return bytes.NewReader(state), int64(len(state)), func() {}
}

type summing interface {
	replica.Machine[int, int]
	sum() int
}

type cachedCluster struct {
	*rafttest.Cluster[summing, int, int]
	t        *testing.T
	machines map[uint64]*cached
	total    int
}

func newCachedCluster(t *testing.T, n int, pins bool) *cachedCluster {
	return newClusterOfCached(t, n, func(m *cached) summing {
		if pins {
			return cachedPinner{m}
		}
		return m
	})
}

// newClusterOfCached has one command that no member has synced.
func newClusterOfCached(t *testing.T, n int, wrap func(*cached) summing) *cachedCluster {
	c, byDir := &cachedCluster{t: t, machines: map[uint64]*cached{}}, map[string]*cached{}
	c.Cluster = rafttest.NewCluster(t, n, func(dir string) summing {
		if byDir[dir] == nil {
			byDir[dir] = &cached{cache: map[uint64]int{}, disk: map[uint64]int{}}
			c.machines[uint64(len(byDir))] = byDir[dir]
		}
		return wrap(byDir[dir])
	}, func(cfg *replica.Config) { cfg.Tick = 5 * tick })
	c.add()
	return c
}

func (c *cachedCluster) set(f func(*cached)) {
	for _, m := range c.machines {
		m.with(func() { f(m) })
	}
}

// add also checks the state of each member.
func (c *cachedCluster) add() {
	c.t.Helper()
	c.total++
	_, err := c.Member(1).Do(within(c.t, time.Minute), 1)
	require.NoError(c.t, err)
	for id := range c.machines {
		require.NoError(c.t, c.Member(id).Read(within(c.t, time.Minute), func(m summing) { assert.Equal(c.t, c.total, m.sum()) }))
	}
}

// compact asks for enough snapshots to compact the logs, and checks whether that has happened.
func (c *cachedCluster) compact(want error) {
	c.t.Helper()
	first := statusOf(c.Member(1)).FirstIndex
	for range 3 {
		c.add()
		for id := range c.machines {
			require.ErrorIs(c.t, c.Member(id).Snapshot(within(c.t, time.Minute)), want)
		}
		time.Sleep(time.Second)
	}
	require.Equal(c.t, want == nil, statusOf(c.Member(1)).FirstIndex > first, "the log is compacted")
}

// restart ends all processes at once.
func (c *cachedCluster) restart(power bool, meanwhile func(id uint64)) {
	for id := range c.machines {
		c.end(id, power)
	}
	c.startAll(meanwhile)
}

// end ends a process. A power failure also drops the cache.
func (c *cachedCluster) end(id uint64, power bool) {
	if !power {
		c.Kill(id)
		return
	}
	c.Crash(id)
	m := c.machines[id]
	m.with(func() { m.cache, m.dirty = maps.Clone(m.disk), nil })
}

func (c *cachedCluster) startAll(meanwhile func(id uint64)) {
	for id := range uint64(len(c.machines)) {
		if meanwhile != nil {
			meanwhile(id + 1)
		}
		c.Start(id + 1)
	}
}

// requireUsual checks that snapshots need no copy of the state, and a start no restore.
func (c *cachedCluster) requireUsual() {
	c.t.Helper()
	assert.Empty(c.t, statusOf(c.Member(1)).Notice)
	c.set(func(m *cached) { m.snapshots, m.restores = 0, 0 })
	c.compact(nil)
	c.restart(true, nil)
	c.add()
	c.set(func(m *cached) { assert.Zero(c.t, m.snapshots+m.restores) })
}

func (c *cachedCluster) failSyncs(err error) {
	c.set(func(m *cached) { m.syncErr = err })
	for id := range c.machines {
		require.ErrorIs(c.t, c.Member(id).Snapshot(within(c.t, time.Minute)), err)
	}
}

// Each failure strikes all members at once.
func TestFailedWriteOfTheMachineLosesNoCommand(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	cure := func(m *cached) { m.syncErr, m.commitErr = nil, nil }
	for name, fault := range map[string]func(*cachedCluster){
		"Sync": func(c *cachedCluster) {
			c.failSyncs(syscall.EIO)
			c.set(cure)
			assert.Contains(c.t, statusOf(c.Member(1)).Notice, "files may lack commits")
		},
		"Sync, and a new process": func(c *cachedCluster) {
			c.failSyncs(syscall.EIO)
			c.restart(false, func(uint64) { c.set(cure) })
		},
		"Sync, and a power failure": func(c *cachedCluster) {
			c.failSyncs(syscall.EIO)
			c.restart(true, func(uint64) { c.set(cure) })
		},
		"Sync, and the one after the restore": func(c *cachedCluster) {
			c.failSyncs(syscall.EIO)
			c.set(cure)
			c.compact(nil)
			c.set(func(m *cached) { m.syncErr = syscall.EIO })
			c.restart(false, nil)
			c.set(cure)
		},
		"Sync, and a corrupt database after a power failure": func(c *cachedCluster) {
			c.failSyncs(syscall.EIO)
			c.set(cure)
			c.compact(nil)
			c.set(func(m *cached) { m.appliedErr = errRot })
			c.restart(true, nil)
		},
		"Commit": func(c *cachedCluster) {
			c.set(func(m *cached) { m.commitErr = syscall.EIO })
			_, err := c.Member(1).Do(within(c.t, time.Minute), 1)
			require.ErrorIs(c.t, err, replica.ErrUnknownOutcome)
			c.total++
			time.Sleep(5 * time.Second)
			c.restart(false, func(uint64) { c.set(cure) })
		},
	} {
		for _, site := range []struct {
			members int
			pins    bool
		}{{1, false}, {1, true}, {3, false}} {
			runInBubble(t, fmt.Sprint(name, site), func(t *testing.T) {
				c := newCachedCluster(t, site.members, site.pins)
				fault(c)
				c.compact(nil)
				c.restart(true, nil)
				c.add()
				c.requireUsual()
			})
		}
	}
}

// eachSnapshot calls f for the snapshot files of a stopped member.
func (c *cachedCluster) eachSnapshot(id uint64, f func(files *memfs.FS, path string, newest bool)) {
	dir := filepath.Join(c.Dir(id), "snapshots", "0")
	names, err := c.Disk(id).List(dir)
	require.NoError(c.t, err)
	require.Greater(c.t, len(names), 1)
	for _, name := range names {
		f(c.Disk(id), filepath.Join(dir, name), name == slices.Max(names))
	}
	require.NoError(c.t, c.Disk(id).SyncDir(dir))
}

func deleteFile(files *memfs.FS, path string, _ bool) { _ = files.Remove(path) }

func deleteNewest(files *memfs.FS, path string, newest bool) {
	if newest {
		_ = files.Remove(path)
	}
}

func spoilIf(isNewest bool) func(*memfs.FS, string, bool) {
	return func(files *memfs.FS, path string, newest bool) {
		if newest == isNewest {
			files.Flip(path, 30, 1)
		}
	}
}

// The files lack a command, and the only snapshot that has it is lost too.
func TestFailedSyncAndALostSnapshotLoseNoCommand(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*memfs.FS, string, bool){"deleted": deleteFile, "only it is deleted": deleteNewest, "corrupt": spoilIf(true)} {
		for _, pins := range []bool{false, true} {
			runInBubble(t, fmt.Sprint(name, pins), func(t *testing.T) {
				c := newCachedCluster(t, 3, pins)
				c.compact(nil)
				c.add()
				c.failSyncs(syscall.EIO)
				c.set(func(m *cached) { m.syncErr = nil })
				c.add()
				for id := range c.machines {
					require.NoError(t, c.Member(id).Snapshot(within(t, time.Minute)))
				}
				time.Sleep(time.Second)
				c.CutOff(3)
				c.restart(true, func(id uint64) {
					if id == 3 {
						c.eachSnapshot(id, lose)
					}
				})
				time.Sleep(10 * time.Second)
				c.restart(true, nil) // before the repair
				c.Heal()
				c.add()
				c.requireUsual()
			})
		}
	}
}

// The twin: no Sync has succeeded since the failure, so the files have no hole, and the log has the rest.
func TestFailedSyncAndALostSnapshotOnAllMembers(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*memfs.FS, string, bool){"an older one is corrupt": spoilIf(false), "all are deleted": deleteFile} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCachedCluster(t, 3, false)
			c.compact(nil)
			c.add()
			c.failSyncs(syscall.ENOSPC)
			c.restart(true, func(id uint64) {
				c.set(func(m *cached) { m.syncErr = nil })
				c.eachSnapshot(id, lose)
			})
			c.add()
			c.set(func(m *cached) { assert.Zero(t, m.restores) })
		})
	}
}

// Sync would work again, but no snapshot of the whole state can be written before the power fails.
func TestFailedSyncIsNotHiddenBeforeItsSnapshotIsWritten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		c.failSyncs(syscall.ENOSPC)
		c.compact(syscall.ENOSPC)
		c.set(func(m *cached) { m.syncErr, m.writeErr = nil, syscall.ENOSPC })
		c.add()
		time.Sleep(5 * time.Minute)
		c.restart(true, nil)
		c.add()
	})
}

// The way out if all members lose the only snapshots that have a command.
func TestOperatorAcceptsUnsyncedFilesOnAllMembers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		c.compact(nil)
		c.add()
		for _, m := range c.machines {
			require.NoError(t, m.Sync()) // so the failure drops nothing, which only the operator can know
		}
		c.failSyncs(syscall.EIO)
		c.set(func(m *cached) { m.syncErr = nil })
		c.compact(nil)
		c.restart(true, func(id uint64) { c.eachSnapshot(id, deleteFile) })
		time.Sleep(time.Minute)
		require.Contains(t, statusOf(c.Member(1)).Unready, "delete replica.unsynced-*")
		c.restart(true, func(id uint64) {
			for _, name := range []string{"replica.unsynced-0", "replica.unsynced-retried-0"} {
				require.NoError(t, c.Disk(id).Remove(filepath.Join(c.Dir(id), name)))
			}
		})
		c.add()
	})
}

// The twin. Ten minutes pass, so that each retry has its turn.
func TestFullDisksOfAllMachinesStopNoMember(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, members := range []int{1, 3} {
		runInBubble(t, fmt.Sprint(members), func(t *testing.T) {
			c := newCachedCluster(t, members, false)
			c.set(func(m *cached) { m.restoreErr = syscall.ENOSPC })
			c.failSyncs(syscall.ENOSPC)
			for range 2 {
				c.compact(syscall.ENOSPC)
				time.Sleep(5 * time.Minute)
				c.restart(false, nil)
			}
			c.set(func(m *cached) {
				assert.LessOrEqual(t, m.snapshots, 30, "failed snapshots are repeated with pauses")
				m.syncErr = nil
			})
			c.compact(nil)
			time.Sleep(time.Minute)
			for id, m := range c.machines {
				assert.Empty(t, statusOf(c.Member(id)).Warnings)
				m.with(func() { assert.Zero(t, m.restores) })
			}

			c.restart(true, nil) // now the restore lacks space
			time.Sleep(10 * time.Second)
			assert.Contains(t, statusOf(c.Member(1)).Unready, "make room")
			c.set(func(m *cached) { m.restoreErr = nil })
			c.add()
			c.requireUsual()
		})
	}
}

func TestMemberTakesASnapshotByItselfOnceSyncWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 1, false)
		c.failSyncs(syscall.EIO)
		time.Sleep(time.Minute)
		c.set(func(m *cached) { m.syncErr = nil })
		time.Sleep(time.Minute)
		assert.NotZero(t, statusOf(c.Member(1)).Snapshot)
	})
}

func TestSyncThatIsSafeToRetryNeedsNoWholeSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 1, false)
		c.failSyncs(errBusy)
		c.compact(errBusy)
		c.set(func(m *cached) { m.syncErr = nil })
		c.requireUsual()
	})
}

// The manual's way out if no whole snapshot fits.
func TestRebootLetsTheOperatorForgetAFailedSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		c.failSyncs(syscall.ENOSPC)
		c.add()
		c.restart(true, func(id uint64) {
			c.set(func(m *cached) { m.syncErr = nil })
			require.NoError(t, c.Disk(id).Remove(filepath.Join(c.Dir(id), "replica.unsynced-0")))
		})
		c.requireUsual()
	})
}

// restartWithFaults lets the files directly in the directory of member 1 fail. `fault` gets no kind for an Open.
func (c *cachedCluster) restartWithFaults(fault func(memfs.OpKind) error) {
	require.NoError(c.t, c.Stop(1))
	onMarks := func(op memfs.Op) error {
		if filepath.Dir(op.Name) == c.Dir(1) && filepath.Base(op.Name) != "snapshots" {
			return fault(op.Kind)
		}
		return nil
	}
	c.Disk(1).Fault, c.Disk(1).OpenFault = onMarks, func(name string) error { return onMarks(memfs.Op{Name: name}) }
	c.Start(1)
	c.add()
	time.Sleep(time.Minute)
}

func failIf(broken *atomic.Bool) func(memfs.OpKind) error {
	return func(memfs.OpKind) error {
		if broken.Load() {
			return syscall.EIO
		}
		return nil
	}
}

func TestFailedSyncThatTheDirectoryCannotRecordLosesNoCommand(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]bool{"the directory fails before": true, "it fails meanwhile": false} {
		runInBubble(t, name, func(t *testing.T) {
			var broken atomic.Bool
			c := newCachedCluster(t, 1, false)
			c.restartWithFaults(failIf(&broken))
			broken.Store(before)
			c.set(func(m *cached) { m.inSync = func() { broken.Store(true) } })
			c.failSyncs(syscall.EIO)
			c.restart(false, func(uint64) {
				broken.Store(false)
				c.set(func(m *cached) { m.syncErr, m.inSync = nil, nil })
			})
			c.compact(nil)
			c.restart(true, nil)
			c.add()
			c.requireUsual()
		})
	}
}

// interruptSyncs ends all processes before their Sync has returned `err`.
func (c *cachedCluster) interruptSyncs(err error, power bool, meanwhile func(id uint64)) {
	hangs := make(chan struct{})
	c.set(func(m *cached) { m.syncErr, m.inSync = err, func() { <-hangs } })
	for id := range c.machines {
		require.ErrorIs(c.t, c.Member(id).Snapshot(within(c.t, time.Second)), context.DeadlineExceeded)
	}
	c.endInCalls(hangs, power, meanwhile)
}

// endInCalls ends all processes while their machines wait for `hangs`, and starts them again on sound disks.
func (c *cachedCluster) endInCalls(hangs chan struct{}, power bool, meanwhile func(id uint64)) {
	var ending sync.WaitGroup
	for id := range c.machines {
		ending.Go(func() { c.end(id, power) })
	}
	synctest.Wait()
	close(hangs)
	ending.Wait()
	c.set(func(m *cached) { m.syncErr, m.commitErr = nil, nil })
	c.startAll(meanwhile)
}

func TestKillDuringAFailingSyncLosesNoCommand(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		for _, full := range []bool{false, true} {
			runInBubble(t, fmt.Sprint(members, full), func(t *testing.T) {
				var noRoom atomic.Bool
				c := newCachedCluster(t, members, false)
				c.restartWithFaults(failWritesIf(&noRoom))
				noRoom.Store(full)
				c.interruptSyncs(syscall.EIO, false, func(uint64) { noRoom.Store(false) })
				assert.Contains(t, statusOf(c.Member(1)).Notice, "was interrupted")
				c.restart(false, nil)
				c.compact(nil)
				c.restart(true, nil)
				c.add()
				c.requireUsual()
			})
		}
	}
}

// The member has had no time to mark the damage.
func TestKillAfterASyncThatReportedDamageLosesNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		time.Sleep(time.Minute)
		m, failed := c.machines[3], make(chan struct{})
		m.with(func() { m.syncErr, m.inSync = errRot, func() { close(failed) } })
		c.SlowDisk(3, 10*time.Millisecond)
		go func() { _ = c.Member(3).Snapshot(within(t, time.Second)) }()
		<-failed
		time.Sleep(time.Millisecond)
		c.Kill(3)
		c.SlowDisk(3, 0)
		m.with(func() { m.syncErr = nil })
		c.Start(3)
		c.compact(nil)
		c.restart(true, nil)
		c.add()
	})
}

// A checkpoint does that.
func TestSyncCanFreeTheRoomOfADiskThatTakesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCachedCluster(t, 1, true)
		c.restartWithFaults(func(kind memfs.OpKind) error {
			if full.Load() && (kind == memfs.Create || kind == memfs.Write) {
				return syscall.ENOSPC
			}
			return nil
		})
		for range 2 { // the first time uses up the reserve
			c.add()
			full.Store(true)
			c.set(func(m *cached) { m.inSync = func() { full.Store(false) } })
			require.NoError(t, c.Member(1).Snapshot(within(t, time.Minute)))
		}
		c.restart(false, nil)
		c.requireUsual()
	})
}

// Version 0.14 ignores the marks, and replaces the whole snapshots.
func TestMemberServesAfterAFailedSyncAndARollback(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		runInBubble(t, fmt.Sprint(members), func(t *testing.T) {
			c := newCachedCluster(t, members, false)
			renameMarks := func(from, to string) {
				c.restart(false, func(id uint64) {
					for _, name := range []string{"unsynced-0", "unsynced-retried-0"} {
						require.NoError(t, c.Disk(id).Rename(filepath.Join(c.Dir(id), from+name), filepath.Join(c.Dir(id), to+name)))
					}
				})
			}
			c.interruptSyncs(nil, false, nil)
			c.compact(nil)
			renameMarks("replica.", "ignored.")
			c.compact(nil)
			renameMarks("ignored.", "replica.")
			c.compact(nil)
			c.restart(true, nil)
			c.add()
			c.requireUsual()
		})
	}
}

type cachedRewriter struct{ *cached }

func (cachedRewriter) RewritesUnsynced() {}

func TestTwinsOfAKillDuringSyncNeedNoWholeSnapshot(t *testing.T) {
	t.Parallel()
	for name, twin := range map[string]func(*testing.T) *cachedCluster{
		"a kill after Sync": func(t *testing.T) *cachedCluster {
			c := newCachedCluster(t, 3, false)
			c.compact(nil)
			c.restart(false, nil)
			return c
		},
		"a mark that could not be removed at once": func(t *testing.T) *cachedCluster {
			var busy atomic.Bool
			c := newCachedCluster(t, 1, false)
			c.restartWithFaults(failIf(&busy))
			c.set(func(m *cached) { m.inSync = func() { busy.Store(true) } })
			require.NoError(t, c.Member(1).Snapshot(within(t, time.Minute)))
			busy.Store(false)
			require.NoError(t, c.Stop(1))
			c.Start(1)
			return c
		},
		"a power failure": func(t *testing.T) *cachedCluster {
			c := newCachedCluster(t, 3, false)
			c.interruptSyncs(syscall.EIO, true, nil)
			return c
		},
		"a Rewriter": func(t *testing.T) *cachedCluster {
			c := newClusterOfCached(t, 3, func(m *cached) summing { return cachedRewriter{m} })
			c.interruptSyncs(nil, false, nil)
			return c
		},
	} {
		runInBubble(t, name, func(t *testing.T) { twin(t).requireUsual() })
	}
}

func TestRepairRepeatsItsRestoreAfterAFailedSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		c.compact(nil)
		m := c.machines[3]
		m.with(func() { m.syncErr = syscall.EIO })
		c.Member(3).ReportDamage(nil)
		time.Sleep(10 * time.Second)
		m.with(func() { m.syncErr = nil })
		c.add()
		c.requireUsual()
	})
}
