package raftlog_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// largeWrite is a log with one small entry, and a batch that it will write in several parts.
type largeWrite struct {
	*writer
	fs    *memfs.FS
	batch raftlog.Batch
}

func newLargeWrite(t *testing.T, sums bool) *largeWrite {
	fs := memfs.New()
	opts := options(fs)
	opts.FileSize = 640 << 10
	if sums {
		opts.OnDamage = func(*raftlog.Group) {}
	}
	log, err := raftlog.Open(dir, opts)
	require.NoError(t, err)
	if sums { // as in package replica
		log.ShareEntries(hooks.Key{})
	}
	w := &largeWrite{writer: newWriter(t, 1, log), fs: fs}
	hs := &raftpb.HardState{Term: 1, Commit: 1}
	require.NoError(t, save(log, 1, entry(1, 10)))
	require.NoError(t, w.saved.group(1).Save(nil, entry(1, 10), hs))
	large := entry(2, 530<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large[0].Data)
	w.next = w.saved.clone()
	require.NoError(t, w.next.group(1).Save(nil, large, hs))
	require.NoError(t, w.batch.Save(log.Group(1), nil, large, hs))
	return w
}

// failAt lets the nth operation of the write fail, and returns the error of the write.
func (w *largeWrite) failAt(n int, cause error) (failed memfs.Op, err error) {
	number := w.fs.Ops() + n
	w.fs.Fault = func(op memfs.Op) error {
		if op.Number != number {
			return nil
		}
		failed = op
		return cause
	}
	err = w.log.Write(&w.batch)
	w.fs.Fault = nil
	return failed, err
}

// requireAfterCrash opens a copy of the disk, which keeps this share of its unsynced sectors.
func (w *largeWrite) requireAfterCrash(survives float64, either, or model) {
	fs := w.fs.Clone()
	fs.PowerFailure(w.rng, survives)
	(&writer{t: w.t, saved: either, next: or}).reopen(fs)
}

func TestFaultAtEachPartOfAFrame(t *testing.T) {
	const writes = 5 // two full parts, the last page, the rest of the last part, and the head
	for _, sums := range []bool{false, true} {
		for _, cause := range []error{memfs.ErrPower, errDisk, syscall.ENOSPC} {
			for n := 1; n <= writes+1; n++ {
				t.Run(fmt.Sprintf("sums %v, %v at %d", sums, cause, n), func(t *testing.T) {
					w := newLargeWrite(t, sums)
					failed, err := w.failAt(n, cause)
					require.ErrorIs(t, err, cause)
					require.Equal(t, n > writes, failed.Kind == memfs.Sync)
					if cause != syscall.ENOSPC || n > writes {
						require.Error(t, w.log.Err())
						w.requireAfterCrash(0.5, w.saved, w.next)
						w.requireAfterCrash(1, w.saved, w.next)
						return
					}
					require.ErrorIs(t, err, raftlog.ErrFull)
					w.requireAfterCrash(1, w.saved, w.saved)

					// A small frame takes the place of the refused one, which then follows it.
					compact(t, w.log, 1, 1)
					require.NoError(t, w.saved[1].Compact(1))
					require.NoError(t, w.next[1].Compact(1))
					w.requireAfterCrash(1, w.saved, w.saved)
					require.NoError(t, w.log.Write(&w.batch))
					w.requireAfterCrash(0, w.next, w.next)
				})
			}
		}
	}
}

func TestLargeEntryIsStoredAsItWasAtSave(t *testing.T) {
	fs, log := newLog(t)
	large := entry(1, 300<<10)
	var b raftlog.Batch
	require.NoError(t, b.Save(log.Group(1), nil, large, nil))
	large[0].Data[0] = 1
	require.NoError(t, log.Write(&b))
	fs.PowerFailure(nil, 0)
	require.Zero(t, firstData(t, openLog(t, fs), 1)[0])
}
