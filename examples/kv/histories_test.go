package main

import (
	"maps"
	"net"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

var historyOf3 = filepath.Join("3", historyFile)

// histories has the disks of members 1 and 2: with the key "true", and from before that write.
type histories struct{ right, older map[uint64]*memfs.FS }

// diverge runs members 1 and 2 on older copies, and writes the key "other". Member 3 is down, and has the key "true".
func (b *bubble) diverge() histories {
	b.snapshotEvery = 20
	b.startAll()
	b.stop(1, 2)
	older := map[uint64]*memfs.FS{1: b.disks[1].Clone(), 2: b.disks[2].Clone()}
	b.start(1, 2)
	for range 4 {
		b.put(3, "true")
	}
	time.Sleep(time.Second)
	b.stop(1, 2, 3)
	h := histories{right: maps.Clone(b.disks), older: older}
	b.disks[3].SeparateDirs = true
	b.disks[1], b.disks[2] = older[1].Clone(), older[2].Clone()
	for range 3 { // so that its terms are higher
		b.start(1, 2)
		b.put(1, "other")
		b.stop(1, 2)
	}
	b.start(1, 2)
	for range 4 {
		b.put(1, "other")
	}
	return h
}

// startIntoConflict starts member 3, which stops either during its start or soon after.
func (b *bubble) startIntoConflict() error {
	b.start(3)
	if err := b.startError(3); err != nil {
		return err
	}
	return b.node(3).Close()
}

// hideConflict lets the other history compact its log, and elect a new leader.
func (b *bubble) hideConflict() {
	for range 70 {
		b.put(1, "other")
	}
	b.stop(1, 2)
	b.start(1, 2)
	b.put(1, "other")
}

func (b *bubble) requireNextStep(err error) {
	b.t.Helper()
	require.ErrorIs(b.t, err, raft.ErrTwoHistories)
	require.ErrorContains(b.t, err, "does not start while "+historyOf3+" exists: stop all members")
}

// The choices are those of examples/kv/README.md. TestDataLossThatTheCoreFindsIsRemembered has a member that stays down for good.
func TestTwoHistoriesStopMemberUntilOperatorChooses(t *testing.T) {
	for _, tt := range []struct {
		name       string
		choose     func(*bubble, histories)
		kept, lost string
	}{
		{"the true directories", func(b *bubble, h histories) {
			b.disks = h.right
			b.start(1, 2)
			require.NoError(b.t, b.disks[3].Remove(historyOf3))
			b.start(3)
			assert.True(b.t, b.has(3, "true"))
		}, "true", "other"},
		{"this member and an older copy", func(b *bubble, h histories) {
			maps.Copy(b.disks, h.older)
			require.NoError(b.t, b.disks[3].Remove(historyOf3))
			b.start(1, 3)
			b.put(3, "later")
			b.start(2)
		}, "true", "other"},
		{"the other history", func(b *bubble, _ histories) {
			b.start(1, 2)
			b.join(true)
			require.NoError(b.t, b.node(1).removeMember(b.request(), 3))
			assert.True(b.t, b.has(4, "other"))
		}, "other", "true"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bubble) {
				h := b.diverge()
				require.ErrorIs(t, b.startIntoConflict(), raft.ErrTwoHistories)
				b.disks[3].PowerFailure(nil, 0)
				b.hideConflict()
				for range 2 {
					b.start(3)
					b.requireNextStep(b.startError(3))
				}
				_, err := b.dial(b.request(), b.address(3))
				require.ErrorIs(t, err, net.ErrClosed, "other members of the process go on, and must not wait for this port")

				b.stop(1, 2)
				tt.choose(b, h)
				for id := uint64(1); id <= 2; id++ {
					assert.True(t, b.has(id, tt.kept))
					assert.False(t, b.has(id, tt.lost))
				}
			})
		})
	}
}

func TestTwoHistoriesOnFailingDisk(t *testing.T) {
	for name, tt := range map[string]struct {
		op   memfs.OpKind
		file string
		err  error
	}{
		"no space":  {memfs.Create, historyOf3, syscall.ENOSPC},
		"file sync": {memfs.Sync, historyOf3, syscall.EIO},
		"name sync": {memfs.SyncDir, "3", syscall.EIO},
	} {
		// failToMark returns once member 3 has failed for a while. The disk works again after a call of cure.
		failToMark := func(b *bubble) (cure func()) {
			b.diverge()
			var marks, cured atomic.Bool
			b.disks[3].Fault = func(op memfs.Op) error {
				marks.CompareAndSwap(false, op.Name == historyOf3)
				if op.Kind == tt.op && op.Name == tt.file && marks.Load() && !cured.Load() {
					return tt.err
				}
				return nil
			}
			b.start(3)
			_, err := openDisk(config{id: 3, logOptions: raftlog.Options{FS: b.disks[3]}})
			require.ErrorIs(b.t, err, raftlog.ErrLocked, "the member has not ended")
			return func() { cured.Store(true) }
		}
		t.Run(name+", until it works again", func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bubble) {
				cure := failToMark(b)
				cure()
				b.requireNextStep(b.node(3).wait())
				b.disks[3].PowerFailure(nil, 0)
				b.start(3)
				require.ErrorContains(t, b.startError(3), "an earlier run")
			})
		})
		t.Run(name+", until the member is closed", func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bubble) {
				failToMark(b)
				err := b.node(3).Close()
				require.ErrorIs(t, err, raft.ErrTwoHistories)
				require.ErrorIs(t, err, tt.err)
				require.ErrorContains(t, err, "Do not restart member 3")
			})
		})
	}
}

func TestTwoHistoriesAreFoundAgainAfterCrashBeforeTheFile(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.diverge()
		b.disks[3].Fault = func(op memfs.Op) error {
			if op.Name == historyOf3 {
				return memfs.ErrPower
			}
			return nil
		}
		require.ErrorIs(t, b.startIntoConflict(), memfs.ErrPower)
		b.disks[3].Fault = nil
		b.disks[3].PowerFailure(nil, 0)
		b.requireNextStep(b.startIntoConflict())
	})
}

// unlistable fails to list a directory once the log is open.
type unlistable struct {
	raftlog.FS
	opened *atomic.Bool
}

func (fs unlistable) Open(name string, create bool) (raftlog.File, error) {
	fs.opened.Store(true)
	return fs.FS.Open(name, create)
}

func (fs unlistable) List(dir string) ([]string, error) {
	if fs.opened.Load() {
		return nil, syscall.EIO
	}
	return fs.FS.List(dir)
}

func TestMemberDoesNotStartIfItCannotCheckForTwoHistories(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(3)
		b.adjust = func(cfg *config) { cfg.logOptions.FS = unlistable{cfg.logOptions.FS, new(atomic.Bool)} }
		b.start(3)
		require.ErrorIs(t, b.startError(3), syscall.EIO)
		require.ErrorContains(t, b.startError(3), historyOf3)
		b.adjust = nil
		b.start(3)
		assert.True(t, b.has(3, "first"), "the failure bars no later start")
	})
}
