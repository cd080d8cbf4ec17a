//go:build slow

package program

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

func TestSyncDoesNotCoverChangesMadeWhileItWaits(t *testing.T) {
	dir := t.TempDir()
	files := newFiles(dir)
	meanwhile := map[memfs.OpKind]func(){}
	d := newDisk(files, func(kind memfs.OpKind) {
		if change := meanwhile[kind]; change != nil {
			change()
		}
	})
	f, err := d.Open(filepath.Join(dir, "early"), true)
	require.NoError(t, err)
	require.NoError(t, truncate(f, 1))

	var during uint64
	meanwhile[memfs.Sync] = func() {
		during = d.DiskClock()
		_, err := f.WriteAt([]byte("late"), 1)
		require.NoError(t, err)
	}
	require.NoError(t, d.SyncDir(dir))
	require.NoError(t, f.Sync())
	some, all := d.SyncedSince(during)
	require.False(t, some || all)

	meanwhile[memfs.SyncDir] = func() {
		_, err := d.Open(filepath.Join(dir, "late"), true)
		require.NoError(t, err)
	}
	require.NoError(t, d.SyncDir(dir))
	_, all = d.SyncedSince(d.DiskClock())
	require.False(t, all)

	files.PowerFailure(nil, 0)
	names, err := files.List(dir)
	require.NoError(t, err)
	require.Equal(t, []string{"early"}, names)
	f, err = files.Open(filepath.Join(dir, "early"), false)
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	require.EqualValues(t, 1, size)
}

// Each case creates a file in a directory, and syncs both, but not the directory's parent.
func TestWhichDirectoriesAServerHas(t *testing.T) {
	for _, tt := range []struct {
		name                string
		suffix              string // follows Server.Dir
		onReal, onSimulated bool   // where the program calls MkdirAll
		exists, survives    bool
	}{
		{name: "Server.Dir", exists: true, survives: true},
		{name: "Server.Dir after MkdirAll", onSimulated: true, exists: true, survives: true},
		{name: "outside Server.Dir", suffix: "-other/wal", exists: true, survives: true},
		{name: "never created", suffix: "/wal"},
		{name: "new", suffix: "/wal", onSimulated: true, exists: true},
		{name: "created with package os", suffix: "/wal", onReal: true, exists: true, survives: true},
		{name: "created on both disks", suffix: "/wal", onReal: true, onSimulated: true, exists: true, survives: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root := t.TempDir()
			files, dir := newFiles(root), root+tt.suffix
			d := newDisk(files, func(memfs.OpKind) {})
			if tt.onReal {
				require.NoError(t, os.MkdirAll(dir, 0o700))
			}
			if tt.onSimulated {
				require.NoError(t, d.MkdirAll(dir))
			}
			_, err := d.Open(dir+"/file", true)
			if !tt.exists {
				require.ErrorIs(t, err, fs.ErrNotExist)
				return
			}
			require.NoError(t, err)
			require.NoError(t, d.SyncDir(dir))
			files.PowerFailure(nil, 0)
			_, err = files.Open(dir+"/file", false)
			require.Equal(t, tt.survives, err == nil, "%v", err)
		})
	}
}

// An adapter for Pebble looks at the parents of its directory with Open, and accepts only ErrNotExist.
func TestOpenOfServerDirMatchesBothErrors(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{dir, filepath.Dir(dir)} {
		_, err := newFiles(dir).Open(name, false)
		require.ErrorIs(t, err, fs.ErrNotExist)
		require.ErrorIs(t, err, syscall.EISDIR)
	}
}
