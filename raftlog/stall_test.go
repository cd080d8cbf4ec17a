package raftlog_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// shortage makes operations of a disk fail with err while it lasts. It begins at the operation with
// the number `at`, among those that it concerns.
type shortage struct {
	at, seen int
	over     bool
	err      error
}

func (s *shortage) begun() bool { return s.seen >= s.at }

func (s *shortage) fault() error {
	if s.seen++; s.begun() && !s.over {
		return s.err
	}
	return nil
}

var shortages = []struct {
	name string
	err  error
	text string
	arm  func(*memfs.FS, *shortage)
}{
	{"descriptors of the process", syscall.EMFILE, "no file descriptor is free", failOpens},
	{"descriptors of the system", syscall.ENFILE, "no file descriptor is free", failOpens},
	{"room to overwrite", syscall.ENOSPC, "the disk is full", func(fs *memfs.FS, s *shortage) {
		fs.Fault = func(op memfs.Op) error {
			if op.Kind == memfs.Sync || op.Kind == memfs.SyncDir || filepath.Ext(op.Name) == ".new" && !s.begun() {
				return nil
			}
			return s.fault()
		}
	}},
}

func failOpens(fs *memfs.FS, s *shortage) { fs.OpenFault = func(string) error { return s.fault() } }

// A shortage begins at each operation in turn. The log must refuse writes, say why, and go on
// afterwards. A crash at any time must leave exactly the acknowledged batches.
func TestShortageAtEveryOperation(t *testing.T) {
	race.Skip(t)
	for _, tt := range shortages {
		t.Run(tt.name, func(t *testing.T) {
			for at := 1; at < 90; at += tier.Size(7, 1) {
				fs, logged := memfs.New(), &bytes.Buffer{}
				fs.Windows = at%2 == 0
				opts := options(fs)
				opts.Logger, opts.OnDamage = slog.New(slog.NewTextHandler(logged, nil)), func(*raftlog.Group) {}
				log, err := raftlog.Open(dir, opts)
				require.NoError(t, err)
				s := &shortage{at: at, err: tt.err}
				tt.arm(fs, s)
				acked, refused := 0, &raftlog.Batch{}
				for ; err == nil; acked++ {
					refused = &raftlog.Batch{}
					require.NoError(t, refused.Save(log.Group(1), nil, entry(acked+1, 20_000), nil))
					if acked%9 == 8 {
						require.NoError(t, refused.Compact(log.Group(1), uint64(acked)))
					}
					if err = log.Write(refused); err != nil {
						break
					}
				}
				require.ErrorIs(t, err, raftlog.ErrFull, "at %d", at)
				require.ErrorIs(t, err, tt.err)
				require.ErrorContains(t, err, tt.text)
				requireCrashLeaves(t, fs, acked)
				for range 3 {
					require.ErrorIs(t, log.MakeRoom(), raftlog.ErrFull, "at %d", at)
				}
				vote := write(log, func(b *raftlog.Batch) error { return b.SetNote(log.Group(2), []byte("note")) })
				require.ErrorIs(t, log.Full(), raftlog.ErrFull, "a small write does not end the shortage")
				require.LessOrEqual(t, strings.Count(logged.String(), "\n"), 1, logged.String())
				require.Equal(t, vote == nil, requireCrashLeaves(t, fs, acked).Has(2), "at %d", at)

				if at%3 == 0 {
					require.NoError(t, log.Close(), "at %d", at)
					requireCrashLeaves(t, fs, acked)
					continue
				}
				s.over = true
				if at%3 == 1 {
					require.NoError(t, log.MakeRoom())
				}
				require.NoError(t, log.Write(refused), "at %d", at)
				for i := acked + 2; i <= acked+10; i++ {
					require.NoError(t, save(log, 1, entry(i, 20_000)))
				}
				require.NoError(t, log.MakeRoom(), "at %d", at)
				requireCrashLeaves(t, fs, acked+10)
			}
		})
	}
}

// requireCrashLeaves checks where group 1 ends after power failures of copies of the disk.
func requireCrashLeaves(t *testing.T, fs *memfs.FS, last int) (log *raftlog.Log) {
	t.Helper()
	for _, survives := range []float64{0, 0.5, 1} {
		crashed := fs.Clone()
		crashed.PowerFailure(rand.New(rand.NewPCG(uint64(last), 0)), survives)
		log = openLog(t, crashed)
		got, err := log.Group(1).LastIndex()
		require.NoError(t, err)
		require.EqualValues(t, last, got, "%v of the cache survives", survives)
	}
	return log
}

// A write that fails may have stored its whole frame. A restart must not find that frame.
func TestRefusedFrameIsUndone(t *testing.T) {
	fs, log := newLog(t)
	require.NoError(t, save(log, 1, entry(1, 10)))
	fs.Fault = func(op memfs.Op) error {
		if op.Kind == memfs.Write {
			return syscall.ENOSPC // the first half of the page is stored, and holds the frame
		}
		return nil
	}
	require.ErrorIs(t, save(log, 1, entry(2, 10)), raftlog.ErrFull)
	requireCrashLeaves(t, fs, 1)
}

// The error code does not matter for a sync: the system may have dropped the data.
func TestSyncWithoutRoomStopsTheLog(t *testing.T) {
	for _, kind := range []memfs.OpKind{memfs.Sync, memfs.SyncDir} {
		for after := range 12 {
			fs, log := newLog(t)
			s := &shortage{at: after + 1, err: syscall.ENOSPC}
			fs.Fault = func(op memfs.Op) error {
				if op.Kind != kind || filepath.Ext(op.Name) == ".new" {
					return nil
				}
				return s.fault()
			}
			var err error
			for i := 1; err == nil; i++ {
				err = save(log, 1, entry(i, 20_000))
			}
			require.NotErrorIs(t, err, raftlog.ErrFull, "%s %d", kind, after)
			require.ErrorIs(t, log.Err(), syscall.ENOSPC)
		}
	}
}

// On Windows, another program keeps the log from renaming and deleting the files that it has open. The
// log must go on, and delete them later.
func TestFilesThatAreOpenElsewhere(t *testing.T) {
	for _, compactEvery := range []int{1, 40} { // after 40 writes, files are deleted and not only reused
		t.Run(fmt.Sprint(compactEvery), func(t *testing.T) {
			fs := memfs.New()
			fs.Windows = true
			log := openLog(t, fs)
			var held []io.Closer
			for i := 1; i <= 240; i++ {
				require.NoError(t, save(log, 1, entry(i, 20_000)))
				for _, name := range listed(t, fs) {
					if i <= 120 && i%7 == 0 {
						f, err := fs.Open(filepath.Join(dir, name), false)
						require.NoError(t, err)
						held = append(held, f)
					}
				}
				if i%compactEvery == 0 {
					compact(t, log, 1, i)
				}
				for ; i == 120 && len(held) > 0; held = held[1:] {
					require.NoError(t, held[0].Close())
				}
				if i%30 == 0 {
					requireCrashLeaves(t, fs, i)
				}
			}
			require.NoError(t, save(log, 1, entry(241, 10)))
			require.NoError(t, log.Close())
			require.LessOrEqual(t, len(listed(t, fs)), 10)
		})
	}
}

func listed(t *testing.T, fs raftlog.FS) []string {
	names, err := fs.List(dir)
	require.NoError(t, err)
	return names
}

// A spare file fails in the background, and the log learns of that only after the shortage has ended.
func TestShortageThatHasEndedRefusesNothing(t *testing.T) {
	for name, needRoom := range map[string]func(*raftlog.Log) error{
		"MakeRoom": (*raftlog.Log).MakeRoom,
		"Write":    func(log *raftlog.Log) error { return save(log, 2, entry(1, 63_000)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var short, failing atomic.Bool
				fs, fail := memfs.New(), make(chan struct{})
				opts := options(slowOpens{fs, func(name string) error {
					if !short.Load() || filepath.Ext(name) != ".new" {
						return nil
					}
					failing.Store(true)
					<-fail
					return syscall.EMFILE
				}})
				opts.Synchronous = false
				log, err := raftlog.Open(dir, opts)
				require.NoError(t, err)
				defer log.Close()
				require.NoError(t, log.MakeRoom())
				short.Store(true)
				for i := 1; !failing.Load(); i++ {
					require.NoError(t, save(log, 1, entry(i, 10_000)))
					synctest.Wait()
				}
				close(fail)
				synctest.Wait()
				short.Store(false)
				require.NoError(t, needRoom(log))
			})
		})
	}
}

// slowOpens calls `before` for each Open. Unlike memfs.FS.OpenFault, it may block.
type slowOpens struct {
	raftlog.FS
	before func(name string) error
}

func (s slowOpens) Open(name string, create bool) (raftlog.File, error) {
	if err := s.before(name); err != nil {
		return nil, err
	}
	return s.FS.Open(name, create)
}

func TestOnlyAFullDiskIsCalledFull(t *testing.T) {
	for cause, text := range map[error]string{
		syscall.ENOSPC: "the disk is full",
		syscall.ENOENT: "the log cannot grow",
		syscall.EIO:    "the log cannot grow",
		syscall.EROFS:  "the log cannot grow",
	} {
		fs := memfs.New()
		log := openLog(t, fs)
		fs.OpenFault = func(name string) error {
			if filepath.Ext(name) == ".new" {
				return cause
			}
			return nil
		}
		_, err := fill(t, log, 1, 1, 20_000)
		for _, err := range []error{err, log.Full(), log.MakeRoom()} {
			require.ErrorIs(t, err, raftlog.ErrFull)
			require.ErrorIs(t, err, cause)
			require.ErrorContains(t, err, text)
			require.Equal(t, cause == syscall.ENOSPC, strings.Contains(err.Error(), "full"), err)
		}
	}
}

// limitedDescriptors refuses to open more than so many files at once. A sync of a directory needs one, too.
type limitedDescriptors struct {
	raftlog.FS
	free *atomic.Int64
}

type descriptor struct {
	raftlog.File
	free *atomic.Int64
}

func (l limitedDescriptors) Open(name string, create bool) (raftlog.File, error) {
	if l.free.Load() == 0 {
		return nil, syscall.EMFILE
	}
	f, err := l.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	l.free.Add(-1)
	return descriptor{f, l.free}, nil
}

func (l limitedDescriptors) SyncDir(dir string) error {
	if l.free.Load() == 0 {
		return syscall.EMFILE
	}
	return l.FS.SyncDir(dir)
}

func (f descriptor) Close() error {
	f.free.Add(1)
	return f.File.Close()
}

func TestOpenNeedsOneDescriptorForEachFile(t *testing.T) {
	fs := limitedDescriptors{memfs.New(), new(atomic.Int64)}
	fs.free.Store(100)
	log := openLog(t, fs)
	for i := range 20 {
		require.NoError(t, save(log, 1, entry(i+1, 20_000)))
	}
	used := 100 - fs.free.Load()
	require.NoError(t, log.Close())
	fs.free.Store(used)
	require.NoError(t, openLog(t, fs).Close())
}
