package datadir

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// syncedDir is a directory whose log is on another disk.
type syncedDir struct {
	t   *testing.T
	fs  *memfs.FS
	log *raftlog.Log
	me  *Identity
}

func writeOne(w io.Writer) error {
	_, err := io.WriteString(w, "1")
	return err
}

func TestSyncsOfDirectory(t *testing.T) {
	cause := errors.New("a bad block")
	cases := map[string]syncs.Case{}
	for name, tt := range map[string]struct {
		has   string // a file
		do    func(*syncedDir) error
		steps string
	}{
		"a changed identity": {
			do:    func(h *syncedDir) error { return h.me.Note(map[uint64]string{2: "two"}) },
			steps: "write identity.json.tmp, sync identity.json.tmp, rename identity.json.tmp, write identity.json.tmp, sync directory .",
		},
		"the identity of a killed process": {
			do: func(h *syncedDir) error {
				_, err := OpenIdentity(h.fs, ".", IdentityRecord{ID: 1}, h.log)
				return err
			},
			steps: "sync directory .",
		},
		"the extents of other hosts": {
			do: func(h *syncedDir) error {
				w := auditorIn(h.t, h.fs, "one", "two")
				w.Note(2, heardOfTwo)
				return w.Save()
			},
			steps: "write replica.witness, sync replica.witness, sync directory .",
		},
		"a mark counts even without its text": {
			do:    func(h *syncedDir) error { return h.me.Marks(0).Write(MarkCorrupt, cause) },
			steps: "write replica.damaged-0, sync replica.damaged-0?, sync directory .",
		},
		"a cleared mark": {
			has:   "replica.flawed-0",
			do:    func(h *syncedDir) error { return h.me.Marks(0).Clear(MarkFlawed) },
			steps: "remove replica.flawed-0, sync directory .",
		},
		"the record of a recovery": {
			do:    func(h *syncedDir) error { return WriteFile(h.fs, "s/dropped", writeOne) },
			steps: "write s/dropped.tmp, sync s/dropped.tmp, rename s/dropped.tmp, sync directory s",
		},
		"the end of a recovery": {
			has:   "s/dropped",
			do:    func(h *syncedDir) error { return ForgetDropped(snapshot.DirAt(h.fs, "s", 0)) },
			steps: "remove s/dropped, sync directory s",
		},
		"a group returns without its former snapshots": {
			has: "snapshots/7/old",
			do: func(h *syncedDir) error {
				removed := &removedGroups{all: ranges{{7, 7}}, traces: map[uint64]belonging.Trace{7: {Removals: 1}}}
				_, err := (&Placement{log: h.log, fs: h.fs, dir: ".", removed: removed}).Admit(7, true)
				return err
			},
			steps: "remove snapshots/7/old, sync directory snapshots",
		},
	} {
		cases[name] = syncs.Case{Steps: tt.steps, Prepare: func(t *testing.T, files *memfs.FS) func() error {
			log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
			require.NoError(t, err)
			me := NewIdentity(files, ".", &IdentityRecord{ID: 1, DirID: "one", LogID: log.ID()})
			require.NoError(t, errors.Join(me.Rewrite(), files.MkdirAll("s"), files.SyncDir(".")))
			if tt.has != "" {
				require.NoError(t, WriteFile(files, tt.has, writeOne))
			}
			return func() error { return tt.do(&syncedDir{t: t, fs: files, log: log, me: me}) }
		}}
	}
	syncs.Check(t, cases)
}
