package raftlog_test

import (
	"cmp"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// opening returns the operation that opens a log.
func opening(fs raftlog.FS, dir string) func() error {
	return func() error {
		_, err := raftlog.Open(dir, options(fs))
		return err
	}
}

// withoutDirs has no directory but the root, until a log makes its own.
type withoutDirs struct {
	*memfs.FS
	made map[string]bool
}

func (w withoutDirs) MkdirAll(dir string) error {
	w.made[dir] = true
	return nil
}

func (w withoutDirs) List(dir string) ([]string, error) {
	if dir != "." && !w.made[dir] {
		return nil, os.ErrNotExist
	}
	return w.FS.List(dir)
}

func TestSyncs(t *testing.T) {
	const stored = "write log/*.log, sync log/*.log, "
	syncs.Check(t, map[string]syncs.Case{
		"a new log": {
			Prepare: func(_ *testing.T, fs *memfs.FS) func() error {
				return opening(withoutDirs{FS: fs, made: map[string]bool{}}, "a/b")
			},
			Steps: "sync directory .?, sync directory ., sync directory a, " + // the parents
				"write a/b/*.new, sync a/b/*.new, rename a/b/*.new, sync directory a/b, " + // a spare file
				"write a/b/*.spare, sync a/b/*.spare, rename a/b/*.spare, sync directory a/b, " + // its header
				"sync a/b/CREATED, sync directory a/b, " +
				"write a/b/*.new, sync a/b/*.new?, rename a/b/*.new, sync directory a/b?",
		},
		"a log of an earlier version, after a power failure": {
			Prepare: func(t *testing.T, fs *memfs.FS) func() error {
				require.NoError(t, save(openLog(t, fs), 1, entry(1, 10)))
				fs.PowerFailure(nil, 0)
				removeMarks(t, fs)
				return opening(fs, dir)
			},
			// The file's size, its mark, its last frame, and the empty frame each need the one before.
			Steps: "sync directory log, " + strings.Repeat(stored, 4) + "sync log/CREATED, sync directory log",
		},
		"removed files give their room back": {
			Prepare: func(t *testing.T, fs *memfs.FS) func() error {
				log := openLog(t, fs)
				for i := range 3 {
					require.NoError(t, save(log, 1, entry(1+i, int(options(fs).FileSize))))
				}
				require.NoError(t, save(log, 1, entry(4, 10)))
				return func() error {
					err := write(log, func(b *raftlog.Batch) error { return b.Compact(log.Group(1), 4) })
					return cmp.Or(err, save(log, 1, entry(5, 10)), log.Err())
				}
			},
			Steps: stored + stored + strings.Repeat("remove log/*.log, ", 3) + "sync directory log, write log/*.log",
		},
		"a refused write stays undone": {
			Prepare: func(t *testing.T, fs *memfs.FS) func() error {
				log := openLog(t, fs)
				return func() error {
					observe := fs.Fault
					fs.Fault = func(memfs.Op) error {
						fs.Fault = observe
						return syscall.ENOSPC
					}
					require.Error(t, save(log, 1, entry(1, 10)))
					return log.Err()
				}
			},
			Steps: "write log/*.log, sync log/*.log",
		},
	})
}
