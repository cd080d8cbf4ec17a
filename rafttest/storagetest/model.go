package storagetest

import (
	"math"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// testModel makes random writes that raft could make, and compares the store with a model of its
// content.
func testModel(rt *rapid.T, s Store) {
	m := &model{store: s, hard: &raftpb.HardState{}}
	defer func() { closeStore(rt, m.store) }()
	actions := map[string]func(*rapid.T){
		"":                m.check,
		"append":          m.append,
		"commit":          m.commit,
		"vote":            m.vote,
		"create snapshot": m.createSnapshot,
		"compact":         m.compact,
		"install":         m.install,
	}
	if _, ok := s.(Reopener); ok {
		actions["reopen"] = m.reopen
	}
	rt.Repeat(actions)
}

// model is the expected content of the store.
type model struct {
	store Store

	entryLog
	hard *raftpb.HardState
	snap *raftpb.SnapshotMetadata // nil before the first snapshot
}

func index(rt *rapid.T, name string, low, high uint64) uint64 {
	return rapid.Uint64Range(low, high).Draw(rt, name)
}

// entries draws some entries. Their terms are in [low, high], and never decrease.
func entries(rt *rapid.T, first, low, high uint64, atLeast int) []*raftpb.Entry {
	var entries []*raftpb.Entry
	for i := range rapid.IntRange(atLeast, 5).Draw(rt, "count") {
		term := index(rt, "entry term", low, high)
		low = term
		entries = append(entries, &raftpb.Entry{
			Index: first + uint64(i),
			Term:  term,
			Type:  rapid.SampledFrom([]raftpb.EntryType{raftpb.EntryNormal, raftpb.EntryConfChangeV2}).Draw(rt, "type"),
			Data:  rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(rt, "data"),
		})
	}
	return entries
}

func (m *model) append(rt *rapid.T) {
	from := index(rt, "from", max(m.hard.GetCommit(), m.start)+1, m.last()+1)
	hard := proto.CloneOf(m.hard)
	if rapid.Bool().Draw(rt, "new leader") || hard.Term == 0 {
		hard.Term = hard.Term + 1
		hard.Vote = raft.None
	}
	entries := entries(rt, from, max(m.term(from-1), 1), hard.Term, 1)
	mustSave(ruled{rt, rule.ReadBack}, m.store, nil, entries, hard)
	m.log = append(m.log[:from-m.start-1:from-m.start-1], entries...)
	m.hard = hard
}

func (m *model) commit(rt *rapid.T) {
	hard := proto.CloneOf(m.hard)
	hard.Commit = index(rt, "commit", hard.Commit, m.last())
	m.saveHard(rt, hard)
}

func (m *model) vote(rt *rapid.T) {
	m.saveHard(rt, &raftpb.HardState{
		Term:        m.hard.GetTerm() + index(rt, "terms", 1, 3),
		Vote:        index(rt, "vote", 0, 5),
		Commit:      m.hard.GetCommit(),
		Incarnation: index(rt, "incarnation", 0, 5),
		CatchUp:     index(rt, "catch-up", 0, 5),
	})
}

func (m *model) saveHard(rt *rapid.T, hard *raftpb.HardState) {
	mustSave(ruled{rt, rule.ReadBack}, m.store, nil, nil, hard)
	m.hard = hard
}

func (m *model) createSnapshot(rt *rapid.T) {
	low := max(m.snap.GetIndex(), m.start) + 1
	if low > m.hard.GetCommit() {
		rt.Skip("nothing to apply")
	}
	i := index(rt, "index", low, m.hard.GetCommit())
	cs := &raftpb.ConfState{Voters: []uint64{1, index(rt, "voter", 2, 9)}}
	mustCreateSnapshot(ruled{rt, rule.ReadBack}, m.store, i, cs)
	m.snap = &raftpb.SnapshotMetadata{Index: i, Term: m.term(i), ConfState: cs}
}

func (m *model) compact(rt *rapid.T) {
	if m.start >= m.snap.GetIndex() {
		rt.Skip("nothing to compact")
	}
	i := index(rt, "index", m.start+1, m.snap.GetIndex())
	mustCompact(ruled{rt, rule.ReadBack}, m.store, i)
	m.startTerm = m.term(i)
	m.log = m.log[i-m.start:]
	m.start = i
}

func (m *model) install(rt *rapid.T) {
	snap := &raftpb.SnapshotMetadata{
		Index:     m.hard.GetCommit() + index(rt, "ahead", 1, 6),
		Term:      max(m.hard.GetTerm(), 1) + index(rt, "terms", 0, 2),
		ConfState: &raftpb.ConfState{Voters: []uint64{index(rt, "voter", 1, 9)}},
	}
	hard := proto.CloneOf(m.hard)
	hard.Term = snap.Term
	if snap.Term != m.hard.GetTerm() {
		hard.Vote = raft.None
	}
	hard.Commit = snap.Index
	entries := entries(rt, snap.Index+1, snap.Term, snap.Term, 0)
	mustSave(ruled{rt, rule.ReadBack}, m.store, &raftpb.Snapshot{Metadata: snap}, entries, hard)
	m.start = snap.Index
	m.startTerm = snap.Term
	m.log = entries
	m.hard, m.snap = hard, snap
}

// reopen crashes the store and opens it again. It calls Save first, because a crash may lose the
// effects of CreateSnapshot and Compact until the next Save.
func (m *model) reopen(rt *rapid.T) {
	if m.hard.GetTerm() == 0 || rapid.Bool().Draw(rt, "save a hard state") {
		m.vote(rt)
	} else {
		next := entries(rt, m.last()+1, max(m.term(m.last()), 1), m.hard.GetTerm(), 1)
		mustSave(ruled{rt, rule.ReadBack}, m.store, nil, next, nil)
		m.log = append(m.log[:len(m.log):len(m.log)], next...)
	}
	s, err := m.store.(Reopener).Reopen()
	require.NoError(ruled{rt, rule.KeepAcknowledged}, err, "Reopen()")
	m.store = s
	m.compare(ruled{rt, rule.KeepAcknowledged})
}

func (m *model) compare(t tester) {
	requireLog(t, m.store, m.start, m.startTerm, m.log)
	requireHardState(t, m.store, m.hard)
	requireConfState(t, m.store, m.snap.GetConfState())
	if m.snap == nil {
		_, err := m.store.Snapshot()
		require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable, "Snapshot() of a store without one")
	} else {
		requireSnapshot(t, m.store, m.snap)
	}
}

func (m *model) check(rt *rapid.T) {
	t := ruled{rt, rule.ReadBack}
	m.compare(t)
	if len(m.log) == 0 {
		return
	}
	lo := index(rt, "lo", m.start+1, m.last())
	hi := index(rt, "hi", lo+1, m.last()+1)
	limit := rapid.OneOf(rapid.Uint64Range(0, 200), rapid.Just(uint64(math.MaxUint64))).Draw(rt, "limit")
	want := m.log[lo-m.start-1 : hi-m.start-1]
	for len(want) > 1 && uint64(raftpb.EntriesSize(want)) > limit {
		want = want[:len(want)-1]
	}
	requireEntries(t, m.store, lo, hi, limit, want)
}
