package raftlog_test

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// appender writes entries of 8 KiB to a log with small files, and keeps the last ten.
type appender struct {
	*raftlog.Log
	last uint64
}

func newAppender(t *testing.T, dir string, opts raftlog.Options) *appender {
	opts.FileSize, opts.Synchronous, opts.Logger = 64<<10, true, slog.New(slog.DiscardHandler)
	l, err := raftlog.Open(dir, opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	last, err := l.Group(1).LastIndex()
	require.NoError(t, err)
	return &appender{l, last}
}

func (a *appender) append(n int) error {
	for range n {
		var b raftlog.Batch
		err := b.Save(a.Group(1), nil, []*raftpb.Entry{{Index: a.last + 1, Term: 1, Data: make([]byte, 8<<10)}}, nil)
		if err == nil && a.last > 10 {
			err = b.Compact(a.Group(1), a.last-10)
		}
		if err == nil {
			err = a.Write(&b)
		}
		if err != nil {
			return err
		}
		a.last++
	}
	return nil
}

// removeFiles deletes the files that end in a suffix. It returns their number.
func removeFiles(t *testing.T, fs raftlog.FS, suffix string) (n int) {
	names, err := fs.List("log")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			require.NoError(t, fs.Remove(filepath.Join("log", name)))
			n++
		}
	}
	return n
}

func TestMissingFilesRefuseTheNextFile(t *testing.T) {
	for written := range 40 { // each place in a file, also of one that is reused
		fs := memfs.New()
		a := newAppender(t, "log", raftlog.Options{FS: fs})
		require.NoError(t, a.append(written))
		removeFiles(t, fs, ".log")
		err := a.append(8)
		require.ErrorIs(t, err, raftlog.ErrMissing)
		require.ErrorIs(t, err, raftlog.ErrFull)
		require.ErrorIs(t, a.Full(), raftlog.ErrMissing)
		require.ErrorIs(t, a.MakeRoom(), raftlog.ErrMissing)
		require.NoError(t, a.Err())
	}
}

func TestMissingFilesRefuseTheNextWrite(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows deletes and moves no open file")
	}
	for name, lose := range map[string]func(dir string) error{
		"deleted":          os.RemoveAll,
		"one file deleted": func(dir string) error { return os.Remove(filepath.Join(dir, "0000000001.log")) },
		"moved":            func(dir string) error { return os.Rename(dir, dir+".old") },
		"replaced by a copy": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			a := newAppender(t, dir, raftlog.Options{})
			require.NoError(t, os.Chtimes(dir, time.Time{}, time.Unix(1, 0))) // the file system's clock may be coarse
			require.NoError(t, a.append(1))
			require.NoError(t, lose(dir))
			var entry raftlog.Batch
			require.NoError(t, entry.Save(a.Group(1), nil, []*raftpb.Entry{{Index: 2, Term: 1}}, nil))
			require.ErrorIs(t, a.Write(&entry), raftlog.ErrMissing)
			var vote raftlog.Batch
			require.NoError(t, vote.Save(a.Group(2), nil, nil, &raftpb.HardState{Term: 2, Vote: 1}))
			require.ErrorIs(t, a.Write(&vote), raftlog.ErrMissing)
			if strings.HasSuffix(name, "deleted") {
				return
			}
			require.NoError(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".old", dir)))
			require.NoError(t, a.Write(&entry, &vote), "the files are back")
			require.NoError(t, a.Full())
			require.NoError(t, a.Close())
			require.EqualValues(t, 2, newAppender(t, dir, raftlog.Options{}).last)
		})
	}
}

func TestFilesThatARestartWouldFindAreNotMissing(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows moves no directory with open files")
	}
	dir := filepath.Join(t.TempDir(), "log")
	a := newAppender(t, dir, raftlog.Options{})
	require.NoError(t, errors.Join(os.Rename(dir, dir+".new"), os.Symlink(dir+".new", dir)))
	require.NoError(t, a.append(1), "a symbolic link leads to the files")
	require.NoError(t, os.Chmod(dir, 0))
	err := a.append(1)
	require.NoError(t, os.Chmod(dir, 0o700))
	require.NoError(t, err, "a failed check proves nothing")
}

// failingList is the operating system's file system. It lists no directory while err is set.
type failingList struct {
	raftlog.FS
	err error
}

func (f *failingList) List(dir string) ([]string, error) {
	if f.err != nil {
		return nil, f.err
	}
	return f.FS.List(dir)
}

func TestWriteRepeatsAFailedCheckOfTheFiles(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows deletes no open file")
	}
	dir, fs := t.TempDir(), &failingList{FS: raftlog.OS()}
	a := newAppender(t, dir, raftlog.Options{FS: fs})
	require.NoError(t, a.append(1))
	require.NoError(t, os.Remove(filepath.Join(dir, "0000000001.log")))
	fs.err = syscall.EMFILE
	require.NoError(t, a.append(1), "a failed check proves nothing")
	fs.err = nil
	require.ErrorIs(t, a.append(1), raftlog.ErrMissing)
}

// The files may go between a check and the step that relies on it.
func TestMissingFilesNeverStopTheLog(t *testing.T) {
	for at := 1; at < 40; at++ {
		fs, opened := &slowOpens{FS: memfs.New(), before: func(string) error { return nil }}, 0
		a := newAppender(t, "log", raftlog.Options{FS: fs, OnMissing: func() {}})
		fs.before = func(string) error {
			if opened++; opened == at {
				removeFiles(t, fs.FS, "")
			}
			return nil
		}
		if err := a.append(200); err != nil {
			require.ErrorIs(t, err, raftlog.ErrFull)
		}
		require.ErrorIs(t, a.CheckFiles(), raftlog.ErrMissing)
		require.NoError(t, a.Err())
	}
}

// afterRename is the operating system's file system. It calls a function whenever a file of the log has got its name.
type afterRename struct {
	raftlog.FS
	named func()
}

func (a *afterRename) Rename(from, to string) error {
	err := a.FS.Rename(from, to)
	if strings.HasSuffix(to, ".log") && a.named != nil {
		a.named()
	}
	return err
}

func TestLogGoesOnIfFilesGoWhileItBeginsOne(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows deletes and moves no open file")
	}
	for name, lose := range map[string]func(dir string) error{
		"deleted":          os.RemoveAll,
		"new file deleted": func(dir string) error { return os.Remove(filepath.Join(dir, "0000000002.log")) },
		"moved":            func(dir string) error { return os.Rename(dir, dir+".old") },
	} {
		t.Run(name, func(t *testing.T) {
			dir, fs := filepath.Join(t.TempDir(), "log"), &afterRename{FS: raftlog.OS()}
			a := newAppender(t, dir, raftlog.Options{FS: fs, OnMissing: func() {}})
			fs.named = func() { require.NoError(t, lose(dir)) }
			require.NoError(t, a.append(60))
			require.ErrorIs(t, a.Full(), raftlog.ErrMissing)
			if name != "moved" {
				return
			}
			fs.named = nil
			require.NoError(t, os.CopyFS(dir+".killed", os.DirFS(dir+".old")))
			require.EqualValues(t, 60, newAppender(t, dir+".killed", raftlog.Options{}).last)
			require.NoError(t, os.Rename(dir+".old", dir))
			require.NoError(t, a.MakeRoom())
			require.NoError(t, a.append(30))
			require.NoError(t, a.Close())
			require.EqualValues(t, 90, newAppender(t, dir, raftlog.Options{}).last)
		})
	}
}

func TestMovedLogIsWholeWhenItComesBack(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows moves no directory with open files")
	}
	dir, calls := filepath.Join(t.TempDir(), "log"), 0
	a := newAppender(t, dir, raftlog.Options{OnMissing: func() { calls++ }})
	require.NoError(t, a.append(30))
	require.NoError(t, os.Rename(dir, dir+".old"))
	require.NoError(t, os.CopyFS(dir, os.DirFS(dir+".old")))
	require.NoError(t, a.append(30))
	require.NoError(t, a.Shrink())
	require.ErrorIs(t, a.Full(), raftlog.ErrMissing)
	require.Equal(t, 1, calls)

	require.NoError(t, os.Rename(dir, dir+".copy"))
	require.EqualValues(t, 30, newAppender(t, dir+".copy", raftlog.Options{}).last, "the copy is unharmed")
	require.NoError(t, os.CopyFS(dir+".killed", os.DirFS(dir+".old")))
	require.EqualValues(t, 60, newAppender(t, dir+".killed", raftlog.Options{}).last)

	require.NoError(t, os.Rename(dir+".old", dir))
	require.NoError(t, a.MakeRoom())
	require.NoError(t, a.append(30))
	require.NoError(t, a.Close())
	require.EqualValues(t, 90, newAppender(t, dir, raftlog.Options{}).last)
}

func TestMissingSparesAndFailedChecksDoNoHarm(t *testing.T) {
	fs := memfs.New()
	var fault error
	fs.OpenFault = func(string) error { return fault }
	a := newAppender(t, "log", raftlog.Options{FS: fs})
	require.NoError(t, a.append(1))
	require.NotZero(t, removeFiles(t, fs, ".spare"))
	require.NoError(t, a.append(40))
	fault = syscall.EIO
	require.NoError(t, a.CheckFiles())
	fault = nil
	removeFiles(t, fs, ".log")
	require.ErrorIs(t, a.CheckFiles(), raftlog.ErrMissing)
	fault = syscall.EIO
	require.ErrorIs(t, a.CheckFiles(), raftlog.ErrMissing)
	fault = nil
}

// A check may meet the log while that retires a file.
func TestCheckFilesBesideWrites(t *testing.T) {
	a := newAppender(t, "log", raftlog.Options{FS: memfs.New()})
	done := make(chan error, 1)
	go func() { done <- a.append(2000) }()
	var missing error
	for len(done) == 0 && missing == nil {
		missing = a.CheckFiles()
	}
	require.NoError(t, <-done)
	require.NoError(t, missing)
}

// belowRoot is the operating system's file system below a directory.
type belowRoot string

func (r belowRoot) path(name string) string           { return filepath.Join(string(r), name) }
func (r belowRoot) MkdirAll(dir string) error         { return raftlog.OS().MkdirAll(r.path(dir)) }
func (r belowRoot) List(dir string) ([]string, error) { return raftlog.OS().List(r.path(dir)) }
func (r belowRoot) Rename(from, to string) error {
	return raftlog.OS().Rename(r.path(from), r.path(to))
}
func (r belowRoot) Remove(name string) error            { return raftlog.OS().Remove(r.path(name)) }
func (r belowRoot) SyncDir(dir string) error            { return raftlog.OS().SyncDir(r.path(dir)) }
func (r belowRoot) Lock(name string) (io.Closer, error) { return raftlog.OS().Lock(r.path(name)) }

func (r belowRoot) Open(name string, create bool) (raftlog.File, error) {
	return raftlog.OS().Open(r.path(name), create)
}

func TestFilesOfAnFSThatChangesNamesAreNotMissing(t *testing.T) {
	a := newAppender(t, "log", raftlog.Options{FS: belowRoot(t.TempDir())})
	require.NoError(t, a.append(20))
	require.NoError(t, a.CheckFiles())
}
