package raft

import (
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// tailOf returns the tail of a log. It has one entry for each of these terms, from index 4 on.
func tailOf(terms ...uint64) unstable {
	u := unstable{offset: 4, writingIndex: 3, durable: 3}
	u.append(run(4, terms...)...)
	return u
}

func emptyLog(t require.TestingT) (*raftLog, *MemoryStorage) {
	storage := NewMemoryStorage()
	l, err := newRaftLog(storage, 0)
	require.NoError(t, err)
	return l, storage
}

// handOut hands out the next entries to be applied, as a Ready does.
func handOut(t require.TestingT, l *raftLog, limit uint64) []*raftpb.Entry {
	ents, err := l.nextCommitted(limit)
	require.NoError(t, err)
	if len(ents) > 0 {
		l.handOut(ents)
		l.releaseHandedOut()
	}
	return ents
}

// lent is a slice that was handed out, with a copy of its contents.
type lent struct {
	slice, copied []*raftpb.Entry
}

func lend(ents []*raftpb.Entry) lent { return lent{slice: ents, copied: slices.Clone(ents)} }

func (l lent) requireUnchanged(t require.TestingT) {
	for i, e := range l.copied {
		require.Same(t, e, l.slice[i], "element %d of a slice that was handed out", i)
	}
	require.Equal(t, len(l.slice), cap(l.slice), "an append to the slice would change the log")
}

func TestLogTailDurableOnlyGrows(t *testing.T) {
	u := tailOf(1, 1, 2)
	u.durableTo(5)
	u.durableTo(4)
	require.Equal(t, uint64(5), u.durable)
}

// After a snapshot is restored, the uncommitted entries of the old log must no longer count as
// durable, because they may conflict with the snapshot.
func TestLogTailRestore(t *testing.T) {
	for durable, want := range map[uint64]uint64{5: 5, 8: 6} {
		u := tailOf(1, 1, 2, 2, 2)
		u.writingIndex = 8
		u.durableTo(durable)
		u.restore(snapshotAt(20, 4), 6)
		require.Equal(t, want, u.durable)
	}
}

// watched returns n entries, and weak pointers that show whether the entries were freed.
func watched(first, n, size uint64) (ents []*raftpb.Entry, refs []weak.Pointer[raftpb.Entry]) {
	for i := range n {
		e := &raftpb.Entry{Index: first + i, Term: 1, Data: make([]byte, size)}
		ents = append(ents, e)
		refs = append(refs, weak.Make(e))
	}
	return ents, refs
}

func reachable(refs []weak.Pointer[raftpb.Entry]) (n int) {
	runtime.GC()
	for _, ref := range refs {
		if ref.Value() != nil {
			n++
		}
	}
	return n
}

func TestLogTailFreesStoredEntries(t *testing.T) {
	l, _ := emptyLog(t)
	ents, refs := watched(1, 100, 10)
	l.append(ents...)
	ents = nil
	require.Equal(t, 100, reachable(refs))

	l.writingIndex = l.last()
	l.durableTo(100)
	l.commitTo(100)
	require.Equal(t, 100, reachable(refs), "entries stay in memory until they are handed out to be applied")
	handOut(t, l, NoLimit)
	require.Zero(t, l.bytes)
	require.Zero(t, reachable(refs))
	runtime.KeepAlive(l)
}

func TestLogTailFreesEntriesUnderLoad(t *testing.T) {
	l, _ := emptyLog(t)
	var refs []weak.Pointer[raftpb.Entry]
	for i := range uint64(1000) {
		ents, ref := watched(i+1, 1, 10)
		refs = append(refs, ref...)
		l.append(ents...)
		// The newest entry (i+1) stays unwritten, so the tail is never empty.
		l.writingIndex = i
		l.durableTo(i)
		l.commitTo(i)
		if len(handOut(t, l, NoLimit)) > 0 {
			l.appliedTo(i)
		}
	}
	require.LessOrEqual(t, reachable(refs), 2*smallTail)
	runtime.KeepAlive(l)
}

func TestLogTailFreesLargeDurableEntries(t *testing.T) {
	const n, durable = 40, 30
	l, storage := emptyLog(t)
	ents, refs := watched(1, n, maxTailBytes/n+1)
	l.append(ents...)
	l.writingIndex = n
	// Store copies of the entries, so that the entries in memory can be freed. The copies have
	// other data, so the test can tell whether an entry comes from the storage.
	for _, e := range ents {
		require.NoError(t, storage.Append([]*raftpb.Entry{{Index: e.Index, Term: e.Term, Data: []byte("stored")}}))
	}
	ents = nil
	l.durableTo(durable)
	require.Equal(t, uint64(durable+1), l.offset, "the tail is too large to keep unapplied entries")
	require.Equal(t, n-durable, reachable(refs))
	l.commitTo(n)
	committed := handOut(t, l, NoLimit)
	require.Len(t, committed, durable)
	require.Equal(t, "stored", string(committed[0].Data))
	require.Equal(t, uint64(durable+1), l.offset)
}

func TestLogTailFreesManyDurableEntries(t *testing.T) {
	l, storage := emptyLog(t)
	many := run(1, slices.Repeat([]uint64{1}, int(maxEntries(maxTailBytes))+1)...)
	l.append(many...)
	require.NoError(t, storage.Append(many))
	l.writingIndex = l.last()
	l.durableTo(l.last())
	require.Equal(t, l.last()+1, l.offset)
}

func TestLogTailIsReleasedWhileApplyingIsFarBehind(t *testing.T) {
	for name, tt := range map[string]struct {
		applying uint64
		size     int
		offset   uint64
	}{
		"far behind":           {0, maxTailBytes / 4, 22},
		"almost there":         {15, maxTailBytes / 4, 21},
		"far behind but small": {0, 100, 21},
	} {
		t.Run(name, func(t *testing.T) {
			l := raftLog{unstable: unstable{offset: 21, durable: 21}, applyingIndex: tt.applying}
			l.unstable.append(&raftpb.Entry{Index: 21, Data: make([]byte, tt.size)}, &raftpb.Entry{Index: 22})
			l.releaseIfBehind()
			require.Equal(t, tt.offset, l.offset)
		})
	}
}

func TestLogTailKeepsSmallDurableEntries(t *testing.T) {
	l, _ := emptyLog(t)
	l.append(run(1, 1, 1, 1)...)
	l.writingIndex = 3
	l.durableTo(3)
	l.commitTo(2)
	require.Equal(t, []entryID{{1, 1}, {1, 2}}, names(handOut(t, l, NoLimit)), "the storage is not read")
	require.Equal(t, uint64(3), l.offset)
}

func TestLogLimitsEntriesToApply(t *testing.T) {
	size := uint64(raftpb.EntrySize(run(1, 1)[0]))
	newLog := func() *raftLog {
		l, _ := emptyLog(t)
		l.append(run(1, 1, 1, 1, 1, 1, 1)...)
		l.writingIndex = 6
		l.durableTo(5)
		l.commitTo(6)
		return l
	}
	handOut := func(l *raftLog, limit uint64) []entryID { return names(handOut(t, l, limit)) }
	t.Run("by bytes", func(t *testing.T) {
		l := newLog()
		require.Equal(t, []entryID{{1, 1}, {1, 2}}, handOut(l, 2*size))
		require.Empty(t, handOut(l, 2*size), "nothing is applied yet")
		l.appliedTo(1)
		require.Empty(t, handOut(l, 2*size), "the batch is applied in part")
		l.appliedTo(2)
		require.Equal(t, []entryID{{1, 3}, {1, 4}}, handOut(l, 2*size))
	})
	t.Run("by bytes, with several batches", func(t *testing.T) {
		l := newLog()
		require.Equal(t, []entryID{{1, 1}}, handOut(l, size))
		require.Equal(t, []entryID{{1, 2}}, handOut(l, 2*size))
		l.appliedTo(2)
		require.Zero(t, l.applying.orEmpty().bytes)
	})
	t.Run("at least one entry, of any size", func(t *testing.T) {
		l := newLog()
		require.Equal(t, []entryID{{1, 1}}, handOut(l, 1))
		require.Empty(t, handOut(l, 1))
		l.appliedTo(1)
		require.Equal(t, []entryID{{1, 2}}, handOut(l, 1))
	})
	t.Run("durable entries only", func(t *testing.T) {
		l := newLog()
		require.Equal(t, []entryID{{1, 1}, {1, 2}, {1, 3}, {1, 4}, {1, 5}}, handOut(l, NoLimit))
		require.Empty(t, handOut(l, NoLimit))
		l.durableTo(6)
		require.Equal(t, []entryID{{1, 6}}, handOut(l, NoLimit))
	})
}

func TestUnstableKeepsNoReleasedHugeEntry(t *testing.T) {
	u := unstable{offset: 1}
	huge := &raftpb.Entry{Index: 1, Data: make([]byte, hugeEntry)}
	released := weak.Make(huge)
	u.append(huge, &raftpb.Entry{Index: 2})
	u.release(1)
	runtime.GC()
	require.Nil(t, released.Value())
	require.Equal(t, uint64(2), u.entries[0].Index)
}
