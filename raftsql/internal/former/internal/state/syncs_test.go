package state

import (
	"bytes"
	"cmp"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// mirror is a real directory. It repeats its syncs and renames in a memfs, which lets them fail. Those of SQLite do not pass it.
type mirror struct {
	raftlog.FS
	root  string
	files *memfs.FS
}

func mirrored(t *testing.T, files *memfs.FS) Disk {
	root := t.TempDir()
	return Disk{Dir: filepath.Join(root, "db"), FS: mirror{FS: raftlog.OS(), root: root, files: files}, Volatile: true}
}

func (m mirror) short(name string) string {
	return filepath.Clean("." + strings.TrimPrefix(name, m.root))
}

func (m mirror) SyncDir(dir string) error { return m.files.SyncDir(m.short(dir)) }

func (m mirror) Rename(from, to string) error {
	return errors.Join(m.files.Rename(m.short(from), m.short(to)), m.FS.Rename(from, to))
}

func (m mirror) Open(name string, create bool) (raftlog.File, error) {
	f, err := m.FS.Open(name, create)
	image, imageErr := m.files.Open(m.short(name), true)
	return mirroredFile{File: f, image: image}, cmp.Or(err, imageErr)
}

type mirroredFile struct {
	raftlog.File
	image raftlog.File
}

func (f mirroredFile) Sync() error { return f.image.Sync() }

func TestSyncs(t *testing.T) {
	syncs.Check(t, map[string]syncs.Case{
		"a start": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				m := New(careless, mirrored(t, files))
				return func() error {
					_, err := m.Applied()
					return errors.Join(err, m.Close())
				}
			},
			Steps: "sync directory ., sync directory db, sync directory db",
		},
		"Sync": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				m, _ := start(t, mirrored(t, files))
				return m.Sync
			},
			Steps: "sync db/state-1.db-wal",
		},
		"Commit repeats the error of Sync": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				m, _ := start(t, mirrored(t, files))
				return func() error {
					_ = m.Sync()
					return m.Commit(1)
				}
			},
			Steps: "sync db/state-1.db-wal",
		},
		"Restore": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				m, _ := start(t, mirrored(t, files))
				var snapshot bytes.Buffer
				write, err := m.Snapshot()
				require.NoError(t, err)
				require.NoError(t, write(&snapshot))
				return func() error { return m.Restore(&snapshot) }
			},
			Steps: "sync db/copy-*, rename db/copy-*, sync directory db, sync directory db",
		},
		"a large copy is synced in pieces": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				f, err := files.Open("copy", true)
				require.NoError(t, err)
				return func() error {
					_, err := (&steady{file: f, size: steadyBytes - 1}).Write([]byte{1})
					return err
				}
			},
			Steps: "write copy, sync copy",
		},
	})
}
