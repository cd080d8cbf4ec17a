package raft

import (
	"cmp"
	"slices"

	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// Suppose that a member is removed, loses its disk, and is added again under the same id, all in
// one term. An acknowledgement from before the removal may still be on its way. If the leader
// believed it, it would count entries that the member no longer has.
//
// So the leader gives each member that it adds an epoch: a counter that every configuration change
// raises. Appends, heartbeats and snapshots carry the receiver's epoch, and answers repeat it. The
// leader ignores an answer with another epoch (answeredBy). A member that knows its new epoch
// refuses messages with older ones, and repeats its unanswered reads. Another leader has another
// term, so it may use the same epochs again.
//
// The returning member also replays old configurations, and may be the only voter in one of them.
// So it does not campaign until its log reaches the index that a leader has called committed.
// HardState.CatchUp keeps that index across restarts.
//
// This file decides what a message without an epoch may do. Members of etcd's raft send such
// messages, and a transport may drop the field.
//   - An append or a snapshot is accepted. A leader's log only grows, so an old message is still
//     true.
//   - A heartbeat is accepted, because its commit index is committed. An index beyond the log means
//     ErrDataLoss, unless the heartbeat may be an old one (mayBeOldHeartbeat).
//   - An acknowledgement counts, unless the leader already had that entry when it removed the
//     sender (mayPrecedeRemoval). Then it only says where to probe. So the member catches up with
//     one append for each round trip, until it has passed the index of its removal.
//   - A rejection is accepted. It never changes Match.
//   - An answer to a heartbeat is accepted. An old one names a round from before the removal. Since
//     then, committing the change that added the member again has confirmed the leader. Leases use
//     only rounds after the last change.
//   - The key of a read holds the highest known commit index instead (membershipTag). After the
//     first new append, that index is higher than any that the member knew before its removal.
//
// Without epochs, the returning member itself cannot recognize old messages. Until it has caught
// up, an old heartbeat may stop it, and an old append may give it an old configuration.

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

// membershipTag returns a number for read keys. It differs from the numbers that this id used in
// this term before a removal, once the member has heard that it was added again. Without an epoch,
// the highest known commit index serves: it then covers the change that added the member.
func (r *raft) membershipTag() uint64 {
	if r.leaderEpoch != 0 {
		return r.leaderEpoch
	}
	const notAnEpoch = 1 << 63
	return notAnEpoch | max(r.log.committed, r.catchUp)
}
