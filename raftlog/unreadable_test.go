package raftlog_test

import (
	"io"
	"math"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// badPages is a file system that cannot read some pages of a file, as if the disk was failing.
type badPages struct {
	*memfs.FS
	name  string
	pages []int64
}

func (b *badPages) Open(name string, create bool) (raftlog.File, error) {
	f, err := b.FS.Open(name, create)
	if err == nil && name == b.name {
		f = &badFile{File: f, disk: b}
	}
	return f, err
}

type badFile struct {
	raftlog.File
	disk *badPages
}

func (f *badFile) ReadAt(b []byte, offset int64) (int, error) {
	for _, page := range f.disk.pages {
		if begin := 4096 * page; offset < begin+4096 && begin < offset+int64(len(b)) {
			return 0, errDisk
		}
	}
	return f.File.ReadAt(b, offset)
}

// Each listing, opening and reading fails in turn, once, for a moment, or from then on.
func TestFailedReadIsNoDamage(t *testing.T) {
	race.Skip(t)
	stored := memfs.New()
	log, err := openTolerant(stored, nil)
	require.NoError(t, err)
	w := newWriter(t, 3, log)
	for range 80 {
		require.NoError(t, w.step())
	}
	require.NoError(t, log.Close())
	for name, use := range map[string]func(*memfs.FS) error{
		"Dump": func(fs *memfs.FS) error { return raftlog.Dump(io.Discard, dir, options(fs)) },
		"Open and Entries": func(fs *memfs.FS) error {
			log, err := openTolerant(fs, nil)
			if err != nil {
				return err
			}
			defer log.Close()
			require.Empty(t, lostGroups(log))
			return readAllEntries(t, log)
		},
	} {
		for _, cause := range []error{syscall.EIO, io.EOF} {
			for _, lasts := range []int{1, 6, math.MaxInt} {
				for first, calls := 1, 1; first <= calls; first++ {
					fs := stored.Clone()
					calls = 0
					fs.ReadFault = func(string) error {
						if calls++; calls >= first && calls-first < lasts {
							return cause
						}
						return nil
					}
					fs.OpenFault = fs.ReadFault
					require.NotErrorIs(t, use(fs), raftlog.ErrDamaged, "%s: %v at call %d, %d times", name, cause, first, lasts)

					fs.ReadFault, fs.OpenFault = nil, nil
					log := openLog(t, fs)
					require.Empty(t, w.saved.difference(t, log), "%s: %v at call %d, %d times", name, cause, first, lasts)
				}
			}
		}
	}
}

func readAllEntries(t *testing.T, log *raftlog.Log) error {
	for _, id := range log.Groups() {
		g := log.Group(id)
		first, err := g.FirstIndex()
		require.NoError(t, err)
		last, err := g.LastIndex()
		require.NoError(t, err)
		entries, err := g.Entries(first, last+1, math.MaxUint64)
		if err != nil {
			return err
		}
		require.Len(t, entries, int(last+1-first))
	}
	return nil
}

// The log cannot copy entries that it cannot read. It keeps their file, and goes on.
func TestUnreadablePageLosesNoGroup(t *testing.T) {
	first := filepath.Join(dir, "0000000001.log")
	for name, capacity := range map[string]int64{"with room": 0, "on a small disk": 6 * 64 << 10} {
		t.Run(name, func(t *testing.T) {
			fs := &badPages{FS: memfs.New(), name: first}
			fs.Capacity = capacity
			var found []uint64
			log, err := openTolerant(fs, &found)
			require.NoError(t, err)
			for id := uint64(1); id <= 8; id++ {
				require.NoError(t, save(log, id, entry(1, 3000)))
				log.Group(id).ReleaseMemory()
			}
			fs.pages = []int64{1}
			work := func(group uint64) error {
				for i := 1; i < 60; i++ {
					if err := save(log, group, entry(i, 9000)); err != nil {
						return err
					}
					compact(t, log, group, i)
				}
				return nil
			}
			if capacity == 0 {
				require.NoError(t, work(9))
			} else {
				require.ErrorIs(t, work(9), raftlog.ErrFull)
			}
			_, err = log.Group(1).Entries(1, 2, 0)
			require.ErrorIs(t, err, errDisk)
			require.NotErrorIs(t, err, raft.ErrDataLoss)
			require.Len(t, firstData(t, log, 3), 3000, "it lies on other pages")
			_, err = openTolerant(&badPages{FS: fs.Clone(), name: first, pages: fs.pages}, nil)
			require.ErrorIs(t, err, errDisk)
			require.NotErrorIs(t, err, raft.ErrDataLoss)

			fs.pages = nil
			require.NoError(t, work(10))
			require.Empty(t, found)
			require.Len(t, firstData(t, log, 1), 3000)
			names, err := fs.List(dir)
			require.NoError(t, err)
			require.NotContains(t, names, filepath.Base(first))
		})
	}
}
