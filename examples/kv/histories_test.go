package main

import (
	"bytes"
	"log/slog"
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
	require.ErrorContains(b.t, err, "may hold the only true data: stop all members")
}

func (b *bubble) clearMark(id uint64) {
	require.NoError(b.t, clearTwoHistories(config{id: id, logOptions: raftlog.Options{FS: b.disks[id]}}))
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
			b.clearMark(3)
			b.start(3)
			assert.True(b.t, b.has(3, "true"))
		}, "true", "other"},
		{"this member and an older copy", func(b *bubble, h histories) {
			maps.Copy(b.disks, h.older)
			b.clearMark(3)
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

// failMark makes the disk of member 3 fail from the write of the mark on.
func (b *bubble) failMark(err error) {
	var found atomic.Bool
	b.adjust = func(cfg *config) {
		cfg.logger = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
			found.CompareAndSwap(false, bytes.Contains(line, []byte("two histories exist")))
		}), nil))
	}
	b.disks[3].Fault = func(op memfs.Op) error {
		if found.Load() {
			return err
		}
		return nil
	}
}

type writerFunc func([]byte)

func (w writerFunc) Write(b []byte) (int, error) {
	w(b)
	return len(b), nil
}

func TestTwoHistoriesAreFoundAgainAfterCrashBeforeTheMark(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.diverge()
		b.failMark(memfs.ErrPower)
		require.ErrorContains(t, b.startIntoConflict(), "do not restart this member")
		b.adjust, b.disks[3].Fault = nil, nil
		b.disks[3].PowerFailure(nil, 0)
		b.requireNextStep(b.startIntoConflict())
	})
}

func TestHistoryFileOfEarlierVersionStopsMember(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(3)
		file, err := b.disks[3].Open(historyOf3, true)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		b.start(3)
		b.requireNextStep(b.startError(3))
		b.clearMark(3)
		b.start(3)
		assert.True(t, b.has(3, "first"))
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
