package watch

import (
	"slices"

	"github.com/raft/raft/rafttest/internal/rule"
)

// keptRestores limits the memory of a member.
const keptRestores = 64

// A Restore is a restart or a received snapshot: a moment at which a state machine had to get its whole state.
// Every correct program has them. So one explains a failure only if that member's state is wrong from then on.
type Restore struct {
	// Finding says what has happened, and which rule applies.
	rule.Finding
	// Number counts the restores of the member, from 1.
	Number int
	// Index is the last entry that the state must have.
	Index uint64
	// Committed is Status.Committed at that time. The state cannot have later entries.
	Committed  uint64
	IsSnapshot bool
	// Replays is set for a restart without Config.Applied, after which a compacted log is replayed. That is right
	// only if the caller skips entries by itself, or its state happens to be that of the compaction.
	Replays bool
	// AssumesSnapshot is set for a restart without Config.Applied, right after a received snapshot. If a state machine
	// reports index 0, the core assumes that it has that snapshot.
	AssumesSnapshot bool
}

func (m *member) addRestore(r Restore) {
	if !m.counts() {
		return
	}
	old := m.signs.restores
	r.Number = 1
	if len(old) > 0 {
		r.Number = old[len(old)-1].Number + 1
	}
	r.Committed = m.cluster.committed.last()
	m.signs.restores = append(slices.Clip(old[max(0, len(old)+1-keptRestores):]), r)
}

func (m *member) noteSnapshot(index uint64) {
	m.addRestore(Restore{Index: index, IsSnapshot: true, Finding: m.finding(rule.ApplyInOrder, "got a Ready.Snapshot at index %d", index)})
}

// hasReceived reports whether a Ready had a snapshot at this index, also in an earlier run.
func (m *member) hasReceived(index uint64) bool {
	return slices.ContainsFunc(m.signs.restores, func(r Restore) bool { return r.IsSnapshot && r.Index == index })
}

func (m *member) noteRestart() {
	switch {
	case !m.start.appliedInConfig && m.hasReceived(m.applied):
		f := m.finding(rule.ResumeAtApplied, "restarted without Config.Applied, after it had stored a received snapshot at index %d", m.applied)
		m.addRestore(Restore{Index: m.applied, AssumesSnapshot: true, Finding: f})
	case m.reached > 0:
		m.addRestore(Restore{Index: m.applied, Finding: m.finding(rule.ResumeAtApplied, "restarted with Applied %d", m.applied)})
	}
}

// noteReplay adds to a restart that it lacked Config.Applied, although the log was compacted.
func (m *member) noteReplay() {
	r := m.editRestart()
	if r == nil {
		return
	}
	r.Replays = true
	if !r.AssumesSnapshot {
		r.Finding = m.finding(rule.ResumeAtApplied, "restarted without Config.Applied, so it was asked to apply its compacted log from index %d on, "+
			"which its state machine may not expect",
			m.start.first)
	}
}

// noteReplayBehind is like noteReplay, if the index of the stored snapshot is known. It is 0 if there is none.
func (m *member) noteReplayBehind(snapshot uint64) {
	if snapshot+1 >= m.start.first {
		return
	}
	if r := m.editRestart(); r != nil {
		r.Finding = m.finding(rule.CompactBehindSnapshot,
			"restarted with a log that is compacted up to index %d, but without Config.Applied or a snapshot that covers that index", m.start.first-1)
		r.Replays = true
		r.AssumesSnapshot = false
	}
}

// editRestart returns the last restore if it is a restart, or nil. It copies the list, which a Status may share.
func (m *member) editRestart() *Restore {
	last := len(m.signs.restores) - 1
	if last < 0 || m.signs.restores[last].IsSnapshot {
		return nil
	}
	m.signs.restores = slices.Clone(m.signs.restores)
	return &m.signs.restores[last]
}
