package storagetest

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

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
	{"a power failure after a restart", powerFailure, (*subject).testSyncAtStart},
	{"a snapshot keeps its data", kill, (*subject).testSnapshotData},
	{"a crash after an overwrite at each index", kill, (*subject).testOverwriteAtEachIndex},
	{"a crash after an overwrite deep in the log", kill, (*subject).testDeepOverwrite},
	{"a crash after a snapshot of an overwritten log", kill, (*subject).testOverwrittenTail},
	{"a long log", kill, (*subject).testLongLog},
	{"a crash at each step of a call", kill, (*subject).testInsideCalls},
	{"a power failure at each step of a call", powerFailure, (*subject).testInsideCalls},
	{"an overwrite of a long suffix", kill, (*subject).testLongOverwrite},
	{"random calls and crashes", kill, (*subject).testRandom},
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
	// Some stores remove entries only from a long log: with the snapshot, in Compact, or in a later Save.
	for _, last := range []action{newSnapshot, compactAll, entriesAfterCompaction} {
		all = append(all, func(tr *trial) call {
			growLog(tr)
			return last(tr)
		})
	}
	return all
}

func entriesAfterCompaction(tr *trial) call {
	tr.do(compactPrefix(tr))
	return committedEntries(tr)
}

func (sub *subject) testAfterCalls(t testing.TB, kind crashKind) {
	for _, scenario := range scenarios() {
		clear(sub.createdData)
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

// testSyncAtStart ends the process between a write and its sync. Whatever the store then returns must be durable.
func (sub *subject) testSyncAtStart(t testing.TB, _ crashKind) {
	for _, w := range []write{
		appending(run(4, 1, 1), 1),
		appending(run(2, 2), 1),
		{hs: &raftpb.HardState{Term: 5, Vote: 3, Commit: 1, Incarnation: 2, CatchUp: 9}},
		{snap: snapshot(9, 2), entries: run(10, 2), hs: hardState(2, 9)},
	} {
		sub.try(t, func(tr *trial) {
			tr.do(appending(run(1, 1, 1, 1), 1))
			tr.invoke(unsyncedWrite{w})
			tr.recoverTorn(w, restart)
			tr.lost = rule.SyncAtStart
			tr.crash(powerFailure)
		})
	}
}

func (sub *subject) testSnapshotData(t testing.TB, _ crashKind) {
	for _, size := range []int{smallData, largeData} {
		if !sub.returnsData(t, size) {
			t.Skipf("not checked (not a failure): whether a snapshot's Data survives a crash, because your store's Save refuses %d arbitrary bytes as Data, "+
				"or its Snapshot does not return them. Ignore this if your application keeps the Data elsewhere, or accepts only its own format; "+
				"otherwise make the store save and return the Data", size)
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
		t.Skip("not checked (not a failure): crashes inside Save, CreateSnapshot and Compact, because they all succeed " +
			"after the test has called your store's FailAfter(0); implement FailAfter(n) so that every disk operation after the next n fails")
	case maxSteps:
		t.Skipf("checked in part (not a failure): crashes late in a Save, CreateSnapshot or Compact are not tested, "+
			"because one such call needs more than %d disk operations, as counted by your store's FailAfter, and the test tries no more; "+
			"to test them, make FailAfter count larger units, such as whole writes instead of bytes", maxSteps-1)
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
