package engine

import (
	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// notices decides whether a leader sends a commit notice: an empty MsgApp that only announces
// a new commit index. Followers also learn the index from the next entries or heartbeat, so the
// notice is usually omitted. It is sent in three cases:
//   - Many entries are committed together.
//   - An urgent entry is committed: a change of the members, or a command forwarded by a follower.
//   - A follower's read needs a notice that was omitted (see tellReader).
type notices struct {
	// The indexes of the first and the last urgent entry whose commit notice was not sent yet, or 0.
	firstUrgent, lastUrgent uint64
	// lastCommit is the commit index at the last call of mayOmit.
	lastCommit uint64
	// knownBy is the tick by which heartbeats will have made up for all omitted commit notices.
	knownBy uint64
}

// If more than fewEntries entries are committed together, the leader tells its followers at once,
// so that they can apply these entries while they wait for the next ones.
const fewEntries = 8

func (n *notices) noteUrgent(index uint64) {
	if n.firstUrgent == 0 || index < n.firstUrgent {
		n.firstUrgent = index
	}
	n.lastUrgent = max(n.lastUrgent, index)
}

// mayOmit reports whether the followers can wait for a heartbeat to learn this commit index. It
// returns false if the index has not changed. In that case, an empty MsgApp is not a commit notice,
// and must be sent.
func (n *notices) mayOmit(commit uint64) bool {
	few := n.lastCommit < commit && commit <= n.lastCommit+fewEntries
	waited := n.firstUrgent != 0 && n.firstUrgent <= commit
	n.lastCommit = commit
	switch {
	case commit >= n.lastUrgent:
		n.firstUrgent, n.lastUrgent = 0, 0
	case commit >= n.firstUrgent:
		n.firstUrgent = commit + 1
	}
	return few && !waited
}

// omitted is called when a commit notice is not sent.
func (n *notices) omitted(now uint64) { n.knownBy = now + restAfter + heartbeatTicks }

// onlyCommits reports whether a message only announces the commit index. An empty MsgApp to a
// follower that is being probed does more: it finds out which entries the follower has.
func (g *Group) onlyCommits(m *raftpb.Message) (only bool) {
	if m.Type != raftpb.MsgApp || len(m.Entries) > 0 {
		return false
	}
	g.rn.WithProgress(func(p raft.PeerStatus) { only = only || p.ID == m.To && p.State == progress.Replicate })
	return only
}

// After heartbeatTicks ticks with heartbeats, the followers know the commit index. One heartbeat is
// not enough: it announces the commit index only as far as the follower has acknowledged the log,
// and the last acknowledgement may still be on its way.
const heartbeatTicks = 3

// tellReader is called when this leader answers a follower's read. The follower must know that the
// log is committed up to the read index, but the commit notice for that index may have been
// omitted. So tellReader sends the notice now.
func (g *Group) tellReader(answer *raftpb.Message) error {
	if answer.Reject || g.engine.now >= g.notices.knownBy {
		return nil
	}
	term, err := g.rn.Term(answer.Index)
	if err != nil {
		return nil // the entry was probably compacted, so it is old: heartbeats have announced its commit
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID == answer.To && p.State == progress.Replicate && p.Next > answer.Index {
			err = g.sendCommitted(wire.FrameMessage, p, term, answer.Index)
		}
	})
	return err
}

// sendCommitted tells a follower that its log is committed up to an index.
func (g *Group) sendCommitted(kind wire.Kind, p raft.PeerStatus, term, index uint64) error {
	return g.sendMessage(kind, &raftpb.Message{
		Type: raftpb.MsgApp, From: g.engine.self, To: p.ID, Term: g.rn.BasicStatus().Term, Epoch: p.Epoch,
		Index: index, LogTerm: term, Commit: index, NoAck: true,
	})
}
