package runner

import (
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// hookedSum calls a function before each command.
type hookedSum struct {
	sum
	apply func()
}

func (s *hookedSum) Apply(c []byte) uint64 { s.apply(); return s.sum.Apply(c) }

// watchedRunner records what a runner tells its engine.
type watchedRunner struct {
	*Runner
	events  int
	reports []engine.Applied
}

func connected(machine AnyMachine, files *snapshot.Dir) *watchedRunner {
	r := &watchedRunner{Runner: withMarks(New(machine, files))}
	r.event = func(func(*engine.Engine)) { r.events++ }
	r.report = func(a engine.Applied) { r.reports = append(r.reports, a) }
	return r
}

func (r *watchedRunner) perform(t engine.Task) {
	if mustRun := r.Submit(t); mustRun {
		r.Run()
	}
}

// commands returns a task with the entries from first to last. A call waits for each.
func commands(first, last uint64) (t engine.Task) {
	for index := first; index <= last; index++ {
		t.Entries = append(t.Entries, &raftpb.Entry{Index: index, Data: make([]byte, wire.TagSize)})
		t.Calls = append(t.Calls, &engine.Call{Done: make(chan struct{}, 1)})
	}
	return t
}

// The commands before the interruption have their results. The others fail, and none counts as applied.
func TestCallsOfInterruptedTask(t *testing.T) {
	for name, tt := range map[string]struct {
		second   func(*Runner) // runs in Apply of the second command
		answered int
	}{
		"the member ends": {func(r *Runner) { r.Stop(base.ErrClosed) }, 2},
		"Apply panics":    {func(*Runner) { panic("broken") }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			machine := &hookedSum{}
			r := connected(typed(machine), nil)
			machine.apply = func() {
				if machine.n == 1 {
					tt.second(r.Runner)
				}
			}
			var calls []*engine.Call
			for _, task := range []engine.Task{commands(1, 3), commands(4, 5)} {
				calls = append(calls, task.Calls...)
				r.perform(task)
			}
			for i, c := range calls {
				require.Len(t, c.Done, 1, "call %d", i)
				assert.Equal(t, i < tt.answered, c.Err == nil, "call %d: %v", i, c.Err)
			}
			assert.EqualValues(t, tt.answered, machine.n)
			assert.Empty(t, r.reports)
			assert.Equal(t, 1, r.events)
		})
	}
}

// hookedDiskSum is like hookedSum, but has its state on disk.
type hookedDiskSum struct {
	diskSum
	apply func()
}

func (s *hookedDiskSum) Apply(c []byte) uint64 { s.apply(); return s.sum.Apply(c) }

// The calls of one task are answered together. Merged tasks share their answers only if they share a Commit.
func TestAnswersOfMergedTasks(t *testing.T) {
	for name, tt := range map[string]struct {
		machine func(apply func()) AnyMachine
		want    []int // the answered calls before each Apply
	}{
		"in memory": {func(apply func()) AnyMachine { return typed(&hookedSum{apply: apply}) }, []int{0, 0, 2, 3, 3}},
		"on disk":   {func(apply func()) AnyMachine { return typed(&hookedDiskSum{apply: apply}) }, []int{0, 0, 0, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			var r *watchedRunner
			var calls []*engine.Call
			var got []int
			answered := func() (n int) {
				for _, c := range calls {
					n += len(c.Done)
				}
				assert.GreaterOrEqual(t, r.index.Load(), uint64(n), "the index covers each answered call")
				return n
			}
			r = connected(tt.machine(func() { got = append(got, answered()) }), nil)
			r.delayedByReads = true
			for _, task := range []engine.Task{commands(1, 2), commands(3, 3), {}, commands(4, 5)} {
				calls = append(calls, task.Calls...)
				r.Submit(task)
			}
			r.Run()
			assert.Equal(t, tt.want, got)
			assert.Equal(t, len(calls), answered())
			assert.Len(t, r.reports, 1, "the tasks were merged")
		})
	}
}

func TestCommandFailsIfCommitFails(t *testing.T) {
	broken := errors.New("the database is broken")
	task := commands(1, 1)
	c := task.Calls[0]
	connected(typed(&failingSum{commit: func() error { return broken }}), nil).perform(task)
	require.ErrorIs(t, c.Err, broken)
}

func TestCommandsOnDiskAreNotAppliedAgain(t *testing.T) {
	for _, tt := range []struct{ last, applied, index uint64 }{{4, 0, 5}, {5, 0, 5}, {6, 1, 6}} {
		machine := &diskSum{index: 5}
		r := connected(typed(machine), nil)
		r.diskIndex = 5
		r.perform(commands(1, tt.last))
		assert.Equal(t, diskSum{sum{tt.applied}, tt.index}, *machine, "up to entry %d", tt.last)
	}
}

func TestCommandsAreReportedUrgently(t *testing.T) {
	files := testFiles(t)
	r := connected(typed(&sum{}), files)
	half := make([]byte, reportEvery/2)
	for i, tt := range []struct {
		kind   raftpb.EntryType
		data   []byte
		urgent bool
	}{
		{raftpb.EntryNormal, half, false},
		{raftpb.EntryNormal, half, true},
		{raftpb.EntryNormal, half, false},
		{raftpb.EntryConfChangeV2, nil, true},
	} {
		index := uint64(2*i + 2)
		r.perform(engine.Task{Entries: []*raftpb.Entry{{Index: index - 1, Type: tt.kind, Data: tt.data}, {Index: index}}})
		assert.Equal(t, engine.Applied{Index: index, Urgent: tt.urgent}, r.reports[i])
	}
	r.perform(engine.Task{Restore: saveAt(t, files, 100, false)})
	assert.Equal(t, []engine.Applied{{Index: 100, Urgent: true}}, r.reports[4:])
}

func TestReadWaitsForEarlierTasks(t *testing.T) {
	r := connected(typed(&sum{}), nil)
	read := &engine.Call{Kind: engine.CallRead, Done: make(chan struct{}, 1)}
	require.True(t, r.Submit(commands(1, 1)))
	require.False(t, r.Submit(engine.Task{Reads: []*engine.Call{read}}))
	r.ReleaseMemory()
	require.Empty(t, read.Done)
	r.Run()
	require.Len(t, read.Done, 1)
}

func TestMachineDoesNotChangeDuringRead(t *testing.T) {
	files := testFiles(t)
	for name, task := range map[string]engine.Task{"Apply": commands(8, 8), "Restore": {Restore: saveAt(t, files, 9, false)}} {
		synctest.Test(t, func(t *testing.T) {
			machine := &sum{n: 7}
			r := connected(typed(machine), files)
			require.True(t, r.RLockBefore(t.Context(), nil))
			require.NoError(t, r.SeeLocked(t.Context(), ForOperator, func() {
				go r.perform(task)
				synctest.Wait()
				assert.EqualValues(t, 7, machine.n, name)
			}))
			synctest.Wait()
			assert.NotEqualValues(t, 7, machine.n, name)
		})
	}
}

// snapshottingSum has its Snapshot method in a field.
type snapshottingSum struct {
	sum
	snapshot func() (func(io.Writer) error, error)
}

func (s *snapshottingSum) Snapshot() (func(io.Writer) error, error) { return s.snapshot() }

// The engine must learn of the failure, or it would never begin another snapshot.
func TestSnapshotFailureStopsNothing(t *testing.T) {
	for name, snapshot := range map[string]func() (func(io.Writer) error, error){
		"error":        func() (func(io.Writer) error, error) { return func(io.Writer) error { return nil }, io.EOF },
		"panic":        func() (func(io.Writer) error, error) { panic("broken") },
		"no function":  func() (func(io.Writer) error, error) { return nil, nil },
		"failed write": func() (func(io.Writer) error, error) { return func(io.Writer) error { return io.EOF }, nil },
	} {
		files := testFiles(t)
		r := connected(typed(&snapshottingSum{snapshot: snapshot}), files)
		r.perform(engine.Task{Save: &base.SnapshotInfo{Index: 3, Members: &membership.Membership{}}})
		r.Wait()
		assert.NoError(t, r.err, name)
		assert.Equal(t, 1, r.events, name)
		saved, err := files.List("")
		require.NoError(t, err)
		assert.Empty(t, saved, name)
	}
}

// Whichever Commit fails, the state on disk does not belong to the snapshot's index.
func TestRestoreFailsIfCommitFails(t *testing.T) {
	broken := errors.New("the database is broken")
	for failing := range 2 {
		files, commits := testFiles(t), 0
		r := connected(typed(&failingSum{commit: func() error {
			if commits++; commits == failing+1 {
				return broken
			}
			return nil
		}}), files)
		r.perform(engine.Task{Restore: saveAt(t, files, 9, false)})
		assert.ErrorIs(t, r.readErr, broken)
		assert.Empty(t, r.reports)
	}
}

// notingSum notes its commits.
type notingSum struct {
	diskSum
	commits []uint64
}

func (s *notingSum) Commit(index uint64) error { s.commits = append(s.commits, index); return nil }

func TestWaitingTasksShareACommit(t *testing.T) {
	machine := &notingSum{}
	r := connected(typed(machine), testFiles(t))
	foreign, digested := commands(3, 4), commands(6, 6)
	foreign.Calls, digested.Digest = nil, &engine.Digest{Index: 6}
	read := &engine.Call{Kind: engine.CallRead, Done: make(chan struct{}, 1)}
	calls := []*engine.Call{read}
	for _, task := range []engine.Task{commands(1, 2), foreign, {Reads: calls}, commands(5, 5), digested, commands(7, 7), commands(8, 9)} {
		for i, c := range task.Calls {
			index := task.Entries[i].Index
			c.Result = new(uint64)
			defer func() { assert.Equal(t, &index, c.Result) }()
		}
		calls = append(slices.Clip(calls), task.Calls...)
		r.Submit(task)
	}
	r.Run()
	r.Wait()
	assert.Equal(t, []uint64{6, 9}, machine.commits, "a digest needs the state at its index")
	for _, c := range calls {
		require.Len(t, c.Done, 1)
		require.NoError(t, c.Err)
	}
}

// keepingSum keeps its last command.
type keepingSum struct {
	sum
	kept []byte
}

func (s *keepingSum) Apply(c []byte) uint64 { s.kept = c; return 0 }

// The small entries of a message share one array, as all of a read of the log do.
func TestCommandHasItsOwnMemory(t *testing.T) {
	for size, copied := range map[int]bool{1: true, 200: true, 300: false} {
		data := make([]byte, wire.TagSize+size)
		encoded, err := raftpb.AppendMessage(nil, &raftpb.Message{Entries: []*raftpb.Entry{{Index: 1, Data: data}, {Index: 2, Data: data}}})
		require.NoError(t, err)
		m, machine := &raftpb.Message{}, &keepingSum{}
		require.NoError(t, raftpb.UnmarshalMessage(encoded, m))
		connected(typed(machine), nil).perform(engine.Task{Entries: m.Entries[:1]})
		require.Len(t, machine.kept, size)
		assert.Equal(t, size, cap(machine.kept), "an append must not write into the entry's array")
		assert.Equal(t, copied, &m.Entries[0].Data[wire.TagSize] != &machine.kept[0], "%d bytes", size)
		assert.Less(t, cap(m.Entries[0].Data), 2*len(data))
	}
}

// The file would have right checksums, but only a part of the state.
func TestSnapshotThatIgnoresItsInterruptionGetsNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, proceed := testFiles(t), make(chan struct{})
		r := connected(typed(&snapshottingSum{snapshot: func() (func(io.Writer) error, error) {
			return func(w io.Writer) error { <-proceed; _, _ = w.Write([]byte("state")); return nil }, nil
		}}), files)
		r.perform(engine.Task{Save: &base.SnapshotInfo{Index: 3, Members: &membership.Membership{}}})
		require.True(t, r.Submit(engine.Task{Restore: saveAt(t, files, 9, false)}))
		close(proceed)
		r.Run()
		r.Wait()
		saved, err := files.List("")
		require.NoError(t, err)
		assert.Equal(t, []string{files.Name(9, 1)}, saved)
	})
}
