package raftlog_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// watchedDirs tracks the directories whose names may not be durable.
type watchedDirs struct {
	raftlog.FS
	unsynced map[string]bool
}

func (w watchedDirs) MkdirAll(dir string) error {
	for d := filepath.Clean(dir); ; d = filepath.Dir(d) {
		if _, err := w.List(d); err == nil {
			return w.FS.MkdirAll(dir)
		}
		w.unsynced[d] = true
	}
}

func (w watchedDirs) SyncDir(dir string) error {
	for d := range w.unsynced {
		if filepath.Dir(d) == filepath.Clean(dir) {
			delete(w.unsynced, d)
		}
	}
	return w.FS.SyncDir(dir)
}

func TestOpenMakesNewDirectoriesDurable(t *testing.T) {
	for _, tt := range []struct{ name, path, left string }{
		{"one level", "a", ""},
		{"ends in a slash", "a/", ""},
		{"four levels", "a/b/c/d", ""},
		{"a killed process has made a parent", "a/b/c", "a"},
		{"a killed process has made the directory", "a/", "a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root, fs := t.TempDir(), watchedDirs{FS: raftlog.OS(), unsynced: map[string]bool{}}
			require.NoError(t, fs.MkdirAll(filepath.Join(root, tt.left)))
			log, err := raftlog.Open(root+"/"+tt.path, options(fs))
			require.NoError(t, err)
			require.NoError(t, log.Close())
			require.Empty(t, fs.unsynced)
		})
	}
}

// The process that is killed leaves directories that exist, but are not durable.
func TestLogInNewDirectoriesSurvivesAKillDuringOpen(t *testing.T) {
	const path = "a/b/c/d"
	for last, killed := 0, true; killed; last++ {
		fs := memfs.New()
		fs.SeparateDirs = true
		fs.DirExists = func(string) bool { return false }
		killed = false
		fs.Fault = func(op memfs.Op) error {
			if op.Number <= last {
				return nil
			}
			killed = true
			return syscall.EINTR
		}
		_, _ = raftlog.Open(path, options(fs)) // it may ignore the error of its last steps
		fs.Kill()
		fs.Fault = nil

		log, err := raftlog.Open(path, options(fs))
		require.NoError(t, err, "killed after operation %d", last)
		require.NoError(t, save(log, 1, entry(1, 10)))
		fs.PowerFailure(nil, 0)
		log, err = raftlog.Open(path, options(fs))
		require.NoError(t, err, "killed after operation %d", last)
		require.True(t, log.Has(1), "killed after operation %d", last)
	}
}

// unsyncedParent fails each sync of one directory.
type unsyncedParent struct {
	raftlog.FS
	dir string
	err error
}

func (u unsyncedParent) SyncDir(dir string) error {
	if dir == u.dir {
		return &os.PathError{Op: "open", Path: dir, Err: u.err}
	}
	return u.FS.SyncDir(dir)
}

// An administrator has made the directory, in one that the process may pass through, but not read.
func TestOpenNeedsNoAccessToParent(t *testing.T) {
	for cause, want := range map[error]error{os.ErrPermission: nil, syscall.EIO: syscall.EIO} {
		parent := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(parent, "log"), 0o700))
		log, err := raftlog.Open(filepath.Join(parent, "log"), options(unsyncedParent{raftlog.OS(), parent, cause}))
		require.ErrorIs(t, err, want)
		if err == nil {
			require.NoError(t, log.Close())
		}
	}
}
