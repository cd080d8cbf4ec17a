package raft

import (
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// With Config.FollowerCommit, a leader sends a permit to a follower that waits for an entry. The permit says:
// "This entry is durable here, and we two are a quorum." The follower commits the entry once it is durable there,
// too. docs/core/follower-commits.md has the proof.

// proposed handles MsgProp on the leader.
func (r *raft) proposed(m *raftpb.Message) error {
	if err := r.propose(m.Entries); err != nil {
		return err
	}
	if m.FollowerCommit {
		r.noteAwaited(m.From, r.log.last())
	}
	return nil
}

// noteAwaited records that a follower wants permits up to an index.
func (r *raft) noteAwaited(id, index uint64) {
	if pr := r.leader.table.Get(id); r.cfg.FollowerCommit && pr != nil && id != r.id {
		pr.Awaited = max(pr.Awaited, index)
		r.leader.replicate = true
	}
}

// awaitsPermit reports whether a follower waits for entries that it may commit by itself. If pendingConf is
// applied, all uncommitted entries are commands of this term.
func (r *raft) awaitsPermit(pr *progress.Progress) bool {
	return pr.Awaited > max(pr.Permitted, r.log.committed) && pr.State == progress.Replicate &&
		r.leader.pendingConf <= r.log.applied && r.leader.table.IsQuorum(r.id, pr.ID)
}

// owesPermits reports whether any follower awaits a permit.
func (r *raft) owesPermits() bool {
	for i := 0; r.cfg.FollowerCommit && i < len(r.leader.table); i++ {
		if r.awaitsPermit(&r.leader.table[i]) {
			return true
		}
	}
	return false
}

// sendPermit permits the awaited entries that are durable here, and were sent. A permit is never repeated:
// without it, the follower learns of the commit in the usual way.
func (r *raft) sendPermit(pr *progress.Progress) {
	index := min(pr.Awaited, r.log.durable, pr.Next-1)
	if index <= max(pr.Permitted, r.log.committed) || !r.awaitsPermit(pr) {
		return
	}
	pr.Permitted = index
	m := r.newMessage(raftpb.MsgApp, pr.ID)
	m.Index = index
	m.LogTerm = r.term
	m.Epoch = pr.Epoch
	m.NoAck = true
	m.FollowerCommit = true
	r.send(m)
}

// takePermit handles a permit on the follower. A permit gets no answer, even if it has overtaken its entry.
func (r *raft) takePermit(m *raftpb.Message) error {
	if !r.cfg.FollowerCommit || m.Index <= r.log.committed {
		return nil
	}
	hasEntry, err := r.log.matches(entryID{term: m.Term, index: m.Index})
	if err != nil {
		return r.fail(err)
	}
	if hasEntry {
		w := r.out.ensureWaiting()
		w.permitted = max(w.permitted, m.Index)
		r.commitPermitted()
	}
	return nil
}

// commitPermitted commits the permitted entries that are durable here.
func (r *raft) commitPermitted() {
	r.log.commitTo(min(r.out.waitingOrEmpty().permitted, r.log.durable))
}

// dropPermit is called when the term ends. The next leader may replace the permitted entries.
func (o *outbox) dropPermit() {
	if o.waiting != nil {
		o.permitted = 0
	}
}
