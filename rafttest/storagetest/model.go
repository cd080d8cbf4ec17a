package storagetest

import (
	"math"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// testModel makes random calls that a member could make. If one fails, rapid searches for the shortest sequence.
func (sub *subject) testModel(t testing.TB) {
	rapid.Check(t, func(rt *rapid.T) {
		clear(sub.createdData)
		sub.tryOn(rt, sub.open(t), func(tr *trial) {
			m := model{tr}
			actions := map[string]func(*rapid.T){
				"":                m.readRange,
				"append":          m.append,
				"commit":          m.commit,
				"vote":            m.vote,
				"create snapshot": m.createSnapshot,
				"compact":         m.compact,
				"install":         m.install,
			}
			if len(sub.crashes) > 0 {
				actions["reopen"] = m.reopen
			}
			rt.Repeat(actions)
		})
	})
}

// model draws the calls of a trial.
type model struct{ *trial }

func index(rt *rapid.T, name string, low, high uint64) uint64 {
	return rapid.Uint64Range(low, high).Draw(rt, name)
}

// drawEntries draws some entries. Their terms are in [low, high], and never decrease.
func drawEntries(rt *rapid.T, first, low, high uint64, atLeast int) []*raftpb.Entry {
	var entries []*raftpb.Entry
	for i := range rapid.IntRange(atLeast, 5).Draw(rt, "count") {
		low = index(rt, "entry term", low, high)
		entries = append(entries, randomEntry(first+uint64(i), low))
	}
	return entries
}

// randomEntry returns the same entry for the same index and term, because a store may rely on that (Log Matching, §5.3).
func randomEntry(index, term uint64) *raftpb.Entry {
	rng := rand.New(rand.NewPCG(index, term))
	data := make([]byte, max(0, rng.IntN(48)-8))
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	if rng.IntN(2) == 0 {
		return confChange(index, term, data)
	}
	return &raftpb.Entry{Index: index, Term: term, Data: data}
}

// hard returns a copy of the hard state. Its term is higher if a new leader is drawn, or if there was none.
func (m model) hard(rt *rapid.T) *raftpb.HardState {
	hard := &raftpb.HardState{}
	if m.saved.hard != nil {
		hard = proto.CloneOf(m.saved.hard)
	}
	if rapid.Bool().Draw(rt, "new leader") || hard.Term == 0 {
		hard.Term++
		hard.Vote = raft.None
	}
	return hard
}

// conflicts reports whether the log lacks the entry with this index and term.
func (m model) conflicts(index, term uint64) bool {
	return index > m.saved.last() || m.saved.term(index) != term
}

func (m model) append(rt *rapid.T) {
	hard := m.hard(rt)
	from := index(rt, "from", hard.Commit+1, m.saved.last()+1)
	entries := drawEntries(rt, from, max(m.saved.term(from-1), 1), hard.Term, 1)
	if !m.conflicts(from, entries[0].Term) {
		rt.Skip("the log has that entry")
	}
	m.do(write{entries: entries, hs: hard})
}

func (m model) commit(rt *rapid.T) {
	hard := m.hard(rt)
	hard.Commit = index(rt, "commit", hard.Commit, m.saved.last())
	m.do(write{hs: hard})
}

func (m model) vote(rt *rapid.T) {
	old := m.saved.hard
	m.do(write{hs: &raftpb.HardState{
		Term:        old.GetTerm() + index(rt, "terms", 1, 3),
		Vote:        index(rt, "vote", 0, 5),
		Commit:      old.GetCommit(),
		Incarnation: old.GetIncarnation() + index(rt, "restarts", 0, 1),
		CatchUp:     rapid.SampledFrom([]uint64{0, old.GetCommit() + 5}).Draw(rt, "catch-up"),
	}})
}

func drawConf(rt *rapid.T, index uint64) *raftpb.ConfState {
	if rapid.Bool().Draw(rt, "joint") {
		return confAt(index)
	}
	return &raftpb.ConfState{Voters: []uint64{100 + index}}
}

func (m model) createSnapshot(rt *rapid.T) {
	var changes []uint64
	for i := m.snapIndex + 1; i <= m.saved.hard.GetCommit(); i++ {
		if m.saved.entry(i).Type != raftpb.EntryNormal {
			changes = append(changes, i)
		}
	}
	if len(changes) == 0 {
		rt.Skip("no configuration change to apply")
	}
	i := rapid.SampledFrom(changes).Draw(rt, "index")
	m.do(createSnapshot{i, drawConf(rt, i)})
}

func (m model) compact(rt *rapid.T) {
	covered := m.saved.lastGiven().GetIndex()
	if m.compacted >= covered {
		rt.Skip("nothing to compact")
	}
	m.do(compact{index(rt, "index", m.compacted+1, covered)})
}

func (m model) install(rt *rapid.T) {
	hard := m.hard(rt)
	term := index(rt, "snapshot term", max(m.saved.term(hard.Commit), 1), hard.Term)
	hard.Commit += index(rt, "ahead", 1, 6)
	if !m.conflicts(hard.Commit, term) {
		rt.Skip("the log has the snapshot's last entry")
	}
	snap := snapshot(hard.Commit, term)
	snap.Metadata.ConfState = drawConf(rt, hard.Commit)
	m.do(write{snap: snap, entries: drawEntries(rt, hard.Commit+1, term, hard.Term, 0), hs: hard})
}

// reopen crashes the store. It saves a vote or entries first, because a store may postpone a lone commit index.
func (m model) reopen(rt *rapid.T) {
	last := m.saved.last()
	if m.saved.hard == nil || rapid.Bool().Draw(rt, "save a hard state") {
		m.vote(rt)
	} else {
		m.do(write{entries: drawEntries(rt, last+1, max(m.saved.term(last), 1), m.saved.hard.Term, 1)})
	}
	m.crashIfSupported()
}

func (m model) readRange(rt *rapid.T) {
	first := max(m.openedAt, m.saved.start) + 1
	if first > m.saved.last() {
		return
	}
	lo := index(rt, "lo", first, m.saved.last())
	hi := index(rt, "hi", lo+1, m.saved.last()+1)
	limit := rapid.OneOf(rapid.Uint64Range(0, 200), rapid.Just(uint64(math.MaxUint64))).Draw(rt, "limit")
	m.entries(span{lo, hi, limit})
}
