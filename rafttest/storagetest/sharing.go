package storagetest

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/raftpb"
)

// returned is the result of a read, together with a copy made right after the read. The test
// compares the two after later writes, which must not change the result.
type returned struct {
	got  []*raftpb.Entry
	copy []*raftpb.Entry
}

func keep(t tester, s Store, lo, hi uint64) returned {
	t.Helper()
	got, err := s.Entries(lo, hi, math.MaxUint64)
	require.NoError(t, err, "Entries(%d, %d, no limit)", lo, hi)
	r := returned{got: got}
	for _, e := range got {
		r.copy = append(r.copy, proto.CloneOf(e))
	}
	return r
}

func testReturnedStays(t tester, s Store) {
	saveLog(t, s, run(1, 1, 1, 1, 1, 1), 2)
	kept := []returned{keep(t, s, 1, 6), keep(t, s, 2, 4), keep(t, s, 5, 6)}
	for _, change := range []call{
		write{entries: run(6, 1, 1), hs: hardState(1, 2)},
		write{entries: run(4, 2, 2), hs: hardState(2, 2)},
		write{entries: run(6, 2, 2, 2), hs: hardState(2, 5)},
		write{entries: run(7, 3), hs: hardState(3, 5)},
		createSnapshot{4},
		compact{4},
		write{entries: run(6, 4, 4), hs: hardState(4, 5)},
		write{snap: snapshot(20, 4), entries: run(21, 4), hs: hardState(4, 20)},
		write{entries: run(22, 5), hs: hardState(5, 20)},
	} {
		require.NoError(t, change.invoke(s), "%v", change)
		for _, k := range kept {
			requireSame(t, fmt.Sprintf("an earlier result of Entries, after %v", change), k.copy, k.got)
		}
		first, err := s.FirstIndex()
		require.NoError(t, err, "FirstIndex()")
		last, err := s.LastIndex()
		require.NoError(t, err, "LastIndex()")
		kept = append(kept, keep(t, s, first, last+1), keep(t, s, last, last+1))
	}
}

func testAppendToReturned(t tester, s Store) {
	log := run(1, 1, 1, 1)
	saveLog(t, s, log, 0)
	for hi := uint64(2); hi <= 4; hi++ {
		got, err := s.Entries(1, hi, math.MaxUint64)
		require.NoError(t, err, "Entries(%d, %d, no limit)", 1, hi)
		_ = append(got, run(hi, 9, 9, 9)...)
		requireLog(t, s, 0, 0, log)
	}
	got, err := s.Entries(1, 4, uint64(raftpb.EntrySize(log[0])))
	require.NoError(t, err, "Entries(1, 4, %d)", raftpb.EntrySize(log[0]))
	_ = append(got, run(2, 9, 9)...)
	requireLog(t, s, 0, 0, log)
	saveLog(t, s, run(4, 1), 0)
	requireLog(t, s, 0, 0, run(1, 1, 1, 1, 1))
}

// testConcurrent reads while the log grows, is partly replaced, and is compacted. The results must
// have no gaps, and their terms must never decrease.
func testConcurrent(t tester, s Store) {
	const readers, writes = 3, 150
	done := make(chan struct{})
	errs := make(chan error, readers+1)
	var wg sync.WaitGroup
	for n := range readers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(n)))
			for !notify.IsClosed(done) {
				if err := readSome(s, rng); err != nil {
					errs <- err
					return
				}
			}
		})
	}
	w := &growingLog{rng: rand.New(rand.NewPCG(2, 0)), term: 1}
	for range writes {
		if err := w.write(s); err != nil {
			errs <- err
			break
		}
	}
	close(done)
	wg.Wait()
	close(errs)
	for err := range errs {
		require.NoError(t, err)
	}
}

// readSome reads a random range of the log, and checks the entries. The log changes concurrently, so
// the range may no longer exist. That is not an error.
func readSome(s Store, rng *rand.Rand) error {
	first, err := s.FirstIndex()
	if err != nil {
		return fmt.Errorf("FirstIndex(): %w", err)
	}
	last, err := s.LastIndex()
	if err != nil {
		return fmt.Errorf("LastIndex(): %w", err)
	}
	if last < first {
		return nil
	}
	lo := first + rng.Uint64N(last-first+1)
	hi := lo + 1 + rng.Uint64N(last-lo+1)
	entries, err := s.Entries(lo, hi, rng.Uint64N(1000))
	if errors.Is(err, raft.ErrCompacted) || errors.Is(err, raft.ErrUnavailable) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("entries in [%d, %d): %w", lo, hi, err)
	}
	if len(entries) == 0 || uint64(len(entries)) > hi-lo {
		return fmt.Errorf("entries in [%d, %d): got %d", lo, hi, len(entries))
	}
	for i, e := range entries {
		if e.GetIndex() != lo+uint64(i) {
			return fmt.Errorf("entries in [%d, %d): entry %d in place %d", lo, hi, e.GetIndex(), i)
		}
		if i > 0 && e.GetTerm() < entries[i-1].GetTerm() {
			return fmt.Errorf("entries in [%d, %d): the term falls from %d to %d", lo, hi, entries[i-1].GetTerm(), e.GetTerm())
		}
		if want := run(e.GetIndex(), e.GetTerm())[0]; !proto.Equal(want, e) {
			return fmt.Errorf("entries in [%d, %d): got %s", lo, hi, brief(e))
		}
	}
	return nil
}

// growingLog writes to a store like a follower whose leader changes often.
type growingLog struct {
	rng                    *rand.Rand
	term                   uint64
	first, last, committed uint64
}

func (w *growingLog) write(s Store) error {
	from := w.last + 1
	if w.rng.IntN(3) == 0 {
		// A new leader may replace entries that are not committed.
		w.term++
		from = w.committed + 1 + w.rng.Uint64N(w.last-w.committed+1)
	}
	terms := slices.Repeat([]uint64{w.term}, 1+w.rng.IntN(8))
	w.last = from + uint64(len(terms)) - 1
	w.committed += w.rng.Uint64N(w.last - w.committed + 1)
	save := write{entries: run(from, terms...), hs: hardState(w.term, w.committed)}
	if err := save.invoke(s); err != nil {
		return fmt.Errorf("%v: %w", save, err)
	}
	if w.committed < w.first+20 {
		return nil
	}
	if err := s.CreateSnapshot(w.committed, joint); err != nil {
		return fmt.Errorf("CreateSnapshot(%d): %w", w.committed, err)
	}
	w.first = w.committed - 5
	if err := s.Compact(w.first); err != nil {
		return fmt.Errorf("Compact(%d): %w", w.first, err)
	}
	return nil
}
