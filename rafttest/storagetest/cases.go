package storagetest

import (
	"bytes"
	"fmt"
	"math"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// run returns successive entries with these terms. The first entry has the given index. The data of
// each entry name its index and term.
func run(first uint64, terms ...uint64) []*raftpb.Entry {
	var entries []*raftpb.Entry
	for i, term := range terms {
		index := first + uint64(i)
		entries = append(entries, &raftpb.Entry{
			Index: index,
			Term:  term,
			Data:  fmt.Appendf(nil, "entry %d of term %d", index, term),
		})
	}
	return entries
}

func hardState(term, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: term, Vote: 1, Commit: commit}
}

func snapshot(index, term uint64) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index:     index,
		Term:      term,
		ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}}
}

func mustSave(t tester, s Store, snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) {
	t.Helper()
	w := write{snap: snap, entries: entries, hs: hs}
	require.NoError(t, w.invoke(s), "%v", w)
}

func mustCreateSnapshot(t tester, s Store, index uint64, cs *raftpb.ConfState) {
	t.Helper()
	require.NoError(t, s.CreateSnapshot(index, cs), "CreateSnapshot(%d, {%v})", index, cs)
}

func mustCompact(t tester, s Store, index uint64) {
	t.Helper()
	require.NoError(t, s.Compact(index), "Compact(%d)", index)
}

func requireGapRefused(t tester, s Store, entries []*raftpb.Entry, hs *raftpb.HardState) {
	t.Helper()
	last, err := s.LastIndex()
	require.NoError(t, err, "LastIndex()")
	var indexes []uint64
	for _, e := range entries {
		indexes = append(indexes, e.Index)
	}
	require.Error(t, s.Save(nil, entries, hs), "Save must refuse entries with the indexes %v: the log ends at %d, so they leave a gap", indexes, last)
}

// saveLog saves entries, and a hard state with the term of the last entry.
func saveLog(t tester, s Store, entries []*raftpb.Entry, commit uint64) {
	t.Helper()
	mustSave(t, s, nil, entries, hardState(entries[len(entries)-1].GetTerm(), commit))
}

// requireLog checks that the log has exactly these entries. The parameters before and term are the
// index and the term of the entry that precedes them.
func requireLog(t tester, s Store, before, term uint64, entries []*raftpb.Entry) {
	last := before + uint64(len(entries))
	first, err := s.FirstIndex()
	require.NoError(t, err, "FirstIndex()")
	require.Equal(t, before+1, first, "FirstIndex() returns %d, want %d", first, before+1)
	got, err := s.LastIndex()
	require.NoError(t, err, "LastIndex()")
	require.Equal(t, last, got, "LastIndex() returns %d, want %d", got, last)
	requireTerm(t, s, before, term)
	for _, e := range entries {
		requireTerm(t, s, e.GetIndex(), e.GetTerm())
	}
	if before > 0 {
		_, err = s.Term(before - 1)
		require.ErrorIs(t, err, raft.ErrCompacted, "Term(%d)", before-1)
	}
	_, err = s.Term(last + 1)
	require.ErrorIs(t, err, raft.ErrUnavailable, "Term(%d)", last+1)
	_, err = s.Entries(before, last+1, math.MaxUint64)
	require.ErrorIs(t, err, raft.ErrCompacted, "Entries(%d, %d, no limit)", before, last+1)
	_, err = s.Entries(last+1, last+2, math.MaxUint64)
	require.ErrorIs(t, err, raft.ErrUnavailable, "Entries(%d, %d, no limit)", last+1, last+2)
	if len(entries) > 0 {
		requireEntries(t, s, before+1, last+1, math.MaxUint64, entries)
	}
}

func requireTerm(t tester, s Store, index, term uint64) {
	got, err := s.Term(index)
	require.NoError(t, err, "Term(%d)", index)
	require.Equal(t, term, got, "Term(%d) returns %d, want %d", index, got, term)
}

func requireEntries(t tester, s Store, lo, hi, maxBytes uint64, want []*raftpb.Entry) {
	got, err := s.Entries(lo, hi, maxBytes)
	source := fmt.Sprintf("Entries(%d, %d, %d)", lo, hi, maxBytes)
	require.NoError(t, err, source)
	requireSame(t, source, want, got)
}

// requireSame compares entries. source names the call that has returned got.
func requireSame(t tester, source string, want, got []*raftpb.Entry) {
	if len(got) != len(want) {
		require.Failf(t, "entries differ", "%s: want %s, got %s", source, describeEntries(want), describeEntries(got))
	}
	for i := range want {
		// Entries may be large, so the message is only formatted if it is needed.
		if !proto.Equal(want[i], got[i]) {
			require.Failf(t, "entries differ", "%s: want %v, got %v", source, brief(want[i]), brief(got[i]))
		}
	}
}

func brief(e *raftpb.Entry) string {
	data := e.GetData()
	return fmt.Sprintf("%v %d of term %d, %d bytes %q", e.GetType(), e.GetIndex(), e.GetTerm(), len(data), data[:min(len(data), 40)])
}

func testEmpty(t tester, s Store) {
	requireLog(t, s, 0, 0, nil)
	_, err := s.Snapshot()
	require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable, "Snapshot() of a store without one")
	hs, cs, err := s.InitialState()
	require.NoError(t, err, "InitialState()")
	require.Zero(t, proto.Size(hs), "InitialState() of an empty store returns the hard state %v", hs)
	require.Zero(t, proto.Size(cs), "InitialState() of an empty store returns the configuration %v", cs)
}

func testHalfOpen(t tester, s Store) {
	log := run(1, 1, 1, 2, 2, 3)
	saveLog(t, s, log, 0)
	for lo := uint64(1); lo <= 5; lo++ {
		for hi := lo + 1; hi <= 6; hi++ {
			requireEntries(t, s, lo, hi, math.MaxUint64, log[lo-1:hi-1])
		}
	}
}

func testAtLeastOne(t tester, s Store) {
	log := run(1, 1, 1, 2)
	saveLog(t, s, log, 0)
	for lo := uint64(1); lo <= 3; lo++ {
		for _, limit := range []uint64{0, 1, uint64(raftpb.EntrySize(log[lo-1])) - 1} {
			requireEntries(t, s, lo, 4, limit, log[lo-1:lo])
		}
	}
}

func testLimit(t tester, s Store) {
	log := run(1, 1, 1, 2, 2, 3)
	log[1].Data = bytes.Repeat([]byte{'x'}, 200) // the encoded length takes two bytes
	saveLog(t, s, log, 0)
	for n := 2; n <= len(log); n++ {
		exact := uint64(raftpb.EntriesSize(log[:n]))
		requireEntries(t, s, 1, 6, exact-1, log[:n-1])
		requireEntries(t, s, 1, 6, exact, log[:n])
		requireEntries(t, s, 1, 6, exact+1, log[:n])
	}
}

func testBounds(t tester, s Store) {
	log := run(1, 1, 1, 2, 2, 3, 3)
	saveLog(t, s, log, 4)
	mustCreateSnapshot(t, s, 3, snapshot(3, 2).Metadata.ConfState)
	mustCompact(t, s, 3)
	for _, c := range []struct {
		lo, hi uint64
		err    error
	}{
		{0, 1, raft.ErrCompacted},
		{1, 2, raft.ErrCompacted},
		{3, 4, raft.ErrCompacted},
		{3, 6, raft.ErrCompacted},
		{4, 8, raft.ErrUnavailable},
		{6, 8, raft.ErrUnavailable},
		{7, 8, raft.ErrUnavailable},
		{8, 9, raft.ErrUnavailable},
	} {
		_, err := s.Entries(c.lo, c.hi, math.MaxUint64)
		require.ErrorIs(t, err, c.err, "Entries(%d, %d, no limit)", c.lo, c.hi)
	}
	requireLog(t, s, 3, 2, log[3:])
}

func testFields(t tester, s Store) {
	log := []*raftpb.Entry{
		{Index: 1, Term: 1},
		{Index: 2, Term: 1, Data: []byte{0}},
		{Index: 3, Term: 1, Type: raftpb.EntryConfChange, Data: []byte{0xff, 0, 0xfe}},
		{Index: 4, Term: 7, Type: raftpb.EntryConfChangeV2},
		{Index: 5, Term: math.MaxUint64, Data: []byte("last")},
	}
	saveLog(t, s, log, 0)
	requireLog(t, s, 0, 0, log)
}

func testLarge(t tester, s Store) {
	log := run(1, 1, 1, 1, 1)
	for i, size := range []int{1 << 20, 0, 5<<20 + 1, 1<<16 - 1} {
		log[i].Data = bytes.Repeat([]byte{byte('a' + i)}, size)
	}
	saveLog(t, s, log, 0)
	requireLog(t, s, 0, 0, log)
	requireEntries(t, s, 1, 5, 2<<20, log[:2])
}

func testReplace(t tester, s Store) {
	old := run(1, 1, 1, 1, 1, 1, 1)
	saveLog(t, s, old, 2)
	replaced := append(run(1, 1, 1, 1), run(4, 2)...)
	saveLog(t, s, replaced[3:], 2)
	requireLog(t, s, 0, 0, replaced)
	saveLog(t, s, run(5, 2, 3), 2)
	requireLog(t, s, 0, 0, append(replaced, run(5, 2, 3)...))
	// Replace all entries that are not committed.
	saveLog(t, s, run(3, 4), 2)
	requireLog(t, s, 0, 0, append(old[:2:2], run(3, 4)...))
}

func testOverlap(t tester, s Store) {
	saveLog(t, s, run(1, 1, 1, 2, 2), 1)
	saveLog(t, s, run(2, 1, 2, 2, 3), 1)
	requireLog(t, s, 0, 0, run(1, 1, 1, 2, 2, 3))
}

func testGap(t tester, s Store) {
	log := run(1, 1, 1)
	saveLog(t, s, log, 0)
	requireGapRefused(t, s, run(4, 1), hardState(1, 0))
	requireGapRefused(t, s, append(run(3, 1), run(5, 1)...), hardState(1, 0))
	requireLog(t, s, 0, 0, log)
}

func testHardState(t tester, s Store) {
	saveLog(t, s, run(1, 1, 1, 1), 0)
	states := []*raftpb.HardState{
		{Term: 1, Vote: 1, Commit: 1, Incarnation: 1},
		{Term: 1, Vote: 1, Commit: 2, Incarnation: 2},
		{Term: 5, Commit: 2, Incarnation: 2},
		{Term: 5, Vote: 3, Commit: 2, Incarnation: 2, CatchUp: 7},
		{Term: math.MaxUint64, Vote: math.MaxUint64, Commit: 3, Incarnation: math.MaxUint64, CatchUp: math.MaxUint64},
	}
	for _, want := range states {
		mustSave(t, s, nil, nil, want)
		requireHardState(t, s, want)
	}
	// Without a hard state, Save keeps the old one.
	mustSave(t, s, nil, run(4, 1<<62), nil)
	requireHardState(t, s, states[len(states)-1])
}

func requireHardState(t tester, s Store, want *raftpb.HardState) {
	got, _, err := s.InitialState()
	require.NoError(t, err, "InitialState()")
	require.True(t, equalOrEmpty(want, got), "InitialState(): want hard state %v, got %v", want, got)
}

// equalOrEmpty compares messages. nil equals an empty message.
func equalOrEmpty(a, b proto.Message) bool {
	return proto.Equal(a, b) || proto.Size(a) == 0 && proto.Size(b) == 0
}

func requireConfState(t tester, s Store, want *raftpb.ConfState) {
	_, got, err := s.InitialState()
	require.NoError(t, err, "InitialState()")
	require.True(t, equalOrEmpty(want, got), "InitialState(): want configuration %v, got %v", want, got)
}

func requireSnapshot(t tester, s Store, want *raftpb.SnapshotMetadata) {
	got, err := s.Snapshot()
	require.NoError(t, err, "Snapshot()")
	require.True(t, proto.Equal(want, got.GetMetadata()), "Snapshot(): want snapshot %v, got %v", want, got.GetMetadata())
}
