package storagetest

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raft/raft/rafttest/internal/rule"
)

// subject is the implementation under test.
type subject struct {
	open func(testing.TB) Store
	// crashes are the kinds that it supports, the harshest last.
	crashes       []crashKind
	interruptible bool
	// keepsData is set if Snapshot returns the Data that Save got.
	keepsData bool
	// createdData has the Data that CreateSnapshot has produced in the current scenario, by index.
	createdData map[uint64][]byte
	// dirs are the paths that are known to be directories.
	dirs map[string]bool
}

func newSubject(t testing.TB, open func(testing.TB) Store) *subject {
	sub := &subject{open: open, createdData: map[uint64][]byte{}, dirs: map[string]bool{}}
	s := open(t)
	for _, kind := range []crashKind{kill, powerFailure} {
		if _, crash := kind.method(s); crash != nil {
			sub.crashes = append(sub.crashes, kind)
		}
	}
	_, sub.interruptible = s.(Interrupter)
	closeStore(t, s)
	sub.keepsData = len(sub.crashes) > 0 && sub.returnsData(t, smallData)
	return sub
}

func (sub *subject) harshest() crashKind { return sub.crashes[len(sub.crashes)-1] }

// try runs f with a new store.
func (sub *subject) try(t testing.TB, f func(*trial)) {
	tr := &trial{subject: sub, t: t, store: sub.open(t), lost: rule.KeepAcknowledged}
	defer func() { closeStore(t, tr.store) }()
	f(tr)
}

// The sizes of snapshot data, in bytes.
const (
	smallData = 100
	largeData = 1<<20 + 1
)

func snapshotData(index uint64, size int) []byte {
	part := fmt.Appendf(nil, "state at %d\n\x00\xff", index)
	return bytes.Repeat(part, size/len(part)+1)[:size]
}

// returnsData reports whether Snapshot returns the Data that Save got. A correct store may instead
// keep them elsewhere, or refuse data that its state machine cannot parse.
func (sub *subject) returnsData(t testing.TB, size int) bool {
	s := sub.open(t)
	snap := snapshot(5, 1)
	snap.Data = snapshotData(5, size)
	var refused error
	panicked := catch(func() error {
		refused = s.Save(snap, nil, hardState(1, 5))
		return nil
	})
	if panicked != nil {
		return false // the store may still hold its mutex, so Close could hang
	}
	if refused != nil {
		if c, ok := s.(io.Closer); ok {
			_ = c.Close() // it may repeat the error
		}
		return false
	}
	defer closeStore(t, s)
	got, err := s.Snapshot()
	return err == nil && bytes.Equal(got.GetData(), snapshotData(5, size))
}

// A crashTest needs a store that supports its kind of crash. A Reopener supports kill.
type crashTest struct {
	name string
	kind crashKind
	run  func(*subject, testing.TB, crashKind)
}

// The simpler tests come first, because they name the cause more exactly.
var crashTests = []crashTest{
	{"a crash after each kind of call", kill, (*subject).testAfterCalls},
	{"a power failure after each kind of call", powerFailure, (*subject).testAfterCalls},
	{"a snapshot keeps its data", kill, (*subject).testSnapshotData},
	{"a crash after an overwrite at each index", kill, (*subject).testOverwriteAtEachIndex},
	{"a long log", kill, (*subject).testLongLog},
	{"a crash at each step of a call", kill, (*subject).testInsideCalls},
	{"a power failure at each step of a call", powerFailure, (*subject).testInsideCalls},
	{"an overwrite of a long suffix", kill, (*subject).testLongOverwrite},
	{"random calls and crashes", kill, (*subject).testRandom},
}

func testCrashes(t *testing.T, open func(*testing.T) Store) {
	sub := newSubject(t, func(t testing.TB) Store { return open(t.(*testing.T)) })
	for _, c := range crashTests {
		failed := t.Failed()
		t.Run(c.name, func(t *testing.T) {
			if failed {
				t.Skip(earlierFailure)
			}
			sub.run(t, c)
		})
	}
}

func (sub *subject) run(t testing.TB, c crashTest) {
	clear(sub.createdData)
	switch {
	case slices.Contains(sub.crashes, c.kind):
		c.run(sub, t, c.kind)
	case c.kind == powerFailure:
		t.Skip(noPowerLoser)
	default:
		t.Skip(noReopener)
	}
}

// scenarios returns the first calls of an empty store, and each action after each of some histories.
func scenarios() []action {
	histories := [][]action{
		{committedEntries, entriesAlone, entriesAlone},
		{committedEntries, committedEntries, entriesAlone, entriesAlone, compactPrefix},
		{committedEntries, snapshotAndEntries},
	}
	all := []action{committedEntries, termAndVote, snapshotBeyondLog}
	for _, history := range histories {
		for _, last := range actions {
			all = append(all, func(tr *trial) call {
				for _, a := range history {
					tr.do(a(tr))
				}
				return last(tr)
			})
		}
	}
	return all
}

func (sub *subject) testAfterCalls(t testing.TB, kind crashKind) {
	for _, scenario := range scenarios() {
		sub.try(t, func(tr *trial) {
			tr.do(scenario(tr))
			tr.crash(kind)
			if _, again := kind.method(tr.store); again != nil {
				tr.do(entryOfNewTerm(tr))
				tr.crash(kind)
			}
		})
	}
}

func (sub *subject) testSnapshotData(t testing.TB, _ crashKind) {
	for _, size := range []int{smallData, largeData} {
		if !sub.returnsData(t, size) {
			t.Skipf("not checked: Save refuses a snapshot with %d arbitrary bytes of Data, or Snapshot does not return the Data. "+
				"That is correct only if your application keeps the Data elsewhere, or parses it", size)
		}
		sub.try(t, func(tr *trial) {
			w := receivedSnapshot(tr, 5)
			w.snap.Data = snapshotData(5, size)
			tr.do(w)
			tr.crash(sub.harshest())
			tr.do(snapshotBeyondLog(tr))
			tr.crash(sub.harshest())
		})
	}
}

// testLongLog writes about 4 MiB, in entries of growing size, so that a store may begin new segments.
func (sub *subject) testLongLog(t testing.TB, _ crashKind) {
	sub.try(t, func(tr *trial) {
		tr.do(committedEntries(tr))
		for size := 64; size <= 1<<20; size *= 2 {
			w := entriesAlone(tr).(write)
			for _, e := range w.entries {
				e.Data = bytes.Repeat([]byte{byte(e.Index)}, size)
			}
			tr.do(w)
			tr.crash(sub.harshest())
		}
		for _, a := range []action{compactPrefix, replacingEntries, compactAll, entriesAlone} {
			tr.do(a(tr))
			tr.crash(sub.harshest())
		}
	})
}

const (
	// maxSteps limits the steps of one call that are tried.
	maxSteps = 1000
	// cleanupSteps are tried beyond the first success, because a call may ignore errors while it cleans up.
	cleanupSteps = 3
)

func (sub *subject) testInsideCalls(t testing.TB, kind crashKind) {
	if !sub.interruptible {
		t.Skip(noInterrupter)
	}
	longest := 0
	for _, scenario := range scenarios() {
		clear(sub.createdData)
		sub.try(t, func(tr *trial) { tr.do(scenario(tr)) }) // fills createdData
		steps := 0
		for steps < maxSteps && sub.testStep(t, scenario, steps, kind) {
			steps++
		}
		for extra := 1; extra <= cleanupSteps; extra++ {
			sub.try(t, func(tr *trial) { tr.crashInside(scenario(tr), steps+extra, kind) })
		}
		longest = max(longest, steps)
	}
	switch longest {
	case 0:
		t.Skip("not checked: no call fails after FailAfter(0)")
	case maxSteps:
		t.Skipf("checked in part: a call still fails after FailAfter(%d)", maxSteps-1)
	}
}

// testStep crashes after some steps of a call, and then uses the recovered store in several ways.
// Each way gets its own store, because a write or a restart may hide what the crash has left.
func (sub *subject) testStep(t testing.TB, scenario action, steps int, kind crashKind) (interrupted bool) {
	sequels := []func(*trial, call){
		// The recovered data must be durable.
		func(*trial, call) {},
		// A torn write must neither hide the next one, nor reappear behind it.
		func(tr *trial, _ call) { tr.do(entryOfNewTerm(tr)) },
		// Unfinished files must not disturb the next snapshot or compaction.
		func(tr *trial, c call) {
			tr.finish(c)
			tr.do(compactAll(tr))
		},
	}
	for _, sequel := range sequels {
		sub.try(t, func(tr *trial) {
			c := scenario(tr)
			interrupted = tr.crashInside(c, steps, kind)
			tr.lost = rule.SyncAtStart
			sequel(tr, c)
			tr.crash(sub.harshest())
		})
		if !interrupted {
			break
		}
	}
	return interrupted
}

// finish completes an interrupted call, if it is a Save.
func (tr *trial) finish(c call) {
	if w, ok := c.(write); ok {
		tr.do(tr.saved.remainder(w))
	}
}

// testRandom reaches longer histories than the scenarios do. Its seeds are fixed.
func (sub *subject) testRandom(t testing.TB, _ crashKind) {
	const seeds, calls = 20, 25
	for seed := range uint64(seeds) {
		rng := rand.New(rand.NewPCG(seed, 0))
		clear(sub.createdData)
		sub.try(t, func(tr *trial) {
			tr.do(committedEntries(tr))
			for range calls {
				tr.randomCall(rng)
			}
		})
	}
}

func (tr *trial) randomCall(rng *rand.Rand) {
	c := actions[rng.IntN(len(actions))](tr)
	if tr.interruptible && rng.IntN(4) == 0 {
		if interrupted := tr.crashInside(c, rng.IntN(8), tr.harshest()); interrupted {
			tr.finish(c)
		}
		return
	}
	tr.do(c)
	if rng.IntN(4) == 0 {
		tr.crash(tr.crashes[rng.IntN(len(tr.crashes))])
	}
}
