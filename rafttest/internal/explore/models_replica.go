package explore

import (
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// replicaModels have three members with the options of package replica: follower commits, pre-votes and check-quorum.
func replicaModels() []Model {
	models := []Model{
		{
			Name: "replica-election", About: "followers commit and read during an election",
			Budget: Budget{Terms: 3, Timeouts: 1, Proposals: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 1, Reads: 1},
		},
		{
			Name: "replica-proposals", About: "two proposals on any members",
			Budget: Budget{Terms: 2, Proposals: 2, Reads: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 2},
		},
		{
			Name: "replica-crash", About: "followers commit, and a member crashes",
			Budget: Budget{Terms: 2, Proposals: 1, Reads: 1, Crashes: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 1, Crashes: 1},
		},
		{
			Name: "replica-transfer", About: "followers commit during a transfer",
			Budget: Budget{Terms: 3, Proposals: 1, Transfers: 1},
			large:  Budget{Terms: 3, Proposals: 2, Transfers: 1},
		},
		{
			Name: "replica-snapshot", About: "followers commit, and logs are compacted",
			Budget: Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Reads: 1, Compactions: 1, Drops: 1},
			large:  Budget{Terms: 2, Heartbeats: 1, Proposals: 2, Reads: 1, Compactions: 1, Drops: 1},
		},
		{
			Name: "replica-remove", About: "followers commit, while the leader or a follower is removed",
			Changes: []*raftpb.ConfChangeV2{remove(1), remove(3)}, SlowApply: true,
			Budget: Budget{Terms: 2, Proposals: 1, Changes: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 1, Changes: 1},
		},
		{
			Name: "replica-replace", About: "followers commit, while a learner takes the place of one",
			Joiners: 1, Changes: []*raftpb.ConfChangeV2{replace(3, 4)},
			opening: []scene{changes(1, single(raftpb.ConfChangeAddLearnerNode, 4))},
			Budget:  Budget{Terms: 2, Proposals: 1, Changes: 1},
		},
		{
			Name: "replica-permit-all", About: "a leader permits its whole log, while members read",
			hooks: []coresim.ActionKind{coresim.ActPermitAll}, hookCalls: 2,
			Budget: Budget{Terms: 2, Proposals: 1, Reads: 1},
			large:  Budget{Terms: 2, Proposals: 2, Reads: 1},
		},
		{
			Name: "replica-hooks", About: "a leader permits its whole log or steps down, and a pre-candidate withdraws",
			hooks: []coresim.ActionKind{coresim.ActPermitAll, coresim.ActStepDown, coresim.ActWithdraw}, hookCalls: 2,
			Budget: Budget{Terms: 3, Timeouts: 1, Proposals: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 1, Drops: 1},
		},
		{
			Name: "replica-commit-known", About: "a new leader learns what was committed before its election",
			hooks: []coresim.ActionKind{coresim.ActCommitKnown}, hookCalls: 1,
			Budget: Budget{Terms: 3, Timeouts: 1, Proposals: 1},
			large:  Budget{Terms: 3, Timeouts: 1, Proposals: 1, Crashes: 1},
		},
		{
			Name: "replica-clocks", About: "a leader checks its quorum or prolongs a transfer, and followers time out",
			Ticks: 1, Drift: 1, opening: []scene{ticks(1, 2).without(2, 3), ticks(2, 2), ticks(3, 1)},
			hooks: []coresim.ActionKind{coresim.ActExcuseDisk, coresim.ActProlongTransfer}, hookCalls: 1,
			Budget: Budget{Terms: 3, Proposals: 1},
			large:  Budget{Terms: 3, Proposals: 1, Transfers: 1},
		},
		{
			Name: "replica-epochs", About: "a member returns with only its term and vote, and meets old messages",
			opening: append(returnEmpty(), does(3, coresim.ActRemember)),
			Budget:  Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Reorders: 1},
			large:   Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Reads: 1, Reorders: 2},
		},
		{
			Name: "replica-no-epochs", About: "it returns empty, and the transport drops the epochs",
			Setup: coresim.Setup{DropEpoch: allMessages}, opening: returnEmpty(),
			Budget: Budget{Terms: 2, Heartbeats: 1, Proposals: 1, Reorders: 1},
		},
	}
	for i := range models {
		m := &models[i]
		m.Setup = coresim.Setup{Members: 3, ElectionTick: 2, HeartbeatTick: 1, FollowerCommit: true, DropEpoch: m.Setup.DropEpoch}
		m.Leader = true
		m.ReadAnywhere = true
		m.forgetful = m.Ticks == 0
	}
	return models
}

// allMessages is a value of Setup.DropEpoch.
const allMessages = 15

// returnEmpty removes member 3, erases its disk, and adds it again. An old acknowledgement and an old heartbeat are
// still on their way, and so is the first new append.
func returnEmpty() []scene {
	return []scene{
		proposes(1, 1).delayingFrom(3),
		ticks(1, 1).delayingTo(3),
		changes(1, remove(3)).without(3),
		does(3, coresim.ActStop),
		{action: coresim.Action{Kind: coresim.ActRestart, Member: 3, N: coresim.RestartEmpty}},
		changes(1, add(3)).delayingTo(3),
		does(1, coresim.ActCompact),
	}
}
