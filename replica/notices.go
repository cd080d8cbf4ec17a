package replica

import (
	"github.com/raft/raft"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// commitNotices decides whether a leader sends a commit notice: an empty MsgApp that only announces
// a new commit index. Followers also learn the index from the next entries or heartbeat, so the
// notice is usually left out. It is sent if many entries are committed together, or if one of them
// is urgent: a change of the members, or a command that a follower has forwarded. If a follower's
// read needs an omitted notice, tellReader sends it later.
type commitNotices struct {
	// These are the indexes of the first and last urgent entry that still need a notice, or 0.
	firstUrgent, lastUrgent uint64
	// lastCommit is the commit index at the last call of mayOmit.
	lastCommit uint64
	// knownBy is the tick by which heartbeats will have made up for all omitted commit notices.
	knownBy uint64
}

// If more than fewEntries entries are committed together, the leader tells its followers at once,
// so that they can apply these entries while they wait for the next ones.
const fewEntries = 8

func (n *commitNotices) noteUrgent(index uint64) {
	if n.firstUrgent == 0 || index < n.firstUrgent {
		n.firstUrgent = index
	}
	n.lastUrgent = max(n.lastUrgent, index)
}

// mayOmit reports whether the followers can wait for a heartbeat to learn this commit index. It
// returns false if the index is not new: an empty MsgApp then has another purpose, and must be sent.
func (n *commitNotices) mayOmit(commit uint64) bool {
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

// onlyCommits reports whether a message only announces the commit index. An empty MsgApp to a
// follower that is being probed does more: it finds out which entries the follower has.
func (g *group) onlyCommits(m *raftpb.Message) (only bool) {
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

// tellReader is called with the leader's answer to a follower's read. It tells the follower that the
// log is committed up to the read index, because that notice may have been left out.
func (g *group) tellReader(answer *raftpb.Message) error {
	if answer.Reject || g.engine.now >= g.notices.knownBy {
		return nil
	}
	term, err := g.rn.Term(answer.Index)
	if err != nil {
		return nil // the entry may be compacted; then it is so old that heartbeats have announced it
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID == answer.To && p.State == progress.Replicate && p.Next > answer.Index {
			err = g.sendCommitted(frameMessage, p, term, answer.Index)
		}
	})
	return err
}

// sendCommitted tells a follower that its log is committed up to an index.
func (g *group) sendCommitted(kind frameKind, p raft.PeerStatus, term, index uint64) error {
	return g.sendMessage(kind, &raftpb.Message{
		Type: raftpb.MsgApp, From: g.engine.self, To: p.ID, Term: g.rn.BasicStatus().Term, Epoch: p.Epoch,
		Index: index, LogTerm: term, Commit: index, NoAck: true,
	})
}
