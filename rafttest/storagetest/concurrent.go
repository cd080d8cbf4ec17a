package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// testConcurrent reads while the log grows, is partly replaced, and is compacted.
func testConcurrent(tr *trial) {
	const readers, writes = 3, 150
	sh := &sharedLog{store: tr.store}
	var stop atomic.Bool
	errs := make(chan error, readers+1)
	for n := range readers {
		go func() {
			rng := rand.New(rand.NewPCG(1, uint64(n)))
			errs <- catch(func() (err error) {
				for err == nil && !stop.Load() {
					err = sh.readSome(rng)
					runtime.Gosched()
				}
				return err
			})
		}()
	}
	go func() {
		defer stop.Store(true)
		rng := rand.New(rand.NewPCG(2, 0))
		errs <- catch(func() (err error) {
			for n := 0; err == nil && n < writes && !stop.Load(); n++ {
				err = sh.writeSome(rng)
				runtime.Gosched()
			}
			return err
		})
	}()
	var failure error
	for range readers + 1 {
		err := <-errs
		if err != nil {
			stop.Store(true)
		}
		if errors.Is(err, errPanic) { // the others may wait forever for the store's mutex
			failure = err
			break
		}
		failure = cmp.Or(failure, err)
	}
	tr.timeline = append(tr.timeline, "Save, CreateSnapshot and Compact in one goroutine, and reads in three others")
	if failure != nil {
		tr.hint = "Raft reads a Storage while another goroutine writes to it: guard its state with a lock."
	}
	tr.must(rule.ReadBack, func() error { return failure })
	for _, c := range sh.calls {
		c.record(tr)
	}
	tr.maySnapshot = true
	tr.do(entryOfNewTerm(tr))
}

// sharedLog is a store that one goroutine writes to, like a follower whose leader changes often, and others read.
type sharedLog struct {
	store Store
	calls []call // only for the writer

	mu sync.Mutex
	progress
}

// progress tells readers what they may expect.
type progress struct {
	// saved includes the Save in progress, and acknowledged is the last index without it.
	saved        saved
	acknowledged uint64
	// cuts has the first index of each overwrite that has begun. finishedCuts counts those that have returned.
	cuts         []uint64
	finishedCuts int
	// snapIndex is the index of the last CreateSnapshot that has begun.
	snapIndex uint64
}

func (sh *sharedLog) now() progress {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.progress
}

func (sh *sharedLog) publish(p progress) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.progress = p
}

func (sh *sharedLog) writeSome(rng *rand.Rand) error {
	p := sh.now()
	term := max(p.saved.hard.GetTerm(), 1)
	commit := p.saved.hard.GetCommit()
	from := p.saved.last() + 1
	if rng.IntN(3) == 0 {
		// A new leader may replace entries that are not committed.
		term++
		from = commit + 1 + rng.Uint64N(from-commit)
	}
	entries := batch(from, term, 1+rng.IntN(8), 0)
	commit += rng.Uint64N(from + uint64(len(entries)) - commit)
	w := appending(entries, commit)
	if p.saved.isOverwrite(w) {
		p.cuts = append(slices.Clip(p.cuts), from)
	}
	p.saved = p.saved.with(w)
	sh.publish(p)
	if err := sh.invoke(w); err != nil {
		return err
	}
	p.acknowledged = p.saved.last()
	p.finishedCuts = len(p.cuts)
	compacts := commit >= p.snapIndex+15
	if compacts {
		p.snapIndex = commit
	}
	sh.publish(p)
	if !compacts {
		return nil
	}
	if err := sh.invoke(createSnapshotAt(commit)); err != nil {
		return err
	}
	return sh.invoke(compact{commit - 5})
}

func (sh *sharedLog) invoke(c call) error {
	sh.calls = append(sh.calls, c)
	if err := c.invoke(sh.store); err != nil {
		return fmt.Errorf("%v fails: %w", c, err)
	}
	return nil
}

// readSome reads a random range of the log, and the term of its first entry.
func (sh *sharedLog) readSome(rng *rand.Rand) error {
	before := sh.now()
	first, err := sh.store.FirstIndex()
	if err != nil {
		return fmt.Errorf("FirstIndex fails during a concurrent write: %w", err)
	}
	last, err := sh.store.LastIndex()
	if err != nil {
		return fmt.Errorf("LastIndex fails during a concurrent write: %w", err)
	}
	if first == 0 || last < first {
		return nil
	}
	lo := first + rng.Uint64N(last-first+1)
	sp := span{lo, lo + 1 + rng.Uint64N(last-lo+1), rng.Uint64N(1000)}
	entries, err := sh.store.Entries(sp.lo, sp.hi, sp.maxBytes)
	if err = sh.checkEntries(before, sp, entries, err); err != nil {
		return fmt.Errorf("during a concurrent write, %w", err)
	}
	if lo > before.saved.hard.GetCommit() || lo > before.acknowledged || before.finishedCuts < len(before.cuts) {
		return nil // the core never asks for the term of an entry that is being written
	}
	term, err := sh.store.Term(lo)
	if want := before.saved.term(lo); !sh.mayBeCompacted(lo, err) && (err != nil || term != want) {
		return fmt.Errorf("during a concurrent write, Term(%d) returns (%d, %v), instead of term %d", lo, term, err, want)
	}
	return nil
}

// checkEntries checks the result of a read that began at the given progress.
func (sh *sharedLog) checkEntries(before progress, sp span, got []*raftpb.Entry, err error) error {
	after := sh.now()
	switch {
	case slices.ContainsFunc(after.cuts[before.finishedCuts:], func(cut uint64) bool { return cut < sp.hi }):
		return nil // the core ignores any result for entries that were replaced meanwhile
	case sp.hi-1 > after.saved.last():
		return fmt.Errorf("LastIndex has returned %d or more, but the saved log ends at index %d", sp.hi-1, after.saved.last())
	case sh.mayBeCompacted(sp.lo, err):
		return nil
	case errors.Is(err, raft.ErrUnavailable) && sp.hi-1 > before.acknowledged:
		return nil
	case err != nil:
		return fmt.Errorf("%v fails: %w", sp, err)
	}
	return sp.check(got, after.saved.entryLog)
}

// mayBeCompacted is like isCompacted, but allows for a compaction that has not raised FirstIndex yet.
func (sh *sharedLog) mayBeCompacted(i uint64, err error) bool {
	return errors.Is(err, raft.ErrCompacted) && i <= sh.now().snapIndex || isCompacted(sh.store, i, err)
}
