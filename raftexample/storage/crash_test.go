package storage

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
)

// op is an operation on a store. If op.synced is set, this operation and all earlier ones must
// survive a later crash.
type op struct {
	name   string
	synced bool
	run    func(s *Store) error
}

func saveOp(rd raft.Ready) op {
	return op{fmt.Sprintf("save %d entries, %v", len(rd.Entries), rd.HardState), rd.MustSync, func(s *Store) error { return s.Save(rd) }}
}

func applyOp(first, last uint64) op {
	return op{fmt.Sprintf("apply %d to %d", first, last), false, func(s *Store) error { return apply(s, first, last, threeVoters) }}
}

func compactOp(index uint64) op {
	return op{fmt.Sprintf("compact to %d", index), false, func(s *Store) error { return s.Compact(index) }}
}

func installOp(index, term uint64, entries ...*raftpb.Entry) op {
	return op{fmt.Sprintf("install snapshot at %d", index), true, func(s *Store) error {
		value := strings.Repeat(fmt.Sprint(index), 1000)
		if err := stage(s, metadata(index, term), "a", value, "b", value, "key 1", "replaced"); err != nil {
			return err
		}
		return s.Save(snapshotAt(index, term, entries...))
	}}
}

// fullWorkload returns a workload with every kind of write. Large entries fill several log files.
func fullWorkload() []op {
	big := func(first, term uint64, size int) []*raftpb.Entry {
		e := entriesOf(first, term)
		e[0].Data = make([]byte, size)
		return e
	}
	run := func(first, term uint64, size int) []*raftpb.Entry {
		entries := entriesOf(first, term, term, term, term, term)
		for _, e := range entries {
			e.Data = make([]byte, size)
		}
		return entries
	}
	return []op{
		saveOp(ready(entriesOf(1, 1, 1, 1), 1, 0)),
		saveOp(ready(nil, 1, 2)),
		applyOp(1, 2),
		saveOp(ready(entriesOf(4, 1, 1), 1, 2)),
		applyOp(3, 3), // the saved commit index is still 2
		saveOp(ready(entriesOf(4, 2), 2, 3)),
		saveOp(ready(big(5, 2, 20<<10), 2, 4)),
		applyOp(4, 4),
		compactOp(2),
		saveOp(ready(big(6, 2, 70<<10), 2, 5)),
		saveOp(ready(nil, 2, 6)),
		applyOp(5, 6),
		compactOp(6),
		saveOp(ready(entriesOf(7, 2, 3, 3), 3, 6)),
		saveOp(ready(entriesOf(9, 4, 4), 4, 6)), // entries 7 and 8 stay
		saveOp(ready(nil, 4, 7)),
		applyOp(7, 7),
		compactOp(7),                          // entry 8 stays, although it was written together with entry 7
		saveOp(ready(entriesOf(8, 4), 4, 7)),  // replaces all entries that are left
		saveOp(ready(run(9, 4, 7<<10), 4, 7)), // entries 9 to 13
		saveOp(ready(entriesOf(12, 4), 4, 7)), // replaces entries 12 and 13
		installOp(20, 4),
		saveOp(ready(entriesOf(21, 4, 4), 4, 20)),
		saveOp(ready(nil, 4, 22)),
		applyOp(21, 22),
		installOp(30, 5, entriesOf(31, 5, 5)...),
		saveOp(ready(entriesOf(32, 6), 6, 31)),
		applyOp(31, 31),
		compactOp(31),
		saveOp(ready(big(33, 6, 40<<10), 6, 33)),
		applyOp(32, 33),
		saveOp(ready(entriesOf(34, 6), 6, 33)),
		compactOp(33),
		saveOp(ready(nil, 6, 34)),
	}
}

// contents describes the log, commit index and state machine of a store. They are separate fields,
// because a crash may set the state machine back further than the log.
type contents struct{ log, commit, state string }

func contentsOf(s *Store) (c contents, err error) {
	s.saving.Lock()
	w, err := s.stored()
	s.saving.Unlock()
	if err != nil {
		return c, err
	}
	term, err := s.Term(w.start)
	if err != nil {
		return c, err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "start %d/%d, last %d, term %d, vote %d\n", w.start, term, w.last, w.hard.GetTerm(), w.hard.GetVote())
	if w.last > w.start {
		entries, err := s.Entries(w.start+1, w.last+1, math.MaxUint64)
		if err != nil {
			return c, err
		}
		for _, e := range entries {
			fmt.Fprintf(&b, "%d/%d %d %.10q\n", e.GetIndex(), e.GetTerm(), len(e.GetData()), e.GetData())
		}
	}
	c.log = b.String()
	c.commit = fmt.Sprintf("commit %d\n", w.hard.GetCommit())

	_, cs, err := s.InitialState()
	if err != nil {
		return c, err
	}
	state, err := readState(s)
	if err != nil {
		return c, err
	}
	b.Reset()
	fmt.Fprintf(&b, "applied %d, conf %v\n", s.Applied(), cs.GetVoters())
	for _, key := range slices.Sorted(maps.Keys(state)) {
		fmt.Fprintf(&b, "%q = %d %.20q\n", key, len(state[key]), state[key])
	}
	c.state = b.String()
	return c, nil
}

func fingerprint(s *Store) (string, error) {
	c, err := contentsOf(s)
	return c.log + c.commit + c.state, err
}

// history runs ops without a crash. It returns the store's contents before the first operation and
// after each operation.
func history(t *testing.T, fs vfs.FS, ops []op) []contents {
	t.Helper()
	s := mustOpen(t, testOptions(fs))
	states := make([]contents, 0, len(ops)+1)
	for i := range len(ops) + 1 {
		if i > 0 {
			require.NoError(t, ops[i-1].run(s), ops[i-1].name)
		}
		states = append(states, must.Do(contentsOf(s)))
	}
	return states
}

type progress struct {
	durable atomic.Int64 // the number of operations that a crash must not lose
	started atomic.Int64 // the number of operations that have begun
}

// play performs operations until one fails.
func (p *progress) play(s *Store, ops []op) error {
	for i, o := range ops {
		p.started.Store(int64(i + 1))
		if err := o.run(s); err != nil {
			return fmt.Errorf("%s: %w", o.name, err)
		}
		if o.synced {
			p.durable.Store(int64(i + 1))
		}
	}
	return nil
}

// recoverFrom opens a disk after a crash, and checks its contents. The log must be as it was after
// the last durable operation, or after any later operation that had started. The state machine may
// also be as it was after an earlier operation.
func recoverFrom(fs vfs.FS, states []contents, durable, started int64) error {
	s, err := Open(testOptions(fs))
	if err != nil {
		return fmt.Errorf("after a crash in op %d: %w", started, err)
	}
	got, err := contentsOf(s)
	if err != nil {
		return fmt.Errorf("after a crash in op %d: %w", started, err)
	}
	if err := s.Close(); err != nil {
		return fmt.Errorf("after a crash in op %d: %w", started, err)
	}
	possible := states[durable : started+1]
	if !slices.ContainsFunc(possible, func(c contents) bool { return c.log == got.log && c.commit == got.commit }) ||
		!slices.ContainsFunc(states[:started+1], func(c contents) bool { return c.state == got.state }) {
		return fmt.Errorf("after a crash in op %d, with %d durable: the state is %v, not one of %v", started, durable, got, possible)
	}
	return nil
}

// crashFS is a disk in memory that can be cloned while it is in use. It keeps Link and CrashClone
// from running at the same time. In vfs.MemFS, the two can deadlock: Link acquires the same lock
// twice, and CrashClone may ask for that lock in between.
type crashFS struct {
	*vfs.MemFS
	linking sync.Mutex
}

func (c *crashFS) Link(oldname, newname string) error {
	c.linking.Lock()
	defer c.linking.Unlock()
	return c.MemFS.Link(oldname, newname)
}

func (c *crashFS) CrashClone(cfg vfs.CrashCloneCfg) *vfs.MemFS {
	c.linking.Lock()
	defer c.linking.Unlock()
	return c.MemFS.CrashClone(cfg)
}

// The test simulates a crash before each file operation that is not a read. Durable data must not
// be lost or damaged.
func TestCrashAtEachOperation(t *testing.T) {
	for _, c := range []struct {
		name string
		disk func(*testing.T) *vfs.MemFS
		ops  []op
	}{
		{"of a new member", func(*testing.T) *vfs.MemFS { return vfs.NewCrashableMem() }, fullWorkload()},
		{"of a member of version 1", version1, upgraded()},
		{"of a member of version 2", version2, upgraded()},
	} {
		states := history(t, c.disk(t), c.ops)
		for _, percent := range []int{0, 50, 100} {
			t.Run(fmt.Sprintf("%s, with %d%% of the rest", c.name, percent), func(t *testing.T) {
				t.Parallel()
				crashEverywhere(t, c.disk(t), c.ops, states, percent)
			})
		}
	}
}

// crashEverywhere performs ops, and simulates a crash before every file operation except reads. A
// crash keeps the given percentage of the unsynced data. The given states are the expected contents
// before the first operation and after each one.
func crashEverywhere(t *testing.T, disk *vfs.MemFS, ops []op, states []contents, percent int) {
	mem := &crashFS{MemFS: disk}
	var p progress
	var mu sync.Mutex
	var problems []error
	crashes := 0
	rng := rand.New(rand.NewPCG(1, uint64(percent)))
	crash := errorfs.InjectorFunc(func(at errorfs.Op) error {
		if at.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		// Load p.durable before the clone is made, and p.started after it. Then the clone has at
		// least the durable operations, and at most the started ones.
		durable := p.durable.Load()
		clone := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng})
		started := p.started.Load()
		crashes++
		if err := recoverFrom(clone, states, durable, started); err != nil {
			problems = append(problems, fmt.Errorf("before %v of %s: %w", at.Kind, at.Path, err))
		}
		return nil
	})
	o := testOptions(errorfs.Wrap(mem, crash))
	s := must.Do(Open(o))
	require.NoError(t, p.play(s, ops))
	require.NoError(t, s.Close())
	mu.Lock()
	defer mu.Unlock()
	require.NoError(t, errors.Join(problems...))
	require.Greater(t, crashes, 50)
	t.Logf("%d crashes", crashes)
}

// After a failed write to the disk, the store must report the failure, and must not lose durable
// data. The test makes either one write fail, or all writes from that one on.
func TestDiskFailureAtEachWrite(t *testing.T) {
	ops := fullWorkload()
	states := history(t, vfs.NewMem(), ops)
	for _, forever := range []bool{true, false} {
		t.Run(fmt.Sprintf("forever %v", forever), func(t *testing.T) {
			t.Parallel()
			failures := 0
			for n := int64(0); ; n += 1 + n/20 {
				reached, failed := failAt(t, ops, states, n, forever)
				if failed {
					failures++
				}
				if !reached {
					break
				}
			}
			require.Greater(t, failures, 20)
			t.Logf("%d failures", failures)
		})
	}
}

var errDisk = errors.New("the disk is broken")

// failAt performs ops on a disk where write number n fails. If forever is set, all later writes
// fail, too. failAt reports whether there were that many writes, and whether the store returned an
// error.
func failAt(t *testing.T, ops []op, states []contents, n int64, forever bool) (reached, failed bool) {
	t.Helper()
	mem := &crashFS{MemFS: vfs.NewCrashableMem()}
	var writes atomic.Int64
	var at atomic.Pointer[errorfs.Op]
	var parentSynced atomic.Bool
	inject := errorfs.InjectorFunc(func(o errorfs.Op) error {
		if o.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil
		}
		i := writes.Add(1) - 1
		if i == n || forever && i > n {
			spare := strings.HasSuffix(o.Path, ".new") || o.Path == "/data/member/"+logDir
			again := o.Path == "/data" && parentSynced.Load()
			if o.Kind != errorfs.OpRemove && o.Kind != errorfs.OpLink && !spare && !again {
				// The store must report this error. The condition above excludes harmless ones:
				//   - A failed removal only wastes space.
				//   - After a failed link, Pebble copies the file.
				//   - If the log cannot prepare its next file, it goes on with the current one.
				//   - The log tries to sync the parent of the store's directory, which the store has done.
				at.CompareAndSwap(nil, &o)
			}
			return errDisk
		}
		if o.Kind == errorfs.OpFileSync && o.Path == "/data" {
			parentSynced.Store(true)
		}
		return nil
	})
	var p progress
	err := within(t, func() error {
		s, err := Open(testOptions(errorfs.Wrap(mem, inject)))
		if err != nil {
			return err
		}
		if err := p.play(s, ops); err != nil {
			if !errors.Is(err, ErrFailed) || s.Err() == nil {
				return fmt.Errorf("not a failure of the store: %v", err)
			}
			<-s.Failed()
			if err := s.Save(ready(nil, 99, 0)); !errors.Is(err, ErrFailed) {
				return fmt.Errorf("Save after a failure: %v", err)
			}
			if err := s.Close(); !errors.Is(err, ErrFailed) {
				return fmt.Errorf("Close after a failure: %v", err)
			}
			return err
		}
		return s.Close()
	})
	if err != nil {
		require.ErrorContains(t, err, errDisk.Error(), "write %d", n)
	}
	require.False(t, at.Load() != nil && err == nil, "write %d failed unnoticed: %v", n, at.Load())
	durable, started := p.durable.Load(), p.started.Load()
	for _, percent := range []int{0, 100} {
		clone := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(2, uint64(n)))})
		require.NoError(t, recoverFrom(clone, states, durable, started), "write %d: %v", n, at.Load())
	}
	return writes.Load() > n, err != nil
}

// within calls fn, and fails the test if fn takes too long. Even a failed store must not hang.
func within(t *testing.T, fn func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- fn() }()
	select {
	case err := <-done:
		return err
	case <-time.After(5 * time.Minute):
		require.Fail(t, "the store hangs")
		return nil
	}
}
