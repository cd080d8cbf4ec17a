package mutants

// heldOutMembership are mutants with faults in membership changes. They are not used to improve the
// checks.
var heldOutMembership = []Mutant{
	{
		Number: "H52", Name: "joint-is-left-twice", File: "membership.go",
		Change: "The end of a joint configuration is proposed again when it is the next entry to apply. The second one may end a " +
			"later joint configuration.",
		Expected: rules(AdjacentQuorums, JointExits),
		Old:      `!r.conf.AutoLeave() || r.leader.pendingConf > r.log.applied ||`,
		New:      `!r.conf.AutoLeave() || r.leader.pendingConf > r.log.applied+1 ||`,
	},
	{
		Number: "H53", Name: "joint-by-many-changes-is-not-left", File: "internal/core/confchange/next.go",
		Change:   "A joint configuration does not end automatically if it only began because there were several changes.",
		Expected: rules(JointExits),
		Old:      `cc.GetTransition() != raftpb.ConfChangeTransitionJointExplicit`,
		New:      `cc.GetTransition() == raftpb.ConfChangeTransitionJointImplicit`,
	},
	{
		Number: "H54", Name: "many-changes-in-one-step", File: "internal/core/confchange/next.go", Model: "joint",
		Change:   "Several changes take effect in one step. Majorities before and after it may have no member in common.",
		Expected: rules(AdjacentQuorums),
		Old:      `len(cc.GetChanges()) == 1:`,
		New:      `len(cc.GetChanges()) >= 1:`,
	},
	{
		Number: "H55", Name: "outgoing-half-shrinks", File: "internal/core/confchange/next.go", Model: "joint",
		Change:   "A removed member leaves the outgoing half at once, too.",
		Expected: rules(AdjacentQuorums, CommittedOnBoth),
		Old:      "return c.withLearnersNext(without(c.LearnersNext(), id))",
		New: "if c.Outgoing != nil {\n\t\tout := *c.Outgoing\n\t\tout.Voters = without(out.Voters, id)\n" +
			"\t\tc.Outgoing = &out\n\t}\n\treturn c.withLearnersNext(without(c.LearnersNext(), id))",
	},
	{
		Number: "H56", Name: "demoted-voters-vanish", File: "internal/core/confchange/next.go",
		Change:   "The end of a joint configuration drops the voters that should become learners.",
		Expected: rules(AdjacentQuorums, Liveness),
		Old: `c.Learners = with(c.Learners, id)
	}
	c.Outgoing = nil`,
		New: `_ = id
	}
	c.Outgoing = nil`,
	},
	{
		Number: "H83", Name: "smaller-quorum-is-not-asked", File: "membership.go",
		Change: "After a configuration change, the leader does not check which entries the smaller quorum has. Entries stay uncommitted " +
			"until something else happens.",
		Expected: rules(Liveness),
		Old:      `r.maybeCommit()`,
		New:      "",
	},
	{
		Number: "H113", Name: "epochs-stand-still", File: "membership.go",
		Change:   "A member that is removed and added again in one term gets the same epoch as before.",
		Expected: rules(MatchTruth),
		Old:      "l.lastEpoch++\n",
		New:      "\n",
	},
	{
		Number: "H115", Name: "illegal-changes-are-taken", File: "membership.go",
		Change:   "A leader accepts an illegal change. It has no effect when it is applied, and the caller gets no error.",
		Expected: rules(AdjacentQuorums),
		Old:      `if _, err := r.conf.Next(cc.AsV2()); err != nil {`,
		New:      `if _, err := r.conf.Next(cc.AsV2()); err != nil && false {`,
	},
	{
		Number: "H116", Name: "promoted-learner-stays-learner", File: "internal/core/confchange/next.go",
		Change:   "If a learner becomes a voter, it also stays a learner.",
		Expected: rules(AdjacentQuorums),
		Old:      "case raftpb.ConfChangeAddNode:\n\t\t\tc = c.remove(id)\n",
		New:      "case raftpb.ConfChangeAddNode:\n",
	},
	{
		Number: "H117", Name: "removed-learner-stays", File: "internal/core/confchange/next.go",
		Change:   "A removed learner stays in the configuration.",
		Expected: rules(AdjacentQuorums),
		Old:      "c.Voters = without(c.Voters, id)\n\tc.Learners = without(c.Learners, id)\n",
		New:      "c.Voters = without(c.Voters, id)\n",
	},
	{
		Number: "H118", Name: "restart-forgets-auto-leave", File: "internal/core/confchange/config.go",
		Change:   "After a restart or a snapshot, a joint configuration does not end automatically.",
		Expected: rules(JointExits),
		Old:      `AutoLeave:    cs.GetAutoLeave(),`,
		New:      `AutoLeave:    false,`,
	},
	{
		Number: "H119", Name: "restart-forgets-next-learners", File: "internal/core/confchange/config.go",
		Change:   "After a restart or a snapshot, the voters that should become learners are lost.",
		Expected: rules(AdjacentQuorums),
		Old:      `LearnersNext: sorted(cs.GetLearnersNext()),`,
		New:      `LearnersNext: nil,`,
	},
	{
		Number: "H124", Name: "lease-survives-a-change", File: "membership.go", Model: "lease-members",
		Change: "A configuration change does not end the lease, although the members that gave the promises may not count any " +
			"more.",
		Expected: rules(Linearizability),
		Old:      "r.reads.leased = false\n\t\tr.reads.roundStarts = nil\n",
		New:      "",
	},
	{
		Number: "H133", Name: "explicit-joint-leaves-by-itself", File: "internal/core/confchange/next.go",
		Change:   "A joint configuration that the application should end is ended at once.",
		Expected: rules(AdjacentQuorums),
		Old:      `AutoLeave: cc.GetTransition() != raftpb.ConfChangeTransitionJointExplicit,`,
		New:      `AutoLeave: true,`,
	},
	{
		Number: "H142", Name: "demoted-voter-is-a-learner-at-once", File: "internal/core/confchange/next.go",
		Change:   "A voter that a joint change demotes is a learner while it still has its vote in the outgoing half.",
		Expected: rules(AdjacentQuorums),
		Old:      "if slices.Contains(c.VotersOutgoing(), id) {",
		New:      "if false && slices.Contains(c.VotersOutgoing(), id) {",
	},
	{
		Number: "H147", Name: "joint-left-during-a-transfer", File: "membership.go",
		Change: "A leader proposes the end of a joint configuration during a transfer. The target lacks this entry, and cannot " +
			"win.",
		Expected: rules(Liveness),
		Old:      " ||\n\t\tr.transfer.to() != None {",
		New:      " {",
	},
	{
		Number: "H153", Name: "new-address-makes-a-voter", File: "internal/core/confchange/next.go",
		Change:   "A change that only has the address of a member gives it a vote.",
		Expected: rules(AdjacentQuorums),
		Old:      "case raftpb.ConfChangeUpdateNode:\n",
		New:      "case raftpb.ConfChangeUpdateNode:\n\t\t\tc = c.remove(id)\n\t\t\tc.Voters = with(c.Voters, id)\n",
	},
	{
		Number: "H160", Name: "lease-outlives-its-majority", File: "membership.go",
		Change: "A configuration change drops the unfinished rounds and keeps the lease, although the members that gave the " +
			"promises may not be a majority any more.",
		Expected: rules(Linearizability),
		Old:      "r.reads.leased = false\n",
		New:      "",
	},
}
