package explore

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// proofModels returns small models for single conditions of docs/develop/proofs.md.
// The mutants that break a condition name its model.
func proofModels() []Model {
	return slices.Concat(permitModels(), lateVoteModels(), changeModels(), readModels(), leaseModels(), diskModels(), fetchModels())
}

func permitModels() []Model {
	return []Model{
		{
			Name:         "permits-syncs",
			About:        "permits and reads on slow disks",
			Setup:        withPermits(2),
			Leader:       true,
			ReadAnywhere: true,
			SlowWrites:   true,
			Budget:       Budget{Terms: 2, Heartbeats: 2, Proposals: 1, Reads: 2, Drops: 2},
		},
		{Name: "permits-four", About: "a leader and a follower are no majority of four", Setup: withPermits(4), Leader: true,
			Budget: Budget{Terms: 2, Proposals: 1}},
		{Name: "permits-joint", About: "permits in a joint configuration", Setup: withPermits(2), Joiners: 1, Leader: true,
			opening: []scene{changes(1, staysJoint(replace(2, 3)))},
			Budget:  Budget{Terms: 2, Proposals: 1, Reads: 1}},
		{
			Name:       "permits-loss",
			About:      "a permit arrives without its entry",
			Setup:      withPermits(2),
			Leader:     true,
			SlowWrites: true,
			Budget:     Budget{Terms: 2, Proposals: 2, Drops: 2},
		},
		{
			Name:       "permits-term",
			About:      "the term ends while a permit waits for the disk",
			Setup:      withPermits(3),
			Leader:     true,
			SlowWrites: true,
			Budget:     Budget{Terms: 3, Timeouts: 1, Proposals: 1},
		},
		{
			Name:         "permits-restart",
			About:        "permits and reads across a crash",
			Setup:        withPermits(2),
			Leader:       true,
			ReadAnywhere: true,
			SlowWrites:   true,
			Budget:       Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Reads: 1, Drops: 2, Reorders: 1, Crashes: 1},
		},
	}
}

func lateVoteModels() []Model {
	return []Model{
		{Name: "late-votes", About: "votes arrive after their candidate has timed out", Setup: withPreVotes(3),
			Budget: Budget{Terms: 3, Timeouts: 3}},
		{Name: "late-votes-old", About: "votes arrive in a later term, or after a crash", Setup: withPreVotes(2),
			Budget: Budget{Terms: 4, Timeouts: 3, Crashes: 1, Duplicates: 1}},
		{
			Name:    "late-votes-joint",
			About:   "late votes in a joint configuration",
			Setup:   withPreVotes(2),
			Joiners: 1,
			Leader:  true,
			opening: []scene{changes(1, staysJoint(replace(2, 3)))},
			Budget:  Budget{Terms: 4, Timeouts: 2, Duplicates: 1},
		},
	}
}

func changeModels() []Model {
	return []Model{
		{
			Name:      "changes",
			About:     "two changes in a row, an election and a crash",
			Setup:     plain(2),
			Leader:    true,
			SlowApply: true,
			Changes:   []*raftpb.ConfChangeV2{single(raftpb.ConfChangeUpdateNode, 1)},
			Budget:    Budget{Terms: 3, Timeouts: 1, Changes: 2, Crashes: 1, Drops: 1},
		},
		{
			Name:      "changes-pre-vote",
			About:     "a change is committed during a pre-vote",
			Setup:     withPreVotes(2),
			Joiners:   1,
			Leader:    true,
			SlowApply: true,
			Changes:   []*raftpb.ConfChangeV2{add(3)},
			Budget:    Budget{Terms: 3, Timeouts: 1, Changes: 1, Drops: 1},
		},
		{
			Name:    "changes-news",
			About:   "vote messages name a change that a deposed leader lacks",
			Setup:   plain(3),
			Leader:  true,
			opening: []scene{campaigns(2).without(1), changes(2, single(raftpb.ConfChangeUpdateNode, 2)).without(1)},
			Budget:  Budget{Terms: 4, Timeouts: 1, Proposals: 2},
		},
		{
			Name:      "changes-snapshot",
			About:     "a change arrives in a snapshot, and a member crashes",
			Setup:     plain(3),
			Leader:    true,
			SlowApply: true,
			opening:   []scene{changes(1, remove(2)).without(3), does(1, coresim.ActApply).without(3), does(1, coresim.ActCompact)},
			Budget:    Budget{Terms: 3, Timeouts: 1, Heartbeats: 1, Crashes: 1},
		},
	}
}

func readModels() []Model {
	const change = 5 // the index after three founders and the entry of the leader
	return []Model{
		{
			Name:         "read-keys",
			About:        "a follower gets old answers to its reads",
			Setup:        plain(2),
			Leader:       true,
			ReadAnywhere: true,
			Budget:       Budget{Terms: 2, Proposals: 1, Reads: 2, Crashes: 1, Reorders: 1},
		},
		{Name: "read-rounds", About: "two reads at a member that leads for the second time", Setup: plain(3), Leader: true,
			opening: []scene{reads(1), campaigns(2), campaigns(1)},
			Budget:  Budget{Terms: 5, Timeouts: 1, Reads: 2}},
		{
			Name:         "read-half",
			About:        "two of four voters miss a fifth voter and a new leader",
			Setup:        plain(4),
			Joiners:      1,
			Leader:       true,
			ReadAnywhere: true,
			SlowApply:    true,
			opening:      []scene{changes(1, add(5)), does(3, coresim.ActApply), campaigns(3).without(1, 2)},
			Budget:       Budget{Terms: 3, Reads: 1},
		},
		{
			Name:         "read-joint",
			About:        "the outgoing voters have elected another leader",
			Setup:        plain(3),
			Joiners:      1,
			Leader:       true,
			ReadAnywhere: true,
			opening:      []scene{changes(1, staysJoint(replace(3, 4))).hidingCommit(change, 2, 3), campaigns(2).without(1, 4)},
			Budget:       Budget{Terms: 3, Reads: 1},
		},
	}
}

// The first ticks of each opening give the leader its lease.
func leaseModels() []Model {
	return []Model{
		{
			Name:    "lease-restart",
			About:   "a member restarts during its promise",
			Setup:   withLeases(3),
			Leader:  true,
			Ticks:   1,
			Drift:   1,
			opening: []scene{ticks(1, 2).without(3), ticks(3, 6)},
			Budget:  Budget{Terms: 3, Crashes: 1},
		},
		{Name: "lease-transfer", About: "a transfer during a lease", Setup: withLeases(3), Leader: true, Ticks: 4, Drift: 1,
			opening: []scene{ticks(1, 2)},
			Budget:  Budget{Terms: 3, Transfers: 1}},
		{
			Name:    "lease-members",
			About:   "the member that gave the promise is removed",
			Setup:   withLeases(3),
			Leader:  true,
			Ticks:   1,
			Drift:   1,
			opening: []scene{ticks(1, 2).without(3)},
			Changes: []*raftpb.ConfChangeV2{remove(2)},
			Budget:  Budget{Terms: 2, Changes: 1},
		},
	}
}

func diskModels() []Model {
	return []Model{
		{
			Name:         "late-acks",
			About:        "a snapshot replaces a longer log during a write",
			Setup:        plain(3),
			Leader:       true,
			ReadAnywhere: true,
			SlowWrites:   true,
			opening:      []scene{proposes(1, 1).without(2, 3), proposes(1, 2).without(2, 3), campaigns(2).without(1), does(2, coresim.ActCompact)},
			Budget:       Budget{Terms: 3, Heartbeats: 1, Reads: 1},
		},
	}
}

// Most openings end with an open fetch of leader 1 for member 3.
func fetchModels() []Model {
	const noop = 4 // the index of the first leader's entry, after three initial members
	return []Model{
		{
			Name:    "fetch",
			About:   "a late acknowledgement, a compaction or a failure overtakes a fetch",
			Setup:   withFetches(3),
			Leader:  true,
			opening: []scene{proposes(1, 1).delayingFrom(3), about(1, coresim.ActUnreachable, 3), proposes(1, 2)},
			Budget:  Budget{Terms: 2, Heartbeats: 1, Compactions: 1, Crashes: 1},
		},
		{
			Name:   "fetch-terms",
			About:  "a fetched entry is replaced, and its member leads again",
			Setup:  withFetches(3),
			Leader: true,
			opening: []scene{
				proposes(1, 1).without(2, 3), does(1, coresim.ActCrash), does(1, coresim.ActFetched), campaigns(1),
				about(1, coresim.ActFetch, 3), about(1, coresim.ActFetched, 2).without(2), campaigns(2).hidingCommit(noop, 3),
			},
			Budget: Budget{Terms: 5, Timeouts: 1},
		},
		{
			Name:    "fetch-members",
			About:   "a follower is removed and added again during its fetch",
			Setup:   withFetches(3),
			Leader:  true,
			opening: []scene{proposes(1, 1).without(3), ticks(1, 1), changes(1, remove(3)).without(3)},
			Changes: []*raftpb.ConfChangeV2{add(3)},
			Budget:  Budget{Terms: 2, Heartbeats: 1, Changes: 1},
		},
		{
			Name:   "fetch-snapshot",
			About:  "a fetched snapshot overtakes the replay of a restarted follower",
			Setup:  withFetches(3),
			Leader: true,
			opening: []scene{
				proposes(1, 1).without(3), does(1, coresim.ActCompact), does(3, coresim.ActCrash), ticks(1, 1),
			},
			Budget: Budget{Terms: 2, Heartbeats: 1, Crashes: 1},
		},
		{
			Name:      "fetch-replay",
			About:     "a member must replay a change before it campaigns",
			Setup:     withFetches(2),
			Leader:    true,
			SlowApply: true,
			Changes:   []*raftpb.ConfChangeV2{single(raftpb.ConfChangeUpdateNode, 1)},
			Budget:    Budget{Terms: 3, Timeouts: 1, Changes: 1, Crashes: 1, Drops: 1},
		},
	}
}
