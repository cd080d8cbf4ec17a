package storagetest

import (
	"bytes"
	"math"
	"testing"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// A testCase is a short script that any store can run. The trial compares the whole store with the
// saved data after each call, and after a final crash, if the store supports one.
type testCase struct {
	name string
	run  func(*trial)
}

var cases = []testCase{
	{"an empty storage has no entries and begins at 1", testEmpty},
	{"a range includes its first index and excludes its last", testRanges},
	{"one entry is returned even if it is larger than the limit", testAtLeastOne},
	{"several entries do not exceed the limit", testLimit},
	{"entries keep all fields", testFields},
	{"large entries are stored completely", testLarge},
	{"a new entry replaces the old one and all that follow it", testReplace},
	{"a large batch replaces small entries, also in a cache", testLargeOverwrite},
	{"entries that overlap the log replace only its end", testOverlap},
	{"the hard state keeps all fields", testHardState},
	{"a snapshot has the term and the configuration of its index", testCreateSnapshot},
	{"compaction drops only entries that a snapshot covers, and keeps the term of the last one", testCompact},
	{"a snapshot replaces a conflicting log, even later entries", testSnapshotDiscardsLog},
	{"a snapshot that matches the log may leave later entries", testSnapshotMatchesLog},
	{"a snapshot beyond the log leaves no gap", testSnapshotBeyond},
	{"Save can store a snapshot together with the entries after it", testSnapshotWithEntries},
	{"returned entries do not change when the log changes", testReturnedStays},
	{"a read of replaced entries does not panic", testLateReads},
	{"concurrent readers get the saved entries", testConcurrent},
	{"saved data survive a crash", testReopen},
}

func (sub *subject) runCase(t testing.TB, c testCase) {
	clear(sub.createdData)
	sub.try(t, func(tr *trial) {
		c.run(tr)
		tr.crashIfSupported()
	})
}

func testEmpty(tr *trial) {
	tr.timeline = append(tr.timeline, "none")
	got := tr.read(rule.ReadBack, true)
	tr.require(tr.saved.check(got, rule.ReadBack))
	tr.require(tr.saved.checkConfAtStart(got))
}

func testFields(tr *trial) {
	tr.do(appending([]*raftpb.Entry{
		{Index: 1, Term: 1},
		{Index: 2, Term: 1, Data: []byte{0}},
		confChange(3, 1, []byte{0xff, 0, 0xfe}),
		{Index: 4, Term: 7, Type: raftpb.EntryConfChangeV2},
		{Index: 5, Term: maxNumber, Data: []byte("last")},
	}, 0))
}

func testLarge(tr *trial) {
	log := run(1, 1, 1, 1, 1)
	for i, size := range []int{1 << 20, 0, 5<<20 + 1, 1<<16 - 1} {
		log[i].Data = bytes.Repeat([]byte{byte('a' + i)}, size)
	}
	tr.do(appending(log, 0))
	tr.entries(span{1, 5, 2 << 20})
}

func testReplace(tr *trial) {
	tr.do(appending(batch(1, 1, 6, 0), 2))
	for _, entries := range [][]*raftpb.Entry{
		run(6, 2), // only the last entry
		run(4, 3),
		run(5, 3, 4),
		run(6, 5, 5),
		run(3, 6), // all entries that are not committed
	} {
		tr.do(appending(entries, 2))
		tr.readRanges()
	}
}

// The core writes an entry again if one leader has replaced it in memory, and the next has restored it.
func testOverlap(tr *trial) {
	tr.do(appending(run(1, 1, 1, 2, 2), 1))
	tr.do(appending(run(2, 1, 2, 2, 4), 1))
}

func testHardState(tr *trial) {
	tr.do(appending(run(1, 1, 1, 1), 0))
	for _, hs := range []*raftpb.HardState{
		{Term: 1, Vote: 1, Commit: 1, Incarnation: 1},
		{Term: 1, Vote: 1, Commit: 2, Incarnation: 2},
		{Term: 5, Commit: 2, Incarnation: 2},
		{Term: 5, Vote: 3, Commit: 2, Incarnation: 2, CatchUp: 7},
		{Term: 6, Commit: 2, Incarnation: 2},
		{Term: maxNumber, Vote: math.MaxUint64, Commit: 3, Incarnation: maxNumber, CatchUp: maxNumber},
	} {
		tr.do(write{hs: hs})
	}
	tr.do(write{entries: run(4, maxNumber)}) // keeps the hard state
}

func testCreateSnapshot(tr *trial) {
	entries := run(1, 1, 1, 2, 2, 3, 3)
	for i, e := range entries {
		entries[i] = confChange(e.Index, e.Term, e.Data)
	}
	tr.do(appending(entries, 5))
	for _, c := range []createSnapshot{{1, &raftpb.ConfState{Voters: []uint64{1}}}, createSnapshotAt(3), {5, &raftpb.ConfState{Voters: []uint64{2}}}} {
		tr.do(c)
		tr.do(compact{c.index}) // from now on, a store cannot put the snapshot off
	}
	tr.do(write{snap: snapshot(9, 3), hs: hardState(3, 9)})
}

func testCompact(tr *trial) {
	for range 3 {
		growLog(tr)
		tr.do(entriesAlone(tr))
		tr.do(createSnapshotAt(tr.saved.hard.Commit - 1))
		for _, behind := range []uint64{30, 11, 1, 0} {
			tr.do(compact{tr.snapIndex - behind})
		}
	}
	tr.do(committedEntries(tr))
	if tr.start == 0 {
		tr.t.Skipf("not checked (not a failure): compaction, because Compact has removed none of %d entries; if your store compacts at all, "+
			"configure it for this test to remove entries sooner, for example with smaller segment files", tr.compacted)
	}
}

// The entries after the snapshot's index follow an entry that the snapshot contradicts.
func testSnapshotDiscardsLog(tr *trial) {
	tr.do(appending(batch(1, 1, 10, 0), 2))
	tr.do(write{snap: snapshot(5, 2), hs: hardState(2, 5)})
	tr.do(appending(run(6, 2, 3), 5))
}

// The core installs no snapshot whose last entry it has. But the store may have an entry that the core has
// replaced in memory. Its log then agrees with the snapshot, so it may keep any part of that log.
func testSnapshotMatchesLog(tr *trial) {
	tr.do(appending(batch(1, 1, 10, 0), 2))
	w := write{snap: snapshot(5, 1), hs: hardState(3, 5)}
	tr.invoke(w)
	write{hs: w.hs}.record(tr)
	createSnapshot{5, w.snap.Metadata.ConfState}.record(tr)
	tr.openedAt = 5
	got := tr.read(rule.ReadBack, true)
	if last := got.last(); 5 <= last && last <= 10 {
		tr.saved.entryLog = tr.saved.upTo(last)
	}
	tr.check(got)
	tr.do(appending(run(6, 3), 5))
}

func testSnapshotBeyond(tr *trial) {
	tr.do(appending(run(1, 1, 1), 0))
	tr.do(write{snap: snapshot(1000, 7), hs: hardState(7, 1000)})
	tr.do(appending(run(1001, 7), 1000))
	tr.do(write{snap: snapshot(2000, 8), hs: hardState(8, 2000)})
}

func testSnapshotWithEntries(tr *trial) {
	tr.do(appending(batch(1, 1, 8, 0), 1))
	tr.do(write{snap: snapshot(5, 2), entries: run(6, 2, 3), hs: &raftpb.HardState{Term: 3, Vote: 2, Commit: 6, Incarnation: 4}})
}

func testReopen(tr *trial) {
	if len(tr.crashes) == 0 {
		tr.t.Skipf(noReopener)
	}
	tr.crash(kill)
	tr.do(write{entries: run(1, 1, 1, 2, 2), hs: &raftpb.HardState{Term: 2, Vote: 3, Commit: 3, Incarnation: 9}})
	tr.crash(kill)
	tr.do(createSnapshotAt(3))
	tr.do(compact{2})
	tr.do(write{entries: run(5, 2)})
	tr.crash(kill)
	tr.do(write{entries: run(4, 3), hs: &raftpb.HardState{Term: 3, Commit: 3, Incarnation: 9}})
	tr.crash(kill)
	tr.do(write{snap: snapshot(9, 3), entries: run(10, 4), hs: &raftpb.HardState{Term: 4, Commit: 9, Incarnation: 9}})
}
