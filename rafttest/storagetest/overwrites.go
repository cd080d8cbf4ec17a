package storagetest

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raft/raft/raftpb"
)

// batch returns count entries of one term. Each has some bytes of padding after its usual data.
func batch(first, term uint64, count, padding int) []*raftpb.Entry {
	entries := run(first, slices.Repeat([]uint64{term}, count)...)
	for _, e := range entries {
		e.Data = append(e.Data, bytes.Repeat([]byte{'.'}, padding)...)
	}
	return entries
}

// testLargeOverwrite finds a cache that skips a large batch, but keeps the entries that the batch
// replaces. Each write is read back, because some caches are filled by reads.
func testLargeOverwrite(t tester, s Store) {
	kept := run(1, 1, 1)
	saveLog(t, s, kept, 2)
	for _, suffix := range [][]*raftpb.Entry{
		batch(3, 2, 4, 0),
		batch(3, 3, 2100, 0), // many entries
		batch(3, 4, 4, 0),
		batch(3, 5, 1, 4<<20), // many bytes
		batch(3, 6, 4, 0),
	} {
		saveLog(t, s, suffix, 2)
		requireLog(t, s, 0, 0, slices.Concat(kept, suffix))
	}
}

// testOverwriteAtEachIndex cuts the log back entry by entry. The last cut empties a segment of any size.
func (sub *subject) testOverwriteAtEachIndex(t testing.TB, kind crashKind) {
	const length = 18
	sub.try(t, func(tr *trial) {
		tr.hint = "An overwrite may cut a file to its beginning. Check the offset and the index at which the next entry is written."
		tr.do(write{entries: batch(1, 1, length, 0), hs: hardState(1, 0)})
		for index := uint64(length); index > 0; index-- {
			hs := tr.saved.nextTerm()
			tr.do(write{entries: run(index, hs.Term), hs: hs})
			tr.crash(kind)
		}
	})
}

// replacingLongSuffix overwrites 2,100 entries, or about 300 KiB. They are saved in several
// calls, because a store may begin a new segment only between two.
func replacingLongSuffix(tr *trial) call {
	tr.do(committedEntries(tr))
	for range 5 {
		tr.do(write{entries: batch(tr.saved.last()+1, tr.saved.hard.Term, 420, 128)})
	}
	return replacingEntries(tr)
}

// testLongOverwrite crashes after and inside an overwrite that removes whole segments.
func (sub *subject) testLongOverwrite(t testing.TB, _ crashKind) {
	for _, kind := range sub.crashes {
		sub.try(t, func(tr *trial) {
			tr.do(replacingLongSuffix(tr))
			tr.crash(kind)
		})
		interrupted := sub.interruptible
		for steps := 0; interrupted && steps < maxSteps; steps = nextSample(steps) {
			sub.try(t, func(tr *trial) {
				c := replacingLongSuffix(tr)
				interrupted = tr.crashInside(c, steps, kind)
				tr.finish(c)
				tr.crash(kind)
			})
		}
	}
}

// nextSample returns each of the first steps, and then ever fewer. A store may take a step for each entry.
func nextSample(steps int) int {
	if steps < 10 {
		return steps + 1
	}
	return steps*3/2 + 1
}
