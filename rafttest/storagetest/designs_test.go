//go:build slow

package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
)

// design is a store whose methods can be replaced one by one. A crash keeps what its MemoryStorage has.
type design struct {
	sound
	save           func(write) error
	createSnapshot func(uint64, *raftpb.ConfState) error
	compact        func(uint64) error
	snapshot       func() (*raftpb.Snapshot, error)
	entries        func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error)
	initialState   func() (*raftpb.HardState, *raftpb.ConfState, error)
	restart        func()
}

func newDesign(change func(*design)) Store {
	s := newSound()
	d := &design{
		sound: s, save: func(w write) error { return w.invoke(s) }, createSnapshot: s.CreateSnapshot, compact: s.Compact,
		snapshot: s.Snapshot, entries: s.Entries, initialState: s.InitialState, restart: func() {},
	}
	change(d)
	return d
}

func (d *design) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return d.save(write{snap, entries, hs})
}

func (d *design) CreateSnapshot(i uint64, cs *raftpb.ConfState) error { return d.createSnapshot(i, cs) }
func (d *design) Compact(i uint64) error                              { return d.compact(i) }
func (d *design) Snapshot() (*raftpb.Snapshot, error)                 { return d.snapshot() }

func (d *design) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	return d.entries(lo, hi, maxBytes)
}

func (d *design) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return d.initialState()
}

func (d *design) Reopen() (Store, error) {
	d.restart()
	return d, nil
}

func (d *design) bounds() (start, commit, last uint64) {
	first, _ := d.FirstIndex()
	last, _ = d.LastIndex()
	hs, _, _ := d.sound.InitialState()
	return first - 1, hs.GetCommit(), last
}

// dropUpTo removes entries, if there are any up to index i.
func (d *design) dropUpTo(i uint64) error {
	if err := d.sound.Compact(i); !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return nil
}

func (d *design) matches(snap *raftpb.Snapshot) bool {
	term, err := d.Term(indexOf(snap))
	return snap != nil && err == nil && term == snap.Metadata.Term
}

// compactsWithSnapshot keeps some entries before each snapshot. A negative number loses entries.
func compactsWithSnapshot(keep int) func(*design) {
	return func(d *design) {
		d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
			_, _, last := d.bounds()
			return errors.Join(d.sound.CreateSnapshot(i, cs), d.dropUpTo(min(last, uint64(max(0, int(i)-keep)))))
		}
		d.compact = func(uint64) error { return nil }
	}
}

// compactsFiles removes files of four entries. With an extra entry, it may remove one too early.
func compactsFiles(extra uint64) func(*design) {
	return func(d *design) {
		d.compact = func(i uint64) error {
			_, _, last := d.bounds()
			return d.dropUpTo(min(last, i+extra) / 4 * 4)
		}
	}
}

func compactsInNextSave(d *design) {
	var due uint64
	d.compact = func(i uint64) error {
		due = i
		return nil
	}
	d.save = func(w write) error { return errors.Join(w.invoke(d.sound), d.dropUpTo(due)) }
}

// compactsDuringReads does what a goroutine in the background might do, at the worst moment.
func compactsDuringReads(d *design) {
	var due atomic.Uint64
	d.compact = func(i uint64) error {
		due.Store(i)
		return nil
	}
	d.entries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		if err := d.dropUpTo(due.Load()); err != nil {
			return nil, err
		}
		return d.sound.Entries(lo, hi, maxBytes)
	}
}

// delaysSnapshots returns each snapshot only at the third call. Until then it returns the one from the last
// time, after passing it through stale.
func delaysSnapshots(stale func(*raftpb.Snapshot) *raftpb.Snapshot) func(*design) {
	return func(d *design) {
		next := d.snapshot
		var old *raftpb.Snapshot
		calls := 0
		d.snapshot = func() (snap *raftpb.Snapshot, err error) {
			calls++
			if calls%3 == 0 {
				old, err = next()
				return old, err
			}
			if old == nil || stale == nil {
				return nil, fmt.Errorf("still working: %w", raft.ErrSnapshotTemporarilyUnavailable)
			}
			return stale(proto.CloneOf(old)), nil
		}
		d.restart = func() { old = nil }
	}
}

// snapshotsAt lets CreateSnapshot choose another index.
func snapshotsAt(choose func(asked, commit, last uint64) uint64) func(*design) {
	return func(d *design) {
		d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
			_, commit, last := d.bounds()
			return d.sound.CreateSnapshot(choose(i, commit, last), cs)
		}
	}
}

// followsCommit has a state machine that applies all committed entries at once.
func followsCommit(d *design) {
	d.snapshot = func() (*raftpb.Snapshot, error) {
		_, commit, _ := d.bounds()
		_, cs, _ := d.sound.InitialState()
		if snap, err := d.sound.Snapshot(); err != nil || indexOf(snap) >= commit {
			return snap, err
		}
		term, err := d.Term(commit)
		return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: commit, Term: term, ConfState: cs}}, err
	}
}

// keepsFirstConf ignores the configuration of CreateSnapshot, if it has one already.
func keepsFirstConf(d *design) {
	next := d.createSnapshot
	d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
		_, old, _ := d.sound.InitialState()
		return next(i, cmp.Or(old, cs))
	}
}

// refusesNothing panics at each call that no member makes.
func refusesNothing(d *design) {
	check := func(valid bool) {
		if !valid {
			panic("no member makes this call")
		}
	}
	d.save = func(w write) error {
		_, commit, last := d.bounds()
		if w.snap != nil {
			check(indexOf(w.snap) > commit)
			commit = indexOf(w.snap)
			last = commit
		}
		for i, e := range w.entries {
			check(e.Index == w.entries[0].Index+uint64(i) && w.entries[0].Index <= last+1 && e.Index > commit && e.Term <= maxNumber)
			_, err := raftpb.DecodeConfChange(e)
			check(e.Type == raftpb.EntryNormal || err == nil)
		}
		return w.invoke(d.sound)
	}
	d.compact = func(i uint64) error {
		snap, _ := d.sound.Snapshot()
		check(i <= indexOf(snap) && d.sound.Compact(i) == nil)
		return nil
	}
	d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
		_, commit, _ := d.bounds()
		check(i <= commit && d.sound.CreateSnapshot(i, cs) == nil)
		return nil
	}
	d.snapshot = func() (*raftpb.Snapshot, error) {
		snap, err := d.sound.Snapshot()
		check(err == nil)
		return snap, nil
	}
	d.entries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		check(0 < lo && lo < hi)
		entries, err := d.sound.Entries(lo, hi, maxBytes)
		if errors.Is(err, raft.ErrUnavailable) {
			return nil, nil
		}
		return entries, err
	}
}

// keepsMatchingLog treats a received snapshot as its own, and skips entries, if the log agrees with them.
func keepsMatchingLog(d *design) {
	d.save = func(w write) error {
		if d.matches(w.snap) {
			if _, err := d.MemoryStorage.CreateSnapshot(indexOf(w.snap), w.snap.Metadata.ConfState, w.snap.Data); err != nil {
				return err
			}
			w.snap = nil
		}
		for w.snap == nil && len(w.entries) > 0 && d.matches(snapshot(w.entries[0].Index, w.entries[0].Term)) {
			w.entries = w.entries[1:]
		}
		return w.invoke(d.sound)
	}
}

func readsOneFile(d *design) {
	d.entries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		return d.sound.Entries(lo, min(hi, lo/4*4+4), maxBytes)
	}
}

func loadsInitialStateOnce(d *design) {
	var hs *raftpb.HardState
	var cs *raftpb.ConfState
	d.restart = func() { hs, cs, _ = d.sound.InitialState() }
	d.initialState = func() (*raftpb.HardState, *raftpb.ConfState, error) { return hs, cs, nil }
}

func reordersVoters(d *design) {
	d.initialState = func() (*raftpb.HardState, *raftpb.ConfState, error) {
		hs, cs, err := d.sound.InitialState()
		cs = proto.CloneOf(cs)
		slices.Reverse(cs.GetVoters())
		return hs, cs, err
	}
}

// writesSlowly lets readers run inside each Save. Meanwhile, Entries fails for the ranges that fails selects.
func writesSlowly(fails func(w write, hi uint64) bool) func(*design) {
	return func(d *design) {
		var mu sync.Mutex
		var writing *write
		set := func(w *write) {
			mu.Lock()
			defer mu.Unlock()
			writing = w
		}
		d.save = func(w write) error {
			set(&w)
			defer set(nil)
			for range 10 {
				runtime.Gosched()
			}
			return w.invoke(d.sound)
		}
		d.entries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
			mu.Lock()
			defer mu.Unlock()
			if writing != nil && fails(*writing, hi) {
				return nil, raft.ErrUnavailable
			}
			return d.sound.Entries(lo, hi, maxBytes)
		}
	}
}

func all(changes ...func(*design)) func(*design) {
	return func(d *design) {
		for _, change := range changes {
			change(d)
		}
	}
}

var atCommit = snapshotsAt(func(_, commit, _ uint64) uint64 { return commit })

// firstFailure runs all tests but the model, until one fails.
func firstFailure(t *testing.T, open func() Store) string {
	for _, c := range cases {
		if failure := caseFailure(t, open, c.run); failure != "" {
			return failure
		}
	}
	failure, _ := runCrashTests(t, open)
	return failure
}

func TestSoundDesignPasses(t *testing.T) {
	for name, change := range map[string]func(*design){
		"compacts with the snapshot":      compactsWithSnapshot(0),
		"keeps some entries":              compactsWithSnapshot(12),
		"compacts whole files":            compactsFiles(0),
		"compacts in the next Save":       compactsInNextSave,
		"compacts in the background":      compactsDuringReads,
		"never compacts":                  compactsWithSnapshot(math.MaxInt),
		"takes no snapshots":              all(compactsWithSnapshot(0), ignoresCreateSnapshot),
		"snapshots on demand":             delaysSnapshots(nil),
		"returns an old snapshot first":   delaysSnapshots(func(s *raftpb.Snapshot) *raftpb.Snapshot { return s }),
		"returns an empty snapshot first": delaysSnapshots(func(*raftpb.Snapshot) *raftpb.Snapshot { return &raftpb.Snapshot{} }),
		"takes a newer snapshot":          atCommit,
		"follows the commit index":        followsCommit,
		"follows it, and refuses nothing": all(refusesNothing, followsCommit),
		"follows it on demand":            all(followsCommit, delaysSnapshots(nil), compactsFiles(0)),
		"refuses nothing":                 refusesNothing,
		"keeps a matching log":            keepsMatchingLog,
		"reads one file at a time":        readsOneFile,
		"loads the initial state once":    loadsInitialStateOnce,
		"reorders the voters":             reordersVoters,
		"cannot read what it replaces":    writesSlowly(func(w write, hi uint64) bool { return len(w.entries) > 0 && w.entries[0].Index < hi }),
	} {
		t.Run(name, func(t *testing.T) {
			open := func() Store { return newDesign(change) }
			if tier.Full() || strings.Contains(name, "refuses nothing") { // those check the calls of every test
				Run(t, func(*testing.T) Store { return open() })
				return
			}
			sub := testSubject(t, open)
			for _, c := range cases {
				if !strings.Contains(c.name, "large") {
					t.Run(c.name, func(t *testing.T) { sub.runCase(t, c) })
				}
			}
			sub.testAfterCalls(t, kill)
		})
	}
}

func ignoresCreateSnapshot(d *design) {
	d.createSnapshot = func(uint64, *raftpb.ConfState) error { return nil }
}

// Each of these stores resembles one that passes above.
func TestLossyDesignFails(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*design)
		want   string
	}{
		"compacts beyond the snapshot": {compactsWithSnapshot(-1), "rule CompactBehindSnapshot"},
		"removes a file too early":     {compactsFiles(1), "rule CompactBehindSnapshot"},
		"compacts without a snapshot":  {ignoresCreateSnapshot, "rule CompactBehindSnapshot"},
		"never finishes a snapshot": {func(d *design) {
			d.snapshot = func() (*raftpb.Snapshot, error) { return nil, raft.ErrSnapshotTemporarilyUnavailable }
		}, "the test calls Snapshot for up to 10s"},
		"returns an old snapshot without its term": {delaysSnapshots(func(s *raftpb.Snapshot) *raftpb.Snapshot {
			s.Metadata.Term = 0
			return s
		}), "rule SnapshotMatchesIndex"},
		"takes an older snapshot":            {snapshotsAt(func(i, _, _ uint64) uint64 { return max(1, i-1) }), "rule SnapshotMatchesIndex"},
		"takes a snapshot beyond the commit": {snapshotsAt(func(_, _, last uint64) uint64 { return last }), "Commit:6"},
		"makes one beyond it on demand": {func(d *design) {
			d.snapshot = func() (*raftpb.Snapshot, error) {
				_, _, last := d.bounds()
				term, err := d.Term(last)
				return snapshot(last, term), err
			}
		}, "but only the entries up to"},
		"loses the data of a delayed snapshot": {func(d *design) {
			restarted := false
			d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
				_, err := d.MemoryStorage.CreateSnapshot(i, cs, []byte("state"))
				return err
			}
			d.snapshot = func() (*raftpb.Snapshot, error) {
				snap, err := d.sound.Snapshot()
				if restarted && string(snap.GetData()) == "state" {
					return withoutData(snap), err
				}
				return snap, err
			}
			delaysSnapshots(nil)(d)
			d.restart = func() { restarted = true }
		}, `but was created with "state"`},
		"keeps an old configuration":   {keepsFirstConf, "rule SnapshotMatchesIndex"},
		"keeps it in a newer snapshot": {all(atCommit, keepsFirstConf), "rule SnapshotMatchesIndex"},
		"keeps it on demand":           {all(followsCommit, delaysSnapshots(nil), keepsFirstConf), "rule SnapshotMatchesIndex"},
		"starts with a newer configuration than its snapshot": {func(d *design) {
			var latest *raftpb.ConfState
			d.createSnapshot = func(i uint64, cs *raftpb.ConfState) error {
				latest = cs
				if _, err := d.sound.Snapshot(); err == nil {
					return nil
				}
				return d.sound.CreateSnapshot(i, cs)
			}
			d.compact = func(uint64) error { return nil }
			d.initialState = func() (*raftpb.HardState, *raftpb.ConfState, error) {
				hs, cs, err := d.sound.InitialState()
				if snap, _ := d.sound.Snapshot(); indexOf(snap) < 6 {
					cs = cmp.Or(latest, cs)
				}
				return hs, cs, err
			}
		}, "implement raft.AppliedStorage"},
		"loads no vote": {func(d *design) {
			loadsInitialStateOnce(d)
			load := d.restart
			d.restart = func() {
				load()
				if hs, _, _ := d.InitialState(); hs != nil && hs.Vote != 1 {
					hs.Vote = 0
				}
			}
		}, "rule KeepAcknowledged"},
		"cannot read two files after a restart": {func(d *design) {
			restarted := false
			d.restart = func() { restarted = true }
			d.entries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
				if restarted && lo%16 > 1 && lo/16 != (hi-1)/16 {
					return nil, io.ErrUnexpectedEOF
				}
				return d.sound.Entries(lo, hi, maxBytes)
			}
		}, "Entries(2, 17, no limit) fails"},
		"cannot read during a write": {writesSlowly(func(write, uint64) bool { return true }), "during a concurrent write, Entries("},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, firstFailure(t, func() Store { return newDesign(c.change) }), c.want)
		})
	}
}
