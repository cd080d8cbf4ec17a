package mutants

// tableElections are mutants with faults in votes, terms and pre-votes.
var tableElections = []Mutant{
	{
		Number: "2", Name: "vote-before-durable", File: "outbox.go", Model: "election",
		Change: "The answer to a vote request is sent before the vote is durable. After a crash, the voter votes again in the " +
			"same term.",
		Expected: rules(ElectionSafety),
		Old:      `case raftpb.MsgPreVote, raftpb.MsgPreVoteResp:`,
		New:      `case raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVoteResp:`,
	},
	{
		Number: "7", Name: "old-votes-count", File: "raft.go",
		Change:   "A vote of an earlier term counts in this one. Two candidates of one term win.",
		Expected: rules(ElectionSafety),
		Old:      `case m.Term < r.term:`,
		New:      `case m.Term < r.term && m.Type != raftpb.MsgVoteResp:`,
	},
	{
		Number: "10", Name: "length-before-term", File: "election.go",
		Change:   "Logs are compared by length before term. A candidate with a long old log wins over one with committed entries.",
		Expected: rules(LeaderCompleteness),
		Old:      `return m.LogTerm > last.term || (m.LogTerm == last.term && m.Index >= last.index)`,
		New:      `return m.Index > last.index || (m.Index == last.index && m.LogTerm >= last.term)`,
	},
	{
		Number: "13a", Name: "pre-vote-raises-term", File: "raft.go",
		Change:   "A pre-vote request raises the receiver's term. A member that cannot win deposes a leader.",
		Expected: rules(PreVotePurity),
		Old:      "case raftpb.MsgPreVote:\n\t\treturn false",
		New:      "case raftpb.MsgPreVote:\n\t\treturn true",
	},
	{
		Number: "13b", Name: "pre-vote-casts-vote", File: "election.go",
		Change:   "Granting a pre-vote changes the vote of the current term. The member can vote twice in it.",
		Expected: rules(PreVotePurity, ElectionSafety),
		Old:      `if granted && !pre {`,
		New:      `if granted {`,
	},
	{
		Number: "14a", Name: "pre-vote-refusal-hides-term", File: "raft.go",
		Change: "A pre-candidate does not learn a higher term from a refusal. If another member has a higher term and a shorter " +
			"log, both refuse each other forever.",
		Expected: rules(Liveness),
		Old:      "case raftpb.MsgPreVoteResp:\n\t\treturn m.Reject",
		New:      "case raftpb.MsgPreVoteResp:\n\t\treturn false",
	},
	{
		Number: "14b", Name: "old-pre-vote-unanswered", File: "raft.go",
		Change: "A pre-vote request of a lower term gets no answer. Its sender never learns the current term, so no member grants it " +
			"a pre-vote.",
		Expected: rules(Liveness),
		Old:      "case raftpb.MsgPreVote:\n\t\treply = raftpb.MsgPreVoteResp",
		New:      "case raftpb.MsgPreVote:\n\t\treturn nil",
	},
	{
		Number: "17", Name: "campaign-in-old-configuration", File: "election.go", Model: "changes",
		Change: "A member campaigns although it knows of a configuration change or a snapshot that it has not applied. Its " +
			"majority may have no member in common with one that is two changes newer.",
		Expected: rules(NoConfigGap, ElectionSafety, LeaderCompleteness),
		Old:      `if pending != 0 {`,
		New:      `if false {`,
		Also: []Replacement{
			{File: "election.go", Old: `case !r.log.snapshotApplied():`, New: `case false:`},
		},
	},
	{
		Number: "17b", Name: "every-lone-voter-is-forced", File: "start.go",
		Change: "A member that is the only voter of an old configuration campaigns as if it had been forced to continue alone, " +
			"although it has returned with an empty disk.",
		Expected: rules(LeaderCompleteness, ElectionSafety),
		Faults:   "none,change=20,poke=100,delay=3ms", Members: 1,
		Old: `if !r.forced || len(`,
		New: `if r.log.last() >= r.catchUp || len(`,
	},
	{
		Number: "27", Name: "torn-bootstrap-refused", File: "start.go",
		Change:   "After an interrupted first write, a member cannot be bootstrapped again, because its storage is not empty.",
		Expected: rules(NoFalseAlarm),
		Old:      `if r.log.committed > 0 || r.hasHardState && !interrupted {`,
		New:      `if r.log.last() > 0 || r.hasHardState && !interrupted {`,
	},
	{
		Number: "28", Name: "late-caller-never-campaigns", File: "tick.go",
		Change:   "Late ticks never end a timeout. If a caller is always late by a tick, the member never campaigns.",
		Expected: rules(Liveness),
		Old:      "case deferred:\n",
		New:      "case deferred && false:\n",
	},
	{
		Number: "29", Name: "voter-campaigns-at-once", File: "election.go",
		Change:   "A member does not restart its election timer when it grants a vote. It campaigns against its own candidate.",
		Expected: rules(Liveness),
		Old:      "r.castVote(m.From)\n\t\tr.clock.election = 0\n",
		New:      "r.castVote(m.From)\n",
	},
	{
		Number: "30a", Name: "transfer-to-a-learner", File: "transfer.go",
		Change:   "Leadership can be transferred to a learner, which has no vote.",
		Expected: rules(Liveness),
		Old:      `case pr.Learner():`,
		New:      `case false:`,
	},
	{
		Number: "30b", Name: "transfer-succeeds-with-any-leader", File: "transfer.go",
		Change:   "A transfer is reported as successful if any other member leads.",
		Expected: rules(Liveness),
		Old:      `if lead != target {`,
		New:      `if lead == None {`,
	},
}
