package raft

import (
	"cmp"
	"slices"

	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// This file decides what a message without an epoch may do. Members of etcd's raft send such
// messages, and a transport may drop the field. docs/core/configuration-changes.md, "Messages without an
// epoch", has the proofs.

// removals lists the members that a leader has removed in its term, by ascending id.
type removals struct {
	list []removal
}

// removal says that the leader's log ended at index last when it removed a member the last time.
type removal struct {
	id, last uint64
}

func (rs *removals) all() []removal {
	if rs == nil {
		return nil
	}
	return rs.list
}

func (rs *removals) search(id uint64) (i int, found bool) {
	return slices.BinarySearchFunc(rs.all(), id, func(x removal, id uint64) int { return cmp.Compare(x.id, id) })
}

// noteRemovals records the members of the former table that the current one lacks.
func (r *raft) noteRemovals(former progress.Table) {
	l := r.leader
	for i := range former {
		id := former[i].ID
		if l.table.Get(id) != nil {
			continue
		}
		if l.removed == nil {
			l.removed = &removals{}
		}
		at, found := l.removed.search(id)
		if !found {
			l.removed.list = slices.Insert(l.removed.list, at, removal{id: id})
		}
		l.removed.list[at].last = r.log.last()
	}
}

// mayPrecedeRemoval reports whether the acknowledgement m, which has no epoch, may have been sent
// before its sender was removed. The sender could not acknowledge entries that were appended later.
func (rs *removals) mayPrecedeRemoval(m *raftpb.Message) bool {
	i, found := rs.search(m.From)
	return found && m.Index <= rs.list[i].last
}

// probeAfter handles an acknowledgement that must not raise Match. The leader takes it as a hint,
// and probes after index. If the member lacks that entry, it rejects the probe.
func (r *raft) probeAfter(pr *progress.Progress, index uint64) {
	switch {
	case pr.State == progress.Probe && index == pr.Next-1:
		pr.LargeProbe = false // an answer to a probe without entries: the one with entries may be lost
		return
	case index <= pr.Match:
		return
	case pr.State == progress.Probe && index < pr.Next:
		return // an answer to an earlier probe
	case pr.State == progress.Snapshot && index < pr.PendingSnapshot:
		return
	}
	pr.BecomeProbe()
	pr.Next = index + 1
	r.leader.replicate = true
}

// mayBeOldHeartbeat reports whether m is a heartbeat that seems to show a loss of data, but may
// have been sent before this member was removed and added again. An epoch above 1 means that the
// leader has added this member in its term.
func (r *raft) mayBeOldHeartbeat(m *raftpb.Message) bool {
	return m.Epoch == 0 && r.leaderEpoch > 1 && m.Type == raftpb.MsgHeartbeat && m.Commit > r.log.last()
}

// membershipTag returns a number for read keys. It differs from the numbers that this id used
// in this term before a removal, once the member has heard that it was added again. Without an
// epoch, the highest known commit index serves: it then covers the change that added the member.
func (r *raft) membershipTag() uint64 {
	if r.leaderEpoch != 0 {
		return r.leaderEpoch
	}
	const notAnEpoch = 1 << 63
	return notAnEpoch | max(r.log.committed, r.catchUp)
}
