package replica

import (
	"github.com/raft/raft"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// notices decides whether a leader announces a new commit index to its followers at once. Package
// raft has a message for that. But the followers also learn the index from the next entries or the
// next heartbeat. So the leader leaves the message out, unless many entries are committed together,
// or one of them is urgent. Urgent entries are changes of the members, and commands of other
// members' callers. If a read needs the message later, the leader sends it with the answer to the
// read.
//
// first and last are the indexes of the first and the last urgent entry whose commitment was not
// announced yet, or 0.
type commitNotices struct {
	firstUrgent, lastUrgent uint64
	// announced is the commit index at the last call of mayOmit.
	lastCommit uint64
	// By the tick knownBy, heartbeats have announced every commit index whose message was left out.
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

// mayOmit reports whether it is enough if a heartbeat tells the followers this commit index. It
// returns false if the index is not new: a message without entries then has another purpose, and
// must be sent.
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

// onlyCommits reports whether a message only announces the commit index. It returns false if the
// leader does not know which entries the follower has: then the message finds that out.
func (g *group) onlyCommits(m *raftpb.Message) (only bool) {
	if m.Type != raftpb.MsgApp || len(m.Entries) > 0 {
		return false
	}
	g.rn.WithProgress(func(p raft.PeerStatus) { only = only || p.ID == m.To && p.State == progress.Replicate })
	return only
}

// After heartbeatTicks ticks with heartbeats, the followers know the commit index. One heartbeat is
// not enough: it may have left before the follower had stored the last entry.
const heartbeatTicks = 3

// tellReader tells a follower that the entries for which its read waits are committed. The answer
// to the read names the last of them.
func (g *group) tellReader(answer *raftpb.Message) error {
	if answer.Reject || g.engine.now >= g.notices.knownBy {
		return nil
	}
	term, err := g.rn.Term(answer.Index)
	if err != nil {
		return nil // a late answer: the entry may be compacted, and heartbeats have announced its commitment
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
