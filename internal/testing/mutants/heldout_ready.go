package mutants

// heldOutReady are mutants with faults in the Readys that tell the application what to write, send
// or apply. They are not used to improve the checks.
var heldOutReady = []Mutant{
	{
		Number: "H8", Name: "vote-need-not-be-synced", File: "ready.go",
		Change:   "MustSync is not set for a term or vote. The caller acknowledges it, and a power failure loses it.",
		Expected: rules(ElectionSafety, TermOnlyGrows),
		Old:      `rd.Snapshot != nil || r.out.version != r.out.handedVersion || change > 0`,
		New:      `rd.Snapshot != nil || change > 0`,
	},
	{
		Number: "H36", Name: "snapshot-brings-no-configuration", File: "ready.go",
		Change:   "The configuration in a snapshot is ignored. The member counts votes by an old one.",
		Expected: rules(AdjacentQuorums, NoConfigGap, ElectionSafety, Liveness),
		Old:      "r.setConfig(r.restored.conf)\n",
		New:      "\n",
	},
	{
		Number: "H46", Name: "ack-covers-the-next-write", File: "outbox.go",
		Change:   "The acknowledgement of a write also counts for the next one.",
		Expected: rules(CommittedIsDurable, MatchTruth, ElectionSafety),
		Old:      `o.writes[n].mark <= mark {`,
		New:      `o.writes[n].mark <= mark+1 {`,
	},
	{
		Number: "H47", Name: "durable-one-further", File: "ready.go",
		Change:   "An acknowledged write makes one entry too many durable.",
		Expected: rules(CommittedIsDurable, MatchTruth),
		Old:      `r.log.durableTo(done.last)`,
		New:      `r.log.durableTo(min(done.last+1, r.log.last()))`,
	},
	{
		Number: "H48", Name: "ack-releases-everything", File: "ready.go",
		Change:   "Any acknowledged write releases all acknowledgements of appends that are held back.",
		Expected: rules(CommittedIsDurable, MatchTruth),
		Old:      `r.out.release(r.log.durable)`,
		New:      `r.out.release(r.log.last())`,
	},
	{
		Number: "H50", Name: "version-one-further", File: "outbox.go",
		Change:   "A message is sent when the previous change of term or vote is durable, not the one that it depends on.",
		Expected: rules(ElectionSafety, CommittedIsDurable),
		Old:      `return m.version <= o.durableVersion`,
		New:      `return m.version <= o.durableVersion+1`,
	},
	{
		Number: "H79", Name: "answer-to-heartbeat-leaves-early", File: "outbox.go",
		Change:   "The answer to a heartbeat is sent before its term is durable.",
		Expected: rules(ElectionSafety),
		Old:      `if o.waiting != nil && o.termDurable {`,
		New:      `if true {`,
	},
	{
		Number: "H101", Name: "snapshot-stays-unwritten", File: "ready.go",
		Change:   "The acknowledgement of a written snapshot is ignored. No later entry is ever applied.",
		Expected: rules(Liveness),
		Old:      `if done.snapshot > 0 {`,
		New:      `if done.snapshot > 0 && false {`,
	},
	{
		Number: "H102", Name: "commit-index-is-not-stored", File: "ready.go",
		Change:   "The commit index is stored only together with a term, a vote or a configuration change.",
		Expected: rules(StateMachineSafety, NoConfigGap, Liveness),
		Old:      `if r.hardStateChanged() || change > 0 || behind {`,
		New:      `if r.out.version != r.out.handedVersion || change > 0 || behind {`,
	},
	{
		Number: "H103", Name: "commit-of-a-change-not-synced", File: "ready.go",
		Change: "The commit index that covers an applied configuration change need not be durable. After a crash, the member may " +
			"need the vote of a removed member, which is gone.",
		Expected: rules(NoConfigGap, Liveness),
		Old:      "r.out.version != r.out.handedVersion || change > 0\n",
		New:      "r.out.version != r.out.handedVersion\n",
	},
	{
		Number: "H138", Name: "advance-applies-nothing", File: "rawnode.go",
		Change:   "Advance acknowledges durable entries, but not applied ones. All configuration changes are refused from then on.",
		Expected: rules(Liveness),
		Old:      "\t_ = rn.raft.ackApply(rn.raft.log.applyingIndex)\n",
		New:      "",
	},
	{
		Number: "H144", Name: "read-results-repeated", File: "ready.go",
		Change:   "The result of a read is not removed when it is handed out, so every later Ready contains it again.",
		Expected: rules(Liveness),
		Old:      "r.reads.take(rd.ReadStates)\n",
		New:      "if len(rd.ReadStates) > 1 {\n\t\tr.reads.take(rd.ReadStates[1:])\n\t}\n",
	},
	{
		Number: "H145", Name: "new-leader-not-reported", File: "ready.go",
		Change:   "The soft state is handed out when the role changes, but not when only the leader changes.",
		Expected: rules(Liveness),
		Old:      "if soft := r.softState(); soft != r.out.soft {",
		New:      "if soft := r.softState(); soft.RaftState != r.out.soft.RaftState {",
	},
}
