package snapshot

import (
	"log/slog"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog/memfs"
)

func TestSyncs(t *testing.T) {
	const (
		made     = "sync directory a, sync directory ., "
		saved    = "write a/s/*.snap.tmp, sync a/s/*.snap.tmp, "
		received = "write a/s/*.snap.part, sync a/s/*.snap.part, "
	)
	info := &base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}
	large := make([]byte, steadyPiece+2*copyPiece)
	source := testDir(t)
	_, err := source.Save(info, writeBody(large))
	require.NoError(t, err)
	fetch := func(t *testing.T, files *memfs.FS) func() error {
		dial, _ := serveSnapshots(t, source, math.MaxInt)
		return func() error {
			_, err := DirAt(files, "a/s", source.group).Fetch(t.Context(), info, 1, dial, slog.New(slog.DiscardHandler))
			return err
		}
	}
	syncs.Check(t, map[string]syncs.Case{
		"the snapshot of a killed process": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				saveAt(t, DirAt(files, "a/s", 7), 9)
				return func() error {
					_, err := OpenDir(files, "a/s", 7)
					return err
				}
			},
			Steps: "sync directory a/s",
		},
		"a snapshot is saved in pieces": {
			Prepare: func(_ *testing.T, files *memfs.FS) func() error {
				return func() error {
					_, err := DirAt(files, "a/s", 7).Save(info, writeBody(large))
					return err
				}
			},
			Steps: made + saved + saved + "rename a/s/*.snap.tmp, sync directory a/s",
		},
		"a snapshot is received in pieces": {
			Prepare: fetch,
			Steps:   made + received + received + "rename a/s/*.snap.part, sync directory a/s",
		},
		"an earlier transfer is written again in pieces": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				failOnce(files, memfs.Rename, PartialSuffix)
				require.Error(t, fetch(t, files)())
				return fetch(t, files)
			},
			Steps: made + received + received + "rename a/s/*.snap.part, sync directory a/s",
		},
		"a snapshot is marked as good": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				d := DirAt(files, "a/s", 7)
				_, err := d.Save(info, writeBody([]byte("state")))
				require.NoError(t, err)
				return func() error { return d.MarkGood(info) }
			},
			Steps: "sync directory a/s",
		},
		"a spool is written in pieces": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				s, err := DirAt(files, "a/s", 7).NewSpool()
				require.NoError(t, err)
				return func() error { return writeBody(large)(s) }
			},
			Steps: "write a/s/restore-*.tmp, sync a/s/restore-*.tmp",
		},
	})
}
