package mutants

// tableLateVotes breaks each condition of docs/develop/proofs.md, "Late votes".
var tableLateVotes = []Mutant{
	{
		Number: "400a", Name: "late-refusal-is-a-vote", File: "election.go", Model: "late-votes",
		Change:   "A candidate that has timed out counts a refusal as a vote.",
		Expected: rules(ElectionSafety),
		Old:      `case !pre && !m.Reject && len(`,
		New:      `case !pre && len(`,
	},
	{
		Number: "400b", Name: "pre-vote-is-a-late-vote", File: "election.go", Model: "late-votes",
		Change:   "A candidate that has timed out counts a pre-vote as a vote.",
		Expected: rules(ElectionSafety),
		Old:      `case !pre && !m.Reject && len(`,
		New:      `case !m.Reject && len(`,
	},
	{
		Number: "400c", Name: "late-vote-counts-twice", File: "slow_disk.go", Model: "late-votes-joint",
		Change:   "A late vote counts again if the network duplicates it.",
		Expected: rules(ElectionSafety),
		Old:      `election.record(from, true)`,
		New:      `election.votes = append(election.votes, ballot{id: from, granted: true})`,
	},
	{
		Number: "401", Name: "late-vote-of-an-earlier-term", File: "raft.go", Model: "late-votes-old",
		Change:   "A candidate that has timed out counts a vote of an earlier term.",
		Expected: rules(ElectionSafety),
		Old:      `case m.Term < r.term:`,
		New:      `case m.Term < r.term && (m.Type != raftpb.MsgVoteResp || r.state != StatePreCandidate):`,
	},
	{
		Number: "402", Name: "late-vote-for-a-former-leader", File: "election.go", Model: "late-votes-old",
		Change:   "Any pre-candidate that has voted for itself counts late votes. A former leader wins its term again.",
		Expected: rules(ElectionSafety),
		Old:      "ofTerm = r.tally.ofTerm\n",
		New:      "ofTerm = r.tally.ofTerm\n\tdefault:\n\t\tif r.vote == r.id {\n\t\t\tofTerm = []ballot{{id: r.id, granted: true}}\n\t\t}\n",
	},
	{
		Number: "403a", Name: "late-votes-ignore-outgoing-voters", File: "slow_disk.go", Model: "late-votes-joint",
		Change:   "In a joint configuration, late votes of the incoming voters alone elect a leader.",
		Expected: rules(ElectionSafety),
		Old:      `r.outcome(&election)`,
		New:      `election.result(r.conf.Voters)`,
	},
	{
		Number: "403b", Name: "late-votes-ignore-incoming-voters", File: "slow_disk.go", Model: "late-votes-joint",
		Change:   "In a joint configuration, late votes of the outgoing voters alone elect a leader.",
		Expected: rules(ElectionSafety),
		Old:      `r.outcome(&election)`,
		New:      `r.conf.Joint() && election.result(r.conf.VotersOutgoing()) == quorum.VoteWon || r.outcome(&election)`,
	},
}

// tableProofs breaks those conditions of docs/develop/proofs.md that no other table covers.
var tableProofs = []Mutant{
	{
		Number: "404a", Name: "campaign-before-the-snapshot-is-applied", File: "election.go", Model: "changes-snapshot",
		Change:   "A member campaigns before it has applied a snapshot, which may hold any number of changes.",
		Expected: rules(NoConfigGap),
		Old:      `case !r.log.snapshotApplied():`,
		New:      `case false:`,
	},
	{
		Number: "404b", Name: "pre-vote-hides-a-gap", File: "election.go", Model: "changes-pre-vote",
		Change:   "A member becomes a candidate although its pre-votes have named a committed change that it has not applied.",
		Expected: rules(NoConfigGap),
		Old:      `if err := r.mayCampaign(false); err != nil {`,
		New:      `if false {`,
	},
	{
		Number: "405", Name: "entries-bring-no-commit-index", File: "follower.go", Model: "changes",
		Change:   "A follower ignores the commit index of an append with entries. It holds two changes, and knows neither to be committed.",
		Expected: rules(NoConfigGap),
		Old:      `r.log.commitTo(min(m.Commit, s.lastIndex()))`,
		New:      `if len(m.Entries) == 0 { r.log.commitTo(min(m.Commit, s.lastIndex())) }`,
	},
	{
		Number: "406", Name: "named-change-is-not-compared", File: "election.go", Model: "changes-news",
		Change:   "A member commits up to the index in a vote message, although it has another entry there.",
		Expected: rules(StateMachineSafety),
		Old:      `if matched {`,
		New:      `if matched || id.index <= r.log.last() {`,
	},
	{
		Number: "407", Name: "only-voters-answer", File: "election.go", Members: 2, Faults: "change=20,crash=4",
		Change:   "A member ignores vote requests until it knows that it is a voter. No leader may be left to tell it.",
		Expected: rules(Liveness),
		Old:      `if granted && pre && r.withholdsPreVote() {`,
		New:      `if !r.conf.IsVoter(r.id) || granted && pre && r.withholdsPreVote() {`,
	},
	{
		Number: "408", Name: "read-request-before-its-incarnation", File: "outbox.go", Model: "read-keys",
		Change:   "A read request leaves before its incarnation is durable. After a crash, its key is used again.",
		Expected: rules(Linearizability),
		Old:      `case raftpb.MsgPreVote, raftpb.MsgPreVoteResp:`,
		New:      `case raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgReadIndex:`,
	},
	{
		Number: "409", Name: "read-joins-a-sent-request", File: "readonly.go", Model: "read-keys",
		Change:   "A read accepts the answer to a request that was sent before it began.",
		Expected: rules(Linearizability),
		Old:      ` && r.requestUnsent(&r.reads.asked[last]) {`,
		New:      ` {`,
	},
	{
		Number: "410", Name: "half-of-the-voters-confirm-a-read", File: "readonly.go", Model: "read-half",
		Change:   "Two of four voters confirm a read. The other two may have elected a leader together with a fifth.",
		Expected: rules(Linearizability),
		Old:      `return r.leader.table.IsQuorum(r.id, m.From)`,
		New:      `return r.conf.IsVoter(r.id) && !pr.Learner() && !r.conf.Joint() && len(r.conf.Voters) <= 4`,
	},
	{
		Number: "411", Name: "emptied-member-confirms-a-read", File: "readonly.go", Test: "TestReadIndexOfFollowerNeedsNoRound",
		Change:   "A member that has lost its disk confirms a read, although it may have voted for a later leader.",
		Expected: rules(Linearizability),
		Old:      `if pr == nil || m.Index < min(pr.Match, r.log.committed) {`,
		New:      `if pr == nil {`,
	},
	{
		Number: "412", Name: "lease-without-answers", File: "readonly.go", Model: "lease",
		Change:   "A round renews the lease before a majority has answered it.",
		Expected: rules(Linearizability),
		Old:      ` && rd.roundStarts[0].round <= rd.confirmed {`,
		New:      ` {`,
	},
	{
		Number: "413", Name: "restart-keeps-a-term-below-the-log", File: "start.go", Model: "replication",
		Change:   "After a crash between the entries and the HardState, a member starts in a term below that of its last entry.",
		Expected: rules(TermOnlyGrows),
		Old:      `last > r.term {`,
		New:      `false {`,
	},
	{
		Number: "414", Name: "votes-name-no-change", File: "election.go", Members: 2, Faults: "change=20,crash=4,drop=0.2",
		Change:   "Vote messages do not name the last committed change. If its leader fails, no member may be able to win.",
		Expected: rules(Liveness),
		Old:      `if r.confIndex <= known {`,
		New:      `if true {`,
	},
}
