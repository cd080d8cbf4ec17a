// Package strictstore tests what MemoryStorage and raftlog promise beyond the needs of the core: they refuse
// wrong calls, return exact errors, and compact exactly as told. Package storagetest demands none of that.
package strictstore

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// Run tests the stores that open returns, which must be empty.
func Run(t *testing.T, open func(*testing.T) storagetest.Store) {
	t.Run("an empty store", func(t *testing.T) {
		s := open(t)
		requireLog(t, s, 0, nil)
		_, err := s.Snapshot()
		require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable)
	})
	for name, test := range map[string]func(*testing.T, storagetest.Store){
		"wrong calls are refused and change nothing":          testRefusals,
		"entries are returned as long as they fit":            testLimit,
		"appending to a result does not change the log":       testAppendToResult,
		"a snapshot replaces even a log that agrees with it":  testMatchingSnapshot,
		"a snapshot and a compaction are exact, also on disk": testCompaction,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			require.NoError(t, s.Save(nil, entries(1, 8), hard))
			require.NoError(t, s.CreateSnapshot(5, conf))
			require.NoError(t, s.Compact(3))
			test(t, s)
		})
	}
}

var (
	hard = &raftpb.HardState{Term: 1, Vote: 1, Commit: 6}
	conf = &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
)

// entries returns the entries from first to last. The encoded length of some takes two bytes.
func entries(first, last uint64) (log []*raftpb.Entry) {
	for i := first; i <= last; i++ {
		log = append(log, &raftpb.Entry{Index: i, Term: 1, Data: bytes.Repeat([]byte{byte(i)}, 25*int(i))})
	}
	return log
}

func snapshot(index uint64) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: index, Term: 1, ConfState: conf}}
}

// requireLog checks the entries that follow start, and the errors on both sides of them.
func requireLog(t *testing.T, s storagetest.Store, start uint64, want []*raftpb.Entry) {
	t.Helper()
	last := start + uint64(len(want))
	got, err := s.FirstIndex()
	require.NoError(t, err)
	require.Equal(t, start+1, got, "FirstIndex")
	got, err = s.LastIndex()
	require.NoError(t, err)
	require.Equal(t, last, got, "LastIndex")
	for i := range start {
		_, err = s.Term(i)
		require.ErrorIs(t, err, raft.ErrCompacted, "Term(%d)", i)
	}
	_, err = s.Term(last + 1)
	require.ErrorIs(t, err, raft.ErrUnavailable)
	for lo := range last + 3 {
		for hi := lo + 1; hi <= last+3; hi++ {
			switch _, err = s.Entries(lo, hi, math.MaxUint64); {
			case lo <= start && hi <= last+1:
				require.ErrorIs(t, err, raft.ErrCompacted, "Entries(%d, %d)", lo, hi)
			case lo > start && hi > last+1:
				require.ErrorIs(t, err, raft.ErrUnavailable, "Entries(%d, %d)", lo, hi)
			case lo > start:
				requireEntries(t, s, lo, hi, math.MaxUint64, want[lo-start-1:hi-start-1])
			}
		}
	}
}

func requireEntries(t *testing.T, s storagetest.Store, lo, hi, maxBytes uint64, want []*raftpb.Entry) {
	t.Helper()
	got, err := s.Entries(lo, hi, maxBytes)
	require.NoError(t, err)
	require.True(t, proto.Equal(&raftpb.Message{Entries: want}, &raftpb.Message{Entries: got}), "Entries(%d, %d, %d) = %v", lo, hi, maxBytes, got)
}

func requireState(t *testing.T, s storagetest.Store, want *raftpb.HardState, snapIndex uint64) {
	t.Helper()
	hs, cs, err := s.InitialState()
	require.NoError(t, err)
	require.True(t, proto.Equal(want, hs), "%v", hs)
	require.True(t, proto.Equal(conf, cs), "%v", cs)
	snap, err := s.Snapshot()
	require.NoError(t, err)
	require.True(t, proto.Equal(snapshot(snapIndex).Metadata, snap.Metadata), "%v", snap)
}

func testRefusals(t *testing.T, s storagetest.Store) {
	other := &raftpb.HardState{Term: 2, Commit: 6}
	require.Error(t, s.Save(nil, entries(10, 10), other), "a gap before the entries")
	require.Error(t, s.Save(nil, append(entries(9, 9), entries(11, 11)...), other), "a gap between them")
	require.Error(t, s.Save(snapshot(20), entries(22, 22), other), "a gap after the snapshot")
	for _, i := range []uint64{1, 4, 5} {
		require.ErrorIs(t, s.Save(snapshot(i), nil, other), raft.ErrSnapOutOfDate, "a received snapshot at %d", i)
		require.ErrorIs(t, s.CreateSnapshot(i, conf), raft.ErrSnapOutOfDate, "CreateSnapshot(%d)", i)
	}
	for _, i := range []uint64{0, 1, 3} {
		require.ErrorIs(t, s.Compact(i), raft.ErrCompacted, "Compact(%d)", i)
	}
	require.ErrorIs(t, s.Compact(9), raft.ErrUnavailable)
	require.ErrorIs(t, s.CreateSnapshot(9, conf), raft.ErrUnavailable)
	requireLog(t, s, 3, entries(4, 8))
	requireState(t, s, hard, 5)
}

func testLimit(t *testing.T, s storagetest.Store) {
	for last := uint64(5); last <= 8; last++ {
		exact := uint64(raftpb.EntriesSize(entries(4, last)))
		requireEntries(t, s, 4, 9, exact-1, entries(4, last-1))
		requireEntries(t, s, 4, 9, exact, entries(4, last))
		requireEntries(t, s, 4, 9, exact+1, entries(4, last))
	}
}

func testAppendToResult(t *testing.T, s storagetest.Store) {
	for _, limit := range []uint64{0, math.MaxUint64} {
		got, err := s.Entries(4, 7, limit)
		require.NoError(t, err)
		_ = append(got, &raftpb.Entry{})
		requireLog(t, s, 3, entries(4, 8))
	}
}

func testMatchingSnapshot(t *testing.T, s storagetest.Store) {
	next := &raftpb.HardState{Term: 1, Vote: 1, Commit: 7}
	require.NoError(t, s.Save(snapshot(7), nil, next))
	requireLog(t, s, 7, nil)
	requireState(t, s, next, 7)
}

func testCompaction(t *testing.T, s storagetest.Store) {
	require.NoError(t, s.CreateSnapshot(6, conf))
	requireLog(t, s, 3, entries(4, 8))
	requireState(t, s, hard, 6)
	require.NoError(t, s.Compact(4))
	require.NoError(t, s.Save(nil, entries(9, 9), nil))
	if r, ok := s.(storagetest.Reopener); ok {
		var err error
		s, err = r.Reopen()
		require.NoError(t, err)
	}
	requireLog(t, s, 4, entries(5, 9))
	requireState(t, s, hard, 6)
	require.NoError(t, s.Compact(6))
	requireLog(t, s, 6, entries(7, 9))
}
