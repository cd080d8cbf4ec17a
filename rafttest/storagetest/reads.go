package storagetest

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// span holds the arguments of Entries.
type span struct{ lo, hi, maxBytes uint64 }

func (sp span) String() string {
	if sp.maxBytes == math.MaxUint64 {
		return fmt.Sprintf("Entries(%d, %d, no limit)", sp.lo, sp.hi)
	}
	return fmt.Sprintf("Entries(%d, %d, %d)", sp.lo, sp.hi, sp.maxBytes)
}

// check compares a result of Entries with the log. The result may end early, because the core then asks for the rest.
func (sp span) check(got []*raftpb.Entry, l entryLog) error {
	if len(got) == 0 || uint64(len(got)) > sp.hi-sp.lo {
		return fmt.Errorf("%v returns %s", sp, describeEntries(got))
	}
	for i, e := range got {
		if want := l.entry(sp.lo + uint64(i)); !proto.Equal(want, e) {
			return fmt.Errorf("%v returns %s, instead of %s", sp, brief(e), brief(want))
		}
	}
	if size := uint64(raftpb.EntriesSize(got)); len(got) > 1 && size > sp.maxBytes {
		return fmt.Errorf("%v returns %d entries of %d bytes (by raftpb.EntriesSize), which exceeds maxBytes; only a single entry may exceed it",
			sp, len(got), size)
	}
	return nil
}

// entries reads a range of the saved log, and checks the result. It returns nil if the range is compacted.
func (tr *trial) entries(sp span) (got []*raftpb.Entry) {
	tr.must(rule.ReadBack, func() (err error) {
		got, err = tr.store.Entries(sp.lo, sp.hi, sp.maxBytes)
		switch {
		case isCompacted(tr.store, sp.lo, err):
			got = nil
			return nil
		case err != nil:
			return fmt.Errorf("the log has the indexes %d to %d, and %v fails: %w%s",
				tr.start+1, tr.saved.last(), sp, err, wantCompacted(sp.lo <= tr.start))
		}
		return sp.check(got, tr.saved.entryLog)
	})
	return got
}

func wantCompacted(want bool) string {
	if want {
		return "; the error must be raft.ErrCompacted"
	}
	return ""
}

// checkCompactedReads asks for entries that were compacted while the member ran. The core does so,
// because only ErrCompacted tells it of a compaction. A store that still has the data may return it.
func (tr *trial) checkCompactedReads(got state) {
	known := max(tr.openedAt, tr.saved.start) // the core reads nothing before this index
	if got.start <= known {
		return
	}
	tr.entries(span{known + 1, known + 2, math.MaxUint64})
	tr.entries(span{got.start, got.start + 1, math.MaxUint64})
	tr.entries(span{got.start, got.last() + 1, math.MaxUint64})
	for _, i := range []uint64{known, got.start - 1} {
		tr.must(rule.ReadBack, func() error {
			term, err := tr.store.Term(i)
			if isCompacted(tr.store, i+1, err) || err == nil && term == tr.saved.term(i) {
				return nil
			}
			return fmt.Errorf("FirstIndex is %d, and Term(%d) returns (%d, %v)%s", got.start+1, i, term, err, wantCompacted(true))
		})
	}
}

// readRanges reads each range of the log.
func (tr *trial) readRanges() {
	last := tr.saved.last()
	for lo := tr.start + 1; lo <= last; lo++ {
		for hi := lo + 1; hi <= last+1; hi++ {
			tr.entries(span{lo, hi, math.MaxUint64})
		}
		tr.entries(span{lo, last + 1, 5000})
	}
}

// testRanges reads a log with several segments. It does so again after a crash, with empty caches.
func testRanges(tr *trial) {
	growLog(tr)
	tr.readRanges()
	tr.crashIfSupported()
	tr.readRanges()
}

func testAtLeastOne(tr *trial) {
	log := run(1, 1, 1, 2)
	tr.do(appending(log, 0))
	for _, e := range log {
		for _, limit := range []uint64{0, 1, uint64(raftpb.EntrySize(e)) - 1} {
			tr.entries(span{e.Index, 4, limit})
		}
	}
}

func testLimit(tr *trial) {
	log := append(batch(1, 1, 2, 200), run(3, 2, 2, 3)...) // an encoded length of two bytes, and of one
	tr.do(appending(log, 0))
	for n := 2; n <= len(log); n++ {
		exact := uint64(raftpb.EntriesSize(log[:n]))
		tr.entries(span{1, 6, exact - 1})
		tr.entries(span{1, 6, exact})
	}
}

// testLateReads asks for entries that the store no longer has.
func testLateReads(tr *trial) {
	tr.do(appending(batch(1, 1, 9, 0), 2))
	for _, w := range []write{appending(run(4, 2), 2), {snap: snapshot(6, 3), hs: hardState(3, 6)}} {
		tr.do(w)
		tr.hint = "With Config.BackgroundFetch, a read may begin after its entries were replaced. " +
			"The core ignores the result, so return any error, such as raft.ErrUnavailable."
		for lo := uint64(1); lo <= 9; lo++ {
			tr.must(rule.ReadBack, func() error {
				_, _ = tr.store.Entries(lo, 10, math.MaxUint64)
				return nil
			})
		}
		tr.hint = ""
	}
	tr.do(appending(run(7, 3), 6))
}

// testReturnedStays compares results of Entries, after each of some later writes, with the log that they came from.
func testReturnedStays(tr *trial) {
	type result struct {
		span
		got []*raftpb.Entry
		log entryLog
	}
	var results []result
	keep := func(lo, hi uint64) {
		sp := span{lo, hi, math.MaxUint64}
		if got := tr.entries(sp); got != nil {
			results = append(results, result{sp, got, tr.saved.clone()})
		}
	}
	tr.do(appending(run(1, 1, 1, 1, 1, 1), 2))
	keep(1, 6)
	keep(2, 4)
	keep(5, 6)
	for _, change := range []call{
		appending(run(6, 1, 1), 2),
		appending(run(4, 2, 2), 2),
		appending(run(6, 2, 2, 2), 5),
		appending(run(7, 3), 5),
		createSnapshotAt(4),
		compact{4},
		appending(run(6, 4, 4), 5),
		write{snap: snapshot(20, 4), entries: run(21, 4), hs: hardState(4, 20)},
		appending(run(22, 5), 20),
	} {
		tr.do(change)
		last := tr.saved.last()
		keep(min(tr.start+1, last), last+1)
		keep(last, last+1)
		for _, r := range results {
			if err := r.check(r.got, r.log); err != nil {
				tr.hint = "Copy the log before you overwrite entries, and use a new slice for each result."
				tr.require(breach(rule.ReadOnlyData, "a slice that Entries returned earlier was modified by a later write: checking that slice again finds that %v", err))
			}
		}
	}
}
