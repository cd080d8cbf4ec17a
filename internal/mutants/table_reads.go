package mutants

// tableReads are mutants with faults in linearizable reads.
var tableReads = []Mutant{
	{
		Number: "19", Name: "read-before-commit-in-term", File: "readonly.go",
		Change: "A new leader uses its commit index for reads before it has committed an entry of its term. It may not know all " +
			"writes that its predecessor has answered.",
		Expected: rules(Linearizability),
		Old:      `case r.state == StateLeader && r.committedInTerm():`,
		New:      `case r.state == StateLeader:`,
	},
	{
		Number: "20", Name: "lease-while-transferring", File: "readonly.go",
		Change:   "The lease continues during a transfer, although the target may be elected.",
		Expected: rules(Linearizability),
		Old:      `if r.reads == nil || !r.reads.leased || r.transfer.targetMayCampaign() {`,
		New:      `if r.reads == nil || !r.reads.leased {`,
	},
	{
		Number: "21", Name: "lease-from-receipt", File: "readonly.go",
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
		Number: "31a", Name: "lease-as-long-as-the-promise", File: "readonly.go",
		Change: "A lease lasts for an election timeout less the drift. But a promise covers one tick less, because it begins " +
			"between two ticks.",
		Expected: rules(Linearizability),
		Old:      `uint64(r.cfg.ElectionTick - 1 - r.cfg.LeaseDriftTicks)`,
		New:      `uint64(r.cfg.ElectionTick - r.cfg.LeaseDriftTicks)`,
	},
	{
		Number: "31b", Name: "late-ticks-shorten-the-promise", File: "election.go",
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
}
