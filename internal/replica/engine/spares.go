package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A follower is spare if a majority of the members usually stores an entry before this follower
// does. No caller waits for the disk of such a follower. The leader sends it entries in a
// FrameSpare, which allows it to sync a few appends together.
//
// If another follower fails, the majority needs the spare one again. The leader notices this when
// the spare follower acknowledges an entry that is not committed yet.

// spares says which syncs may be delayed.
type spares struct {
	urgentIndex uint64    // on a follower: entries up to this index must be synced at once
	syncDelayed bool      // on a follower: the sync of the latest write may be delayed
	followers   []uint64  // on a leader: the followers that may delay their syncs
	inline      [2]uint64 // the first elements of followers, to save an allocation
}

func (s *spares) add(follower uint64) {
	if s.followers == nil {
		s.followers = s.inline[:0]
	}
	s.followers = append(s.followers, follower)
}

func (s *spares) forget() { s.followers = s.followers[:0] }

func (s *spares) releaseMemory() { s.followers = unlessEmpty(s.followers) }

// delaySync decides whether the sync of this Ready is delayed, because no caller waits for it. That
// is so only on a follower, and only if the leader sent all the entries in a FrameSpare.
func (g *Group) delaySync(rd *raft.Ready) (delayed bool) {
	g.spares.syncDelayed = !g.leader.isSelf && g.writes.termAndVoteMark != rd.Mark && len(rd.Entries) > 0 &&
		rd.Entries[0].Index > g.spares.urgentIndex && !g.isWatched()
	return g.spares.syncDelayed
}

// isWatched reports whether a caller on this member waits for the state machine.
func (g *Group) isWatched() bool { return g.reads.pending() || g.notices.waiters.Load() > 0 }

// endSyncDelay makes a delayed write urgent if reads are waiting. The reads may need the entries of
// that write, and the state machine applies only durable entries.
func (g *Group) endSyncDelay() {
	if g.spares.syncDelayed && g.writes.writingMark != 0 && g.isWatched() {
		g.spares.syncDelayed = false
		g.engine.batch().Urgent = true // an urgent batch ends the delay, even if the batch is empty
	}
}

// isSpare reports whether the receiver of a message may delay the sync of the message's entries.
// The receiver must be a spare follower, and no call made on that follower may wait for the
// entries. There must also be few entries: with many, a delay would save nothing.
func (g *Group) isSpare(m *raftpb.Message) bool {
	return m.Type == raftpb.MsgApp && m.Index == g.applying.index && len(m.Entries) <= fewEntries && g.notices.firstUrgent == 0 &&
		slices.Contains(g.spares.followers, m.To)
}

// noteSpare is called before this member handles a message. A follower records the last entry whose
// sync must not be delayed. A leader records which followers are spare: those that acknowledge
// entries only after they are committed.
func (g *Group) noteSpare(f *wire.Frame) {
	switch m := f.Message; {
	case m.Type == raftpb.MsgApp && f.Kind != wire.FrameSpare:
		g.spares.urgentIndex = max(g.spares.urgentIndex, m.Index+uint64(len(m.Entries)))
	case m.Type != raftpb.MsgAppResp || m.Reject || !g.leader.isSelf:
	case m.Index > g.applying.index: // the entry may not be committed yet
		g.spares.followers = slices.DeleteFunc(g.spares.followers, func(id uint64) bool { return id == m.From })
	case !slices.Contains(g.spares.followers, m.From):
		g.spares.add(m.From)
	}
}
