package engine

import (
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// notices decides whether a leader sends a commit notice: an empty MsgApp that only announces
// a new commit index. Followers also learn the index from the next entries or heartbeat, so the
// notice is usually omitted. It is sent in four cases:
//   - Many entries are committed together.
//   - An urgent entry is committed: the first of a term, a change of the members, or a command forwarded by a follower.
//   - A follower's read needs a notice that was omitted (see tellReader).
//   - A caller on a follower waits for a change of the state (see askForNotice).
type notices struct {
	// The indexes of the first and the last urgent entry whose commit notice was not sent yet, or 0.
	firstUrgent, lastUrgent uint64
	// lastCommit is the commit index at the last call of mayOmit.
	lastCommit uint64
	// knownBy is the tick by which heartbeats will have made up for all omitted commit notices.
	knownBy uint64
	// askedFor is the index in this follower's latest FrameAwaits.
	askedFor uint64
	waiters  atomic.Int32 // the callers that wait for a change of the state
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
	if answer.Reject {
		return nil
	}
	return g.makeUpNotice(answer.To, answer.Index)
}

// makeUpNotice sends a follower the notice for a committed index, if it may have been omitted.
func (g *Group) makeUpNotice(to, index uint64) error {
	if g.engine.now >= g.notices.knownBy {
		return nil
	}
	term, err := g.rn.Term(index)
	if err != nil {
		return nil // the entry was probably compacted, so it is old: heartbeats have announced its commit
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID == to && p.State == progress.Replicate && p.Next > index {
			err = g.sendCommitted(wire.FrameMessage, p, term, index)
		}
	})
	return err
}

// AddWaiters changes the number of callers that wait for a change of the state. Any goroutine may call
// it. A new waiter must make a read afterwards, so that the engine notices it.
func (g *Group) AddWaiters(n int32) { g.notices.waiters.Add(n) }

// askForNotice asks the leader to announce the commit of this follower's newest entry, if callers wait.
// If the frame is lost, the next heartbeat announces it.
func (g *Group) askForNotice() {
	if g.notices.waiters.Load() == 0 || g.leader.id == raft.None || g.leader.isSelf {
		return
	}
	if s := g.rn.BasicStatus(); s.LastIndex > s.Commit && s.LastIndex != g.notices.askedFor {
		g.notices.askedFor = s.LastIndex
		g.sendNumbers(g.leader.id, wire.FrameAwaits, wire.Numbers{s.LastIndex})
	}
}

// askedForNotice handles a FrameAwaits.
func (g *Group) askedForNotice(from, index uint64) {
	s := g.rn.BasicStatus()
	if s.RaftState != raft.StateLeader {
		return
	}
	g.notices.noteUrgent(min(index, s.LastIndex))
	if index <= s.Commit {
		if err := g.makeUpNotice(from, index); err != nil {
			g.engine.Remove(g, err)
		}
	}
}

// sendCommitted tells a follower that its log is committed up to an index.
func (g *Group) sendCommitted(kind wire.Kind, p raft.PeerStatus, term, index uint64) error {
	return g.sendMessage(kind, &raftpb.Message{
		Type: raftpb.MsgApp, From: g.engine.self, To: p.ID, Term: g.rn.BasicStatus().Term, Epoch: p.Epoch,
		Index: index, LogTerm: term, Commit: index, NoAck: true,
	})
}
