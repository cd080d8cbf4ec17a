package storagetest

import "testing"

// testLargeOverwrite finds a cache that skips a large batch, but keeps the entries that the batch
// replaces. Each write is read back, because some caches are filled by reads.
func testLargeOverwrite(tr *trial) {
	tr.do(appending(run(1, 1, 1), 2))
	tr.do(appending(batch(3, 2, 4, 0), 2))
	tr.do(appending(batch(3, 3, 2100, 0), 2)) // many entries
	tr.do(appending(batch(3, 4, 4, 0), 2))
	tr.do(appending(batch(3, 5, 1, 4<<20), 2)) // many bytes
	tr.do(appending(batch(3, 6, 4, 0), 2))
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

// testDeepOverwrite cuts the log far from its beginning, after entries of several sizes and hard states.
// A store may find that offset in an index, which it keeps up to date or builds when it is opened.
func (sub *subject) testDeepOverwrite(t testing.TB, kind crashKind) {
	for _, crashFirst := range []bool{false, true} {
		sub.try(t, func(tr *trial) {
			tr.hint = "An overwrite must cut the file exactly before the first replaced entry. Count all records before it, also hard states."
			for _, count := range []int{2, 7, 40, 150} {
				for padding := range 3 {
					hs := tr.saved.nextTerm()
					tr.do(write{entries: batch(tr.saved.last()+1, hs.Term, count, 50*padding), hs: hs})
				}
				if crashFirst {
					tr.crash(kind)
				}
				hs := tr.saved.nextTerm()
				tr.do(write{entries: run(tr.saved.last()-uint64(count/2), hs.Term), hs: hs})
				tr.do(committedEntries(tr))
				tr.crash(kind)
			}
		})
	}
}

// testOverwrittenTail takes a snapshot of a log that has become shorter.
//
// Suppose that a journal has the entries 1-9 of term 1, and then 4-5 of term 2. After a snapshot at 5,
// the store may skip or delete the records up to 5. But only they say that 6-9 were replaced.
func (sub *subject) testOverwrittenTail(t testing.TB, kind crashKind) {
	shorten := []func(*trial){
		func(tr *trial) { tr.do(replacingEntries(tr)) },
		func(tr *trial) { tr.do(receivedSnapshot(tr, 5)) },
	}
	cover := []func(*trial){
		func(tr *trial) { tr.do(newSnapshot(tr)) },
		func(tr *trial) {
			tr.do(newSnapshot(tr))
			tr.do(compact{tr.snapIndex})
		},
		func(tr *trial) { tr.do(receivedSnapshot(tr, tr.saved.last()+1)) },
	}
	for _, tail := range []int{9, 40} {
		for _, shorten := range shorten {
			for _, cover := range cover {
				sub.try(t, func(tr *trial) {
					tr.hint = "A record that a snapshot covers may have replaced later entries. They must not come back if you skip or delete it."
					tr.do(committedEntries(tr))
					tr.do(write{entries: batch(4, tr.saved.hard.Term, tail, 100)})
					shorten(tr)
					tr.do(committedEntries(tr))
					cover(tr)
					tr.do(termAndVote(tr)) // makes the snapshot durable
					tr.crash(kind)
					tr.do(entryOfNewTerm(tr))
					tr.crash(kind)
				})
			}
		}
	}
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
