package mutants

// tableMembership are mutants with faults in configuration changes.
var tableMembership = []Mutant{
	{
		Number: "15", Name: "joint-commits-with-one-majority", File: "progress/table.go", Model: "permits-joint",
		Change:   "In a joint configuration, a majority of the new voters alone commits. The old ones may elect another leader.",
		Expected: rules(CommittedOnBoth, LeaderCompleteness),
		Old:      `if t[i].Outgoing {`,
		New:      `if false {`,
	},
	{
		Number: "16", Name: "changes-overlap", File: "membership.go", Model: "changes",
		Change: "A configuration change is proposed while another one is pending. A member may campaign with a configuration that " +
			"is two changes old.",
		Expected: rules(AdjacentQuorums, NoConfigGap),
		Old:      `if pending := r.leader.pendingConf; pending > r.log.applied {`,
		New:      `if pending := r.leader.pendingConf; pending > maxNumber {`,
	},
	{
		Number: "18", Name: "new-leader-stays-joint", File: "membership.go",
		Change: "A leader ends a joint configuration only if it has begun it. After a change of leaders, it never ends, and no " +
			"other change is possible.",
		Expected: rules(JointExits, Liveness),
		Old:      `!r.conf.AutoLeave() ||`,
		New:      `!r.conf.AutoLeave() || r.leader.pendingConf < r.leader.termStart ||`,
	},
	{
		Number: "34", Name: "bound-change-loses-its-term", File: "rawnode.go",
		Change:   "If a configuration change is bound to a term, it can still take effect in a later one.",
		Expected: rules(BoundProposals),
		Old:      `rn.raft.proposeConfChange(term, cc)`,
		New:      `rn.raft.proposeConfChange(0, cc)`,
	},
}
