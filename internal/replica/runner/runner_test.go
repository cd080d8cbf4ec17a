package runner

import (
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// sum is a state machine that counts its commands, in memory.
type sum struct{ n uint64 }

func (s *sum) Apply([]byte) uint64 { s.n++; return s.n }

func (s *sum) Snapshot() (func(io.Writer) error, error) {
	n := s.n
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, n) }, nil
}

func (s *sum) Restore(r io.Reader) error { return binary.Read(r, binary.LittleEndian, &s.n) }

// diskSum is a sum with its state on disk.
type diskSum struct {
	sum
	index uint64
}

func (s *diskSum) Applied() (uint64, error) { return s.index, nil }

func (s *diskSum) Commit(index uint64) error { s.index = index; return nil }

func (s *diskSum) Sync() error { return nil }

// typed turns a state machine whose commands are bytes into an AnyMachine.
func typed[M Machine[[]byte, uint64]](machine M) AnyMachine {
	return &Typed[M, []byte, uint64]{Machine: machine}
}

func testFiles(t *testing.T) *snapshot.Dir {
	files, err := snapshot.OpenDir(memfs.New(), "snapshots", 0)
	require.NoError(t, err)
	return files
}

// saveAt writes a snapshot whose state is a sum.
func saveAt(t *testing.T, files *snapshot.Dir, index uint64, stateless bool) *base.SnapshotInfo {
	write, _ := (&sum{}).Snapshot()
	info, err := files.Save(&base.SnapshotInfo{Index: index, Term: 1, Members: &membership.Membership{}, Stateless: stateless}, write)
	require.NoError(t, err)
	return info
}

func withMarks(r *Runner) *Runner {
	r.marks = datadir.NewIdentity(memfs.New(), ".", &datadir.IdentityRecord{}).Marks(0)
	return r
}

// perform lets a new runner perform a task. It returns the runner, and how often it has called the engine.
func perform(t *testing.T, machine AnyMachine, files *snapshot.Dir, task engine.Task) (r *Runner, events int) {
	r = withMarks(New(machine, files))
	r.event = func(func(*engine.Engine)) { events++ }
	r.report = func(engine.Applied) {}
	r.simulated = &SimulatedJobs{Spawn: func(f func()) { f() }, Clock: func() time.Duration { return 0 }}
	mustRun := r.Submit(task)
	require.True(t, mustRun)
	r.Run()
	return r, events
}

// The panic must not get out: that would end the other groups of the process, too.
func TestRestorePanicStopsMember(t *testing.T) {
	files := testFiles(t)
	r, events := perform(t, typed(&panickingSum{}), files, engine.Task{Restore: saveAt(t, files, 1000, false)})
	require.ErrorContains(t, private.Reveal(r.err), "unknown field")
	require.Error(t, r.readErr, "a read would see a half restored state")
	require.Equal(t, 1, events, "the engine learns of it")
}

type panickingSum struct{ sum }

func (*panickingSum) Restore(io.Reader) error { panic("unknown field") }

func TestMachineOnDiskCannotBecomeOneInMemory(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var b raftlog.Batch
	require.NoError(t, b.Save(log.Group(0), nil, []*raftpb.Entry{{Index: 1, Term: 1}}, nil))
	require.NoError(t, log.Write(&b))
	files := testFiles(t)
	kept := []*base.SnapshotInfo{saveAt(t, files, 1, true)}
	_, err = New(typed(&diskSum{index: 1}), files).begin(t.Context(), kept, log.Group(0))
	require.NoError(t, err)
	_, err = New(typed(&sum{}), files).begin(t.Context(), kept, log.Group(0))
	require.ErrorIs(t, err, base.ErrConfig)
}

// A machine that a crash has set back must get all entries after its state, even if there is a
// snapshot right after that state.
func TestMachineOnDiskSkipsSnapshotsAheadOfIt(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var b raftlog.Batch
	require.NoError(t, b.Save(log.Group(0), nil, []*raftpb.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}}, nil))
	require.NoError(t, log.Write(&b))
	files := testFiles(t)
	usable := []*base.SnapshotInfo{saveAt(t, files, 1, true), saveAt(t, files, 2, true)}
	kept, err := New(typed(&diskSum{index: 1}), files).begin(t.Context(), usable, log.Group(0))
	require.NoError(t, err)
	require.Equal(t, usable[:1], kept)
}

// A read after a failed Commit must fail, even if the engine does not know of the failure yet.
func TestReadAfterFailedCommit(t *testing.T) {
	for name, commit := range map[string]func() error{
		"error": func() error { return errors.New("the database is broken") },
		"panic": func() error { panic("the database is broken") },
	} {
		entries := []*raftpb.Entry{{Index: 1, Data: append(make([]byte, wire.TagSize), 'x')}, {Index: 2}}
		r, _ := perform(t, typed(&failingSum{commit: commit}), testFiles(t), engine.Task{Entries: entries})
		require.ErrorContains(t, private.Reveal(r.err), "the database is broken", name)
		c := &engine.Call{Kind: engine.CallRead, Done: make(chan struct{}, 1)}
		if mustRun := r.Submit(engine.Task{Reads: []*engine.Call{c}}); mustRun {
			r.Run()
		}
		<-c.Done
		require.Error(t, c.Err, "%s: the read would see a state without the last command", name)
	}
}

// A panic in the state machine's Sync has the same effect as an error: the snapshot fails, the log
// is not compacted, and the member goes on.
func TestSnapshotSyncPanicStopsNothing(t *testing.T) {
	files := testFiles(t)
	info := &base.SnapshotInfo{Index: 3, Members: &membership.Membership{}, Stateless: true}
	r, events := perform(t, typed(&unsyncedSum{}), files, engine.Task{Save: info})
	require.NoError(t, r.err)
	require.Equal(t, 2, events, "the engine learns of the failed Sync, and of the failed snapshot")
	saved, err := files.List("")
	require.NoError(t, err)
	require.Empty(t, saved)
}

type unsyncedSum struct{ diskSum }

func (*unsyncedSum) Sync() error { panic("the database is broken") }

type failingSum struct {
	diskSum
	commit func() error
}

func (s *failingSum) Commit(uint64) error { return s.commit() }

// The machine has lost its data, and the log no longer begins at index 1.
func TestMachineOnDiskBehindTheLogNeedsSnapshotWithState(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var save, compact raftlog.Batch
	require.NoError(t, save.Save(log.Group(0), nil, []*raftpb.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}}, nil))
	require.NoError(t, log.Write(&save))
	require.NoError(t, compact.Compact(log.Group(0), 1))
	require.NoError(t, log.Write(&compact))
	files, machine := testFiles(t), &diskSum{}
	whole, stateless := saveAt(t, files, 1, false), saveAt(t, files, 2, true)
	_, err = New(typed(machine), files).begin(t.Context(), []*base.SnapshotInfo{stateless}, log.Group(0))
	require.ErrorContains(t, err, "the log begins at 2")
	kept, err := New(typed(machine), files).begin(t.Context(), []*base.SnapshotInfo{whole, stateless}, log.Group(0))
	require.NoError(t, err)
	require.Equal(t, []*base.SnapshotInfo{whole}, kept)
	require.EqualValues(t, 1, machine.index)
}
