package explore

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// Models implements rafttest.Models.
func Models() []Model { return slices.Concat(generalModels(), proofModels(), replicaModels()) }

// LargeModels returns the general-purpose models of Models, with larger budgets. Together, they take
// about ten minutes on two cores.
func LargeModels() (large []Model) {
	for _, m := range Models() {
		if m.large != (Budget{}) {
			m.Budget = m.large
			large = append(large, m)
		}
	}
	return large
}

func generalModels() []Model {
	grow := []*raftpb.ConfChangeV2{add(3)}
	return []Model{
		{
			Name: "election", About: "pre-votes and votes of three members",
			Setup:  withPreVotes(3),
			Budget: Budget{Terms: 2, Timeouts: 2, Crashes: 1, Stalls: 1},
			large:  Budget{Terms: 3, Timeouts: 3, Crashes: 1},
		},
		{
			Name: "replication", About: "replication with crashes",
			Setup:  plain(3),
			Budget: Budget{Terms: 2, Timeouts: Many, Proposals: 1, Crashes: 1, Drops: 2},
			large:  Budget{Terms: 3, Timeouts: 2, Proposals: 1, Crashes: 1, Drops: 1},
		},
		{
			Name: "durability", About: "the same, on disks that hold back all writes until a crash",
			Setup:  plain(3),
			Budget: Budget{Terms: 2, Timeouts: Many, Proposals: 1, Crashes: 1, Stalls: 1},
			large:  Budget{Terms: 3, Timeouts: 2, Proposals: 1, Crashes: 1, Stalls: 1},
		},
		{
			Name: "snapshot", About: "snapshots and compaction",
			Setup: plain(3), Leader: true,
			Budget: Budget{Terms: 3, Timeouts: Many, Heartbeats: 1, Proposals: 1, Compactions: 1, Drops: 1},
			large:  Budget{Terms: 3, Timeouts: Many, Heartbeats: 2, Proposals: 1, Compactions: 1, Drops: 2},
		},
		{
			Name: "members", About: "two members become three",
			Setup: plain(2), Joiners: 1, Leader: true, SlowApply: true, Changes: grow,
			Budget: Budget{Terms: 3, Timeouts: Many, Heartbeats: 1, Changes: 1, Drops: 1},
			large:  Budget{Terms: 3, Timeouts: Many, Heartbeats: 1, Proposals: 1, Changes: 1, Drops: 1},
		},
		{
			Name: "joint", About: "one member takes the place of another",
			Setup: plain(3), Joiners: 1, Leader: true, SlowApply: true, Changes: []*raftpb.ConfChangeV2{replace(3, 4)},
			Budget: Budget{Terms: 2, Timeouts: Many, Heartbeats: 1, Changes: 1},
			large:  Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Changes: 1},
		},
		{
			Name: "read", About: "linearizable reads at leaders and followers",
			Setup: plain(3), Leader: true, ReadAnywhere: true,
			Budget: Budget{Terms: 3, Timeouts: Many, Heartbeats: 1, Proposals: 1, Reads: 1},
			large:  Budget{Terms: 3, Timeouts: Many, Heartbeats: 1, Proposals: 1, Reads: 1, Drops: 1},
		},
		{
			Name: "lease", About: "reads from a lease, with clocks that drift",
			Setup: withLeases(3), Leader: true, Ticks: 7, Drift: 1,
			Budget: Budget{Terms: 3, Reads: 1},
			large:  Budget{Terms: 3, Reads: 2},
		},
		{
			Name: "permits", About: "followers commit their proposals, while the leader changes",
			Setup: withPermits(3), Leader: true, ReadAnywhere: true,
			Budget: Budget{Terms: 3, Timeouts: 1, Proposals: 1, Reads: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Heartbeats: 1, Proposals: 1, Reads: 1, Drops: 1},
		},
		{
			Name: "permits-members", About: "the same, while two members become three",
			Setup: withPermits(2), Joiners: 1, Leader: true, SlowApply: true, Changes: grow,
			Budget: Budget{Terms: 3, Timeouts: 1, Proposals: 1, Changes: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Heartbeats: 1, Proposals: 1, Changes: 1, Drops: 1},
		},
	}
}

func withPreVotes(members int) coresim.Setup {
	return coresim.Setup{Members: members, ElectionTick: 2, HeartbeatTick: 1, DisableCheckQuorum: true}
}

func plain(members int) coresim.Setup {
	s := withPreVotes(members)
	s.DisablePreVote = true
	return s
}

func withPermits(members int) coresim.Setup {
	s := plain(members)
	s.FollowerCommit = true
	return s
}

func withFetches(members int) coresim.Setup {
	s := plain(members)
	s.BackgroundFetch = true
	return s
}

func withLeases(members int) coresim.Setup {
	return coresim.Setup{Members: members, ElectionTick: 4, HeartbeatTick: 3, LeaseReads: true, LeaseDriftTicks: 1, DisablePreVote: true}
}

func single(t raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: t, NodeId: id}}}
}

func add(id uint64) *raftpb.ConfChangeV2 { return single(raftpb.ConfChangeAddNode, id) }

func remove(id uint64) *raftpb.ConfChangeV2 { return single(raftpb.ConfChangeRemoveNode, id) }

func replace(old, by uint64) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Changes: append(add(by).Changes, remove(old).Changes...)}
}

func staysJoint(cc *raftpb.ConfChangeV2) *raftpb.ConfChangeV2 {
	cc.Transition = raftpb.ConfChangeTransitionJointExplicit
	return cc
}
