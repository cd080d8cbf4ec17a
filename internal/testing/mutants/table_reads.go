package mutants

// readsInChanges are faults with which reads meet many configurations.
const readsInChanges = "change=20"

// tableReads are mutants with faults in linearizable reads.
var tableReads = []Mutant{
	{
		Number: "19", Name: "read-before-commit-in-term", File: "readonly.go", Model: "read",
		Change: "A new leader uses its commit index for reads before it has committed an entry of its term. It may not know all " +
			"writes that its predecessor has answered.",
		Expected: rules(Linearizability),
		Old:      `case r.state == StateLeader && r.committedInTerm():`,
		New:      `case r.state == StateLeader:`,
	},
	{
		Number: "20", Name: "lease-while-transferring", File: "readonly.go", Model: "lease-transfer",
		Change:   "The lease continues during a transfer, although the target may be elected.",
		Expected: rules(Linearizability),
		Old:      `if r.reads == nil || !r.reads.leased || r.transfer.targetMayCampaign() {`,
		New:      `if r.reads == nil || !r.reads.leased {`,
	},
	{
		Number: "21", Name: "lease-from-receipt", File: "readonly.go", Model: "lease",
		Change: "The lease begins when the answers arrive, and lasts until the promises end by the leader's own clock. So it " +
			"lasts longer than the promises.",
		Expected: rules(Linearizability),
		Old:      `rd.leaseStart, rd.leased = rd.roundStarts[0].tick, true`,
		New:      `rd.leaseStart, rd.leased = r.clock.now, true`,
		Also: []Replacement{
			{
				File: "readonly.go",
				Old:  `uint64(r.cfg.ElectionTick - 1 - r.cfg.LeaseDriftTicks)`,
				New:  `uint64(r.cfg.ElectionTick)`,
			},
		},
	},
	{
		Number: "31a", Name: "lease-as-long-as-the-promise", File: "readonly.go", Model: "lease",
		Change: "A lease lasts for an election timeout less the drift. But a promise covers one tick less, because it begins " +
			"between two ticks.",
		Expected: rules(Linearizability),
		Old:      `uint64(r.cfg.ElectionTick - 1 - r.cfg.LeaseDriftTicks)`,
		New:      `uint64(r.cfg.ElectionTick - r.cfg.LeaseDriftTicks)`,
	},
	{
		Number: "31b", Name: "late-ticks-shorten-the-promise", File: "tick.go",
		Change: "Late ticks after the answer to a heartbeat count as if they had passed since then. The promise behind a lease " +
			"ends too early.",
		Expected: rules(Linearizability),
		Old:      "r.clock.noVoteUntil += uint64(late)\n",
		New:      "r.clock.noVoteUntil += 0\n",
	},
	{
		Number: "32", Name: "campaigns-in-spite-of-its-promise", File: "election.go",
		Change:   "A member that has promised to grant no votes campaigns on a MsgTimeoutNow, and votes for itself.",
		Expected: rules(Linearizability),
		Old:      `case r.cfg.LeaseReads && !transfer && r.hearsLeader():`,
		New:      `case false:`,
	},
	{
		Number: "240", Name: "any-two-voters-confirm-a-read", File: "readonly.go", Members: 5, Model: "read-half",
		Change:   "A leader answers the read of any voter without a round, although the other voters can elect a leader.",
		Expected: rules(Linearizability),
		Old:      `return r.leader.table.IsQuorum(r.id, m.From)`,
		New:      `return r.conf.IsVoter(r.id) && !pr.Learner() && !r.conf.Joint()`,
	},
	{
		Number: "241", Name: "learner-confirms-a-read", File: "readonly.go", Members: 3, Faults: readsInChanges,
		Change:   "A leader of three voters answers the read of a learner without a round.",
		Expected: rules(Linearizability),
		Old:      `return r.leader.table.IsQuorum(r.id, m.From)`,
		New:      `return r.conf.IsVoter(r.id) && len(r.conf.Voters) <= 3 && !r.conf.Joint()`,
	},
	{
		Number: "242", Name: "one-half-confirms-a-read", File: "readonly.go", Members: 3, Faults: readsInChanges, Model: "read-joint",
		Change:   "In a joint configuration, a read needs no round if leader and follower are a majority of the incoming voters.",
		Expected: rules(Linearizability),
		Old:      `return r.leader.table.IsQuorum(r.id, m.From)`,
		New:      `return slices.Contains(r.conf.Voters, r.id) && pr.Incoming && len(r.conf.Voters) <= 3`,
	},
	{
		Number: "243", Name: "leader-without-vote-confirms-a-read", File: "readonly.go", Members: 4, Faults: readsInChanges,
		Change:   "A leader that has lost its vote still counts itself, and answers the read of one of three voters without a round.",
		Expected: rules(Linearizability),
		Old:      `return r.leader.table.IsQuorum(r.id, m.From)`,
		New:      `return !pr.Learner() && len(r.conf.Voters) <= 3 && !r.conf.Joint()`,
	},
	{
		Number: "244", Name: "confirmed-read-before-commit-in-term", File: "readonly.go", Members: 3, Model: "read",
		Change:   "A new leader answers a read that needs no round before it has committed an entry of its term.",
		Expected: rules(Linearizability),
		Old:      "\tcase r.state == StateLeader && r.committedInTerm():\n",
		New: "\tcase r.state == StateLeader && !r.committedInTerm():\n" +
			"\t\tr.reads.arrived = r.answerConfirmed(readRound{index: r.indexForReads(), reads: r.reads.arrived})\n" +
			"\tcase r.state == StateLeader:\n",
	},
	{
		Number: "245", Name: "read-answer-of-an-earlier-term", File: "raft.go", Members: 3, Model: "read",
		Change: "A follower accepts the answer to a read from the leader of an earlier term, although it may have elected the next " +
			"one. To get such answers, it asks all members, which alone would do no harm.",
		Expected: rules(Linearizability),
		Old:      "\tcase raftpb.MsgVote:\n\t\treply = raftpb.MsgVoteResp\n",
		New:      "\tcase raftpb.MsgReadIndexResp:\n\t\treturn r.readAnswered(m)\n\tcase raftpb.MsgVote:\n\t\treply = raftpb.MsgVoteResp\n",
		Also: []Replacement{
			{
				File: "readonly.go",
				Old:  "r.clock.now+r.readRetryTicks())\n\tr.send(m)\n",
				New: `r.clock.now+r.readRetryTicks())
	r.send(m)
	for _, id := range r.conf.Members() {
		if id != r.id && id != r.lead {
			own := []*raftpb.Entry{{Data: append(slices.Clone(key), byte(id))}}
			r.send(&raftpb.Message{Type: m.Type, From: r.id, To: id, Index: m.Index, Epoch: m.Epoch, Entries: own})
		}
	}
`,
			},
			{File: "readonly.go", Old: `bytes.Equal(k, key)`, New: `bytes.HasPrefix(key, k)`},
			{File: "readonly.go", Old: `if first < 0 {`, New: `if first < 0 || (m.Reject && m.From != r.lead) {`},
		},
	},
	{
		Number: "412b", Name: "calls-overtake-the-clock", File: "node_loop.go", Test: "TestNodeClockCountsAPauseRightAfterItsReading",
		Change:   "A Node handles reads that arrived after it read the clock.",
		Expected: rules(Linearizability),
		Old:      `for _, t := range queued {`,
		New:      "if len(n.inbox.filled) > 0 {\n<-n.inbox.filled\nmore, late := n.inbox.take()\nqueued = append(queued, more...)\nif late != nil {\nn.reads.add(late)\n}\n}\nfor _, t := range queued {",
	},
	{
		Number: "412c", Name: "promise-before-the-clock", File: "node_loop.go", Test: "TestNodeClockKeepsThePromiseOfAFollower",
		Change:   "A Node counts older ticks after a heartbeat, so they shorten its promise.",
		Expected: rules(Linearizability),
		Old:      `n.tick() // after take,`,
		New:      `// after take,`,
	},
	{
		Number: "412d", Name: "lease-survives-a-step-back", File: "node_loop.go", Test: "TestNodeClockEndsTheLeaseOfAPausedLeader",
		Change:   "A leader keeps its lease although its clock went backwards.",
		Expected: rules(Linearizability),
		Old:      `n.rn.raft.skipUnknownTime()`,
		New:      ``,
	},
}
