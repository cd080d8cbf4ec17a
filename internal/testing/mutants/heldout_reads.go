package mutants

// heldOutReads are mutants with faults in reads and leases. They are not used to improve the
// checks.
var heldOutReads = []Mutant{
	{
		Number: "H57", Name: "read-without-a-round", File: "readonly.go", Model: "read",
		Change:   "A leader answers reads at once, without checking that it still leads.",
		Expected: rules(Linearizability),
		Old:      `if r.leaseHolds() {`,
		New:      `if true {`,
	},
	{
		Number: "H58", Name: "read-one-behind", File: "readonly.go", Model: "read",
		Change:   "A read gets the index before the commit index.",
		Expected: rules(Linearizability),
		Old:      `batch := readRound{index: r.indexForReads(),`,
		New:      `batch := readRound{index: r.indexForReads() - 1,`,
	},
	{
		Number: "H59", Name: "follower-answers-itself", File: "readonly.go",
		Change:   "A follower answers reads with its own commit index.",
		Expected: rules(Linearizability),
		Old:      `r.askLeader(r.cfg.FollowerCommit, askedReads{reads: r.reads.arrived})`,
		New:      `r.answer(readRound{index: r.indexForReads(), reads: r.reads.arrived})`,
	},
	{
		Number: "H61", Name: "rounds-outlive-their-term", File: "readonly.go", Model: "read-rounds",
		Change:   "If a leader was replaced and leads again, the confirmed rounds of its earlier term also count in this one.",
		Expected: rules(Linearizability),
		Old:      `rd.round, rd.confirmed, rd.leased = 0, 0, false`,
		New:      `rd.round, rd.leased = 0, false`,
	},
	{
		Number: "H62", Name: "any-key-answers", File: "readonly.go",
		Change:   "A follower accepts any answer for its oldest request. A late answer may be from before the read.",
		Expected: rules(Linearizability),
		Old:      `bytes.Equal(k, key)`,
		New:      `bytes.HasPrefix(key, k[:8])`,
	},
	{
		Number: "H63", Name: "restart-reuses-read-keys", File: "readonly.go", Model: "read-keys",
		Change:   "A restart does not raise the incarnation. An answer to a request from before the restart is accepted.",
		Expected: rules(Linearizability),
		Old:      "r.incarnation++\n",
		New:      "\n",
	},
	{
		Number: "H64", Name: "reads-lost-in-silence", File: "readonly.go",
		Change:   "If the leader changes, reads without a round end without any answer.",
		Expected: rules(Liveness),
		Old:      "\tfailEach(rd.arrived)\n",
		New:      "\n",
	},
	{
		Number: "H104", Name: "read-joins-a-round-under-way", File: "readonly.go", Model: "read-rounds",
		Change:   "A read is confirmed by a round that began before it.",
		Expected: rules(Linearizability),
		Old:      "rd.round++\n\tif self",
		New:      "if !rd.roundPending() {\n\t\trd.round++\n\t}\n\tif self",
	},
	{
		Number: "H105", Name: "read-asked-once", File: "readonly.go",
		Change:   "If the answer to a read is late, a follower does not ask again, and forgets the read.",
		Expected: rules(Liveness),
		Old:      "\t\tr.askLeader(false, late...)\n",
		New:      "",
	},
	{
		Number: "H106", Name: "refusal-is-an-answer", File: "readonly.go",
		Change:   "A follower takes a leader's refusal of a read for an index.",
		Expected: rules(Linearizability),
		Old:      `if m.Reject {`,
		New:      `if false {`,
	},
	{
		Number: "H107", Name: "pending-reads-leak", File: "readonly.go",
		Change:   "An answered read still counts as pending. In the end, every read is refused.",
		Expected: rules(Liveness),
		Old:      "r.reads.pending--\n",
		New:      "",
	},
	{
		Number: "H108", Name: "reads-without-bound", File: "readonly.go",
		Change:   "The number of reads is not limited.",
		Expected: rules(Liveness),
		Old:      `case r.reads.waiting() >= r.cfg.MaxPendingReads:`,
		New:      `case false:`,
	},
	{
		Number: "H148", Name: "lease-from-the-newest-round", File: "readonly.go",
		Change:   "The lease begins with the last round that was sent, not with the last one that was answered.",
		Expected: rules(Linearizability),
		Old:      "rd.leaseStart, rd.leased = rd.roundStarts[0].tick, true",
		New:      "rd.leaseStart, rd.leased = rd.roundStarts[len(rd.roundStarts)-1].tick, true",
	},
	{
		Number: "H151", Name: "forwarded-reads-without-bound", File: "readonly.go",
		Change:   "The number of other members' reads on a leader is not limited.",
		Expected: rules(Liveness),
		Old:      "if r.reads.waiting() >= r.cfg.MaxPendingReads {\n\t\treturn r.refuseRead(m)\n\t}\n",
		New:      "",
	},
	{
		Number: "H152", Name: "requests-have-one-key", File: "readonly.go", Model: "read-keys",
		Change:   "All read requests since a restart have the same key. The answer to an old one serves a new one.",
		Expected: rules(Linearizability),
		Old:      "r.reads.sequence++\n",
		New:      "",
	},
	{
		Number: "H162", Name: "read-key-without-epoch", File: "readonly.go",
		Change: "The key of a read request lacks the epoch. A member that returns with an empty disk uses the same keys as " +
			"before, and accepts late answers to its old requests.",
		Expected: rules(Linearizability),
		Old:      "r.reads.sequence, r.term, r.membershipTag())",
		New:      "r.reads.sequence, r.term, 0)",
	},
	{
		Number: "H172", Name: "reads-join-a-repeated-question", File: "readonly.go",
		Change: "A read joins a request that is about to be repeated. The answer to the first attempt, which was sent before the " +
			"read began, gives it an old index.",
		Expected: rules(Linearizability),
		Old:      "last >= 0 && len(r.reads.asked[last].keys) == 1 && ",
		New:      "last >= 0 && ",
	},
}
