package engine

import (
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// ExpelOthers returns the changes after which the member with this id is the only one.
func ExpelOthers(id uint64, members *membership.Membership) (changes []*raftpb.ConfChangeV2, err error) {
	add := func(change *raftpb.ConfChangeV2) {
		if err == nil {
			members, err = members.Try(change, 0) // no member returns, so the index does not matter
			changes = append(changes, change)
		}
	}
	leave := &raftpb.ConfChangeV2{}
	if len(members.Conf.VotersOutgoing) > 0 {
		add(leave)
	}
	if err != nil {
		return nil, err
	}
	expel := &raftpb.ConfChangeV2{}
	if len(members.Conf.Voters) != 1 || members.Conf.Voters[0] != id {
		expel.Changes = append(expel.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeId: id})
	}
	for other := range members.Addresses {
		if other != id {
			expel.Changes = append(expel.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: other})
		}
	}
	if len(expel.Changes) > 0 {
		add(expel)
	}
	if err == nil && len(members.Conf.VotersOutgoing) > 0 {
		add(leave)
	}
	return changes, err
}

// AddRecovered adds the record of a recovered cluster to a batch. The new id shuts out all former
// members, even those that this log does not name. Members without an id compare the founders instead, so
// the record also names a founder that no other cluster has. `last` is the last entry of the recovery.
func AddRecovered(b *raftlog.Batch, log *raftlog.Group, self, last uint64, members *membership.Membership, expelled []uint64, random func() uint64) error {
	former, err := ReadRecord(log)
	if err != nil {
		return err
	}
	id := wire.ClusterID(max(1, random()))
	r := &belonging.Record{
		Lineage: membership.Lineage{
			Founders: map[uint64]string{self: members.Addresses[self], uint64(id): ""},
			Cluster:  id,
			Key:      belonging.NewKey(random()),
			Since:    last,
		},
		Expelled: expelled, Recovered: true, Stay: members.Stays[self],
	}
	if former != nil {
		r.Expelled = append(r.Expelled, former.Expelled...) // Recover may be repeated after an error
		r.Former = former.Cluster
		r.Formers = append(former.Formers, former.Cluster)
		r.Removals = former.Removals
	}
	return addRecord(b, log, r)
}
