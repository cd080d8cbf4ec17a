package pages

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog/memfs"
)

// written returns a file of three blocks that has no checkpoint yet.
func written(t *testing.T, files *memfs.FS) (*Store, *File) {
	s, f, _ := open(t, files)
	draft := f.Current.Draft(1)
	defer draft.Release()
	_, err := draft.WriteAt(bytes.Repeat([]byte{1}, 3*BlockSize), 0)
	require.NoError(t, err)
	apply(t, f, partsOf(t, f.Current, draft)...)
	return s, f
}

func TestSyncs(t *testing.T) {
	syncs.Check(t, map[string]syncs.Case{
		"Open keeps the checkpoint of a killed process": {
			Prepare: func(_ *testing.T, files *memfs.FS) func() error {
				return func() error {
					_, _, _, err := Open(Disk{FS: files, Dir: "/db"})
					return err
				}
			},
			Steps: "sync directory /, sync directory /db",
		},
		"a checkpoint follows its blocks": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				s, f := written(t, files)
				return func() error { return s.Save(f, nil) }
			},
			Steps: "write /db/blocks-1, sync /db/blocks-1, sync directory /db, " +
				"write /db/checkpoint.new, sync /db/checkpoint.new, rename /db/checkpoint.new, " +
				"write /db/reserve, sync /db/reserve?, sync directory /db",
		},
		"a discarded checkpoint stays away": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				s, f := written(t, files)
				require.NoError(t, s.Save(f, nil))
				return s.Discard
			},
			Steps: "remove /db/checkpoint, sync directory /db",
		},
	})
}
