package runner

import (
	"errors"
	"io"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// syncedSum is a resumer whose Sync shows as that of the directory "machine".
type syncedSum struct {
	diskSum
	files *memfs.FS
}

func (s *syncedSum) Sync() error { return s.files.SyncDir("machine") }

func (s *syncedSum) ResumeDamaged() (uint64, error) { return s.index, nil }

// syncedHost has one group, whose log and machine are at index 1. Its log is on another disk.
type syncedHost struct {
	*Runner
	t    *testing.T
	fs   *memfs.FS
	log  *raftlog.Log
	info *base.SnapshotInfo
}

func newSyncedHost(t *testing.T, files *memfs.FS) *syncedHost {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var b raftlog.Batch
	meta := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	require.NoError(t, b.Save(log.Group(0), &raftpb.Snapshot{Metadata: meta, Data: []byte("{}")}, nil, nil))
	require.NoError(t, log.Write(&b))
	machine := &Typed[*syncedSum, []byte, uint64]{
		Machine: &syncedSum{diskSum: diskSum{index: 1}, files: files},
		extras:  &Extras{Pin: func() (io.ReaderAt, int64, func()) { return nil, 0, nil }},
	}
	r := New(machine, snapshot.DirAt(files, "s", 0))
	r.event = func(func(*engine.Engine)) {}
	r.report = func(engine.Applied) {}
	r.simulated = &SimulatedJobs{Spawn: func(f func()) { f() }, Clock: func() time.Duration { return 0 }}
	me := datadir.NewIdentity(files, ".", &datadir.IdentityRecord{ID: 1, DirID: "one", LogID: log.ID()})
	require.NoError(t, me.Rewrite())
	r.marks = me.Marks(0)
	return &syncedHost{Runner: r, t: t, fs: files, log: log, info: saveAt(t, r.files, 1, false)}
}

// failedUnless stands for the error of an operation that shows its failure only by its effect.
func failedUnless(succeeded bool) error {
	if succeeded {
		return nil
	}
	return syscall.EIO
}

func (h *syncedHost) hasSnapshot(index uint64) bool {
	_, err := disk.ReadFile(h.fs, h.files.Name(index, 1))
	return err == nil
}

func TestSyncs(t *testing.T) {
	const saved = "write s/*.snap.tmp, sync s/*.snap.tmp, rename s/*.snap.tmp, sync directory s"
	const synced = "write replica.unsynced-pending-0, sync directory machine, remove replica.unsynced-pending-0, sync directory .?, "
	cause := errors.New("a bad block")
	cases := map[string]syncs.Case{}
	for name, tt := range map[string]struct {
		has   string // a file
		do    func(*syncedHost) error
		steps string
	}{
		"a repair drops older snapshots before the mark of damage": {
			has: "replica.damaged-0",
			do: func(h *syncedHost) error {
				return h.beginRepair(h.newCorruption(cause), &base.SnapshotInfo{Index: 2, Term: 1})
			},
			steps: "remove s/*.snap, sync directory s?, rename replica.damaged-0, write replica.mending-0, sync replica.mending-0?, sync directory .",
		},
		"a repair ends after the machine is durable": {
			has:   "replica.mending-0",
			do:    (*syncedHost).endRepair,
			steps: "sync directory machine, remove replica.mending-0, sync directory ., sync directory .",
		},
		"a machine resumes after it is durable": {
			has: "replica.damaged-0",
			do: func(h *syncedHost) error {
				h.ReportDamage(cause)
				h.resume(h.corruption.Load(), &engine.Resumption{Log: h.log.Group(0), Last: 1})
				return failedUnless(h.Corruption() == nil)
			},
			steps: synced + "rename replica.damaged-0, write replica.flawed-0, sync replica.flawed-0?, sync directory .",
		},
		"a stateless snapshot follows the machine": {
			do: func(h *syncedHost) error {
				_, err := h.saveStateless(*h.info)
				return err
			},
			steps: synced + saved,
		},
		"a snapshot sheds its state after the machine has it": {
			do: func(h *syncedHost) error {
				_, err := h.shed(h.info)
				return err
			},
			steps: synced + saved,
		},
		"the substitute for a lost snapshot follows the machine": {
			do: func(h *syncedHost) error {
				require.NoError(h.t, h.fs.Remove(h.files.Name(1, 1)))
				_, err := h.beginDespite(h.t.Context(), cause, nil, &engine.GroupConfig{Log: h.log.Group(0), Logger: slog.New(slog.DiscardHandler)})
				require.NoError(h.t, err)
				return failedUnless(h.hasSnapshot(1))
			},
			steps: "remove s/*.snap, " + synced + saved + "?",
		},
	} {
		cases[name] = syncs.Case{Steps: tt.steps, Prepare: func(t *testing.T, files *memfs.FS) func() error {
			h := newSyncedHost(t, files)
			if tt.has != "" {
				require.NoError(t, datadir.WriteFile(files, tt.has, func(io.Writer) error { return nil }))
			}
			return func() error { return tt.do(h) }
		}}
	}
	syncs.Check(t, cases)
}
