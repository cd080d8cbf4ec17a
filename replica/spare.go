package replica

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// A follower is spare if a majority of the members usually stores an entry before this follower
// does. No caller waits for the disk of such a follower. The leader sends it entries in a
// frameSpare, which allows it to sync a few appends together.
//
// If another follower fails, the majority needs the spare one again. The leader notices this when
// the spare follower acknowledges an entry that is not committed yet.

// mayDelaySync reports whether the sync of this Ready may be delayed, because no caller waits for
// it. That is so only on a follower, and only if the leader sent all the entries in a frameSpare.
func (g *group) mayDelaySync(rd *raft.Ready) bool {
	return !g.leads && g.termAndVoteMark != rd.Mark && len(rd.Entries) > 0 && rd.Entries[0].Index > g.urgentIndex && !g.reads.pending()
}

// endSyncDelay makes a delayed write urgent if reads are waiting. The reads may need the entries of
// that write, and the state machine applies only durable entries.
func (g *group) endSyncDelay() {
	if g.syncDelayed && g.writingMark != 0 && g.reads.pending() {
		g.syncDelayed = false
		g.engine.batch().urgent = true // an urgent batch ends the delay, even if the batch is empty
	}
}

// isSpare reports whether the receiver of a message may delay the sync of the message's entries.
// The receiver must be a spare follower, and no call made on that follower may wait for the
// entries. There must also be few entries: with many, a delay would save nothing.
func (g *group) isSpare(m *raftpb.Message) bool {
	return m.Type == raftpb.MsgApp && m.Index == g.applyingIndex && len(m.Entries) <= fewEntries && g.notices.firstUrgent == 0 &&
		slices.Contains(g.spares, m.To)
}

// noteSpare is called before this member handles a message. A follower records the last entry whose
// sync must not be delayed. A leader records which followers are spare: those that acknowledge
// entries only after they are committed.
func (g *group) noteSpare(f *frame) {
	switch m := f.message; {
	case m.Type == raftpb.MsgApp && f.kind != frameSpare:
		g.urgentIndex = max(g.urgentIndex, m.Index+uint64(len(m.Entries)))
	case m.Type != raftpb.MsgAppResp || m.Reject || !g.leads:
	case m.Index > g.applyingIndex: // the entry may not be committed yet
		g.spares = slices.DeleteFunc(g.spares, func(id uint64) bool { return id == m.From })
	case !slices.Contains(g.spares, m.From):
		g.spares = append(g.spares, m.From)
	}
}
