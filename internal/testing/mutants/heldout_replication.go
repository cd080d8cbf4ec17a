package mutants

// heldOutReplication are mutants with faults in what a leader sends, and in how it counts
// acknowledgements. They are not used to improve the checks.
var heldOutReplication = []Mutant{
	{
		Number: "H17", Name: "removed-leader-stays", File: "replication.go",
		Change:   "A removed leader does not step down. It refuses proposals and prevents others from leading.",
		Expected: rules(Liveness),
		Old:      "}\n\tr.resignIfRemoved()\n",
		New:      "}\n",
	},
	{
		Number: "H20", Name: "proposals-during-a-transfer", File: "replication.go",
		Change:   "The leader accepts proposals during a transfer. Under load, the target never catches up.",
		Expected: rules(Liveness),
		Old:      `case r.transfer.to() != None:`,
		New:      `case false:`,
	},
	{
		Number: "H23", Name: "learners-count", File: "progress/table.go",
		Change:   "Learners count for the commit index like voters. A committed entry may be on only one voter.",
		Expected: rules(CommittedOnBoth, CommittedIsDurable, LeaderCompleteness),
		Old:      `if p.Incoming {`,
		New:      `if p.Incoming || p.Learner() {`,
	},
	{
		Number: "H24", Name: "new-member-counts-as-caught-up", File: "progress/table.go",
		Change:   "The leader assumes that a new member has the whole log.",
		Expected: rules(MatchTruth, CommittedIsDurable),
		Old:      `p := Progress{ID: id, Next: max(next, 1),`,
		New:      `p := Progress{ID: id, Match: max(next, 1) - 1, Next: max(next, 1),`,
	},
	{
		Number: "H25", Name: "removed-members-count", File: "progress/table.go",
		Change:   "Removed members, the leader included, stay in its table. They get entries and are counted.",
		Expected: rules(CommittedOnBoth, LeaderCompleteness),
		Old:      "out = append(out, p)\n\t}\n\treturn out\n",
		New: `out = append(out, p)
	}
	for _, old := range t {
		if out.Get(old.ID) == nil {
			out = append(out, old)
		}
	}
	return out
`,
	},
	{
		Number: "H26", Name: "hint-is-a-match", File: "replication.go",
		Change:   "The hint of a rejection counts as an acknowledgement, although it only says where to search.",
		Expected: rules(MatchTruth),
		Old:      `if pr.Rejected(m.Index, hint, r.log.firstIndex()) {`,
		New:      "pr.Acked(hint)\n\tif pr.Rejected(m.Index, hint, r.log.firstIndex()) {",
	},
	{
		Number: "H27", Name: "next-stays-too-high", File: "progress/progress.go",
		Change:   "A rejected probe is repeated at the same index. A log that differs is never repaired.",
		Expected: rules(Liveness),
		Old:      "p.Next = max(min(rejected, hint+1), p.Match+1)\n\tif p.SearchedFrom == 0 {",
		New:      "p.Next = rejected + 1\n\tif true {",
	},
	{
		Number: "H28", Name: "lost-append-stays-lost", File: "replication.go",
		Change:   "An answer to a heartbeat causes no append. A lost append is never sent again.",
		Expected: rules(Liveness),
		Old:      "if (pr.State == progress.Probe || pr.Match < r.log.last()) && r.clock.now >= pr.RepeatAt {",
		New:      "if false {",
	},
	{
		Number: "H29", Name: "failed-snapshot-is-awaited", File: "replication.go",
		Change:   "The report of a failed snapshot has no effect. The follower gets no more entries.",
		Expected: rules(Liveness),
		Old:      `pr.PendingSnapshot = 0`,
		New:      `return`,
	},
	{
		Number: "H30", Name: "uncommitted-size-leaks", File: "replication.go",
		Change:   "Committed entries still count as uncommitted. When the limit is reached, every proposal is refused.",
		Expected: rules(Liveness),
		Old:      `r.leader.uncommitted -= bytes`,
		New:      `_ = bytes`,
	},
	{
		Number: "H60", Name: "any-answer-confirms-the-round", File: "replication.go", Model: "read-rounds",
		Change:   "An answer to any heartbeat counts for the last round, even if that heartbeat was sent before the read.",
		Expected: rules(Linearizability),
		Old:      `pr.AckedRound = max(pr.AckedRound, round)`,
		New:      `pr.AckedRound = max(pr.AckedRound, r.reads.round)`,
	},
	{
		Number: "H66", Name: "round-waits-for-the-incoming-half", File: "progress/table.go", Model: "read-joint",
		Change:   "In a joint configuration, the new voters alone confirm a read or a lease. The old ones may have another leader.",
		Expected: rules(Linearizability),
		Old:      `return t.quorumOf(func(p *Progress) uint64 { return p.AckedRound })`,
		New: `var incoming []uint64
	for i := range t {
		if t[i].Incoming {
			incoming = append(incoming, t[i].AckedRound)
		}
	}
	return quorum.Committed(incoming)`,
	},
	{
		Number: "H67", Name: "asks-for-no-answer", File: "replication.go",
		Change:   "A leader never asks for an acknowledgement of an empty append. If appends were lost, it does not notice.",
		Expected: rules(Liveness),
		Old:      `m.NoAck = len(s.entries) == 0 && pr.State == progress.Replicate && pr.Match == s.prev.index`,
		New:      `m.NoAck = len(s.entries) == 0`,
	},
	{
		Number: "H84", Name: "heartbeat-commit-beyond-match", File: "replication.go",
		Change:   "A heartbeat contains the leader's commit index, which may lie beyond the follower's log.",
		Expected: rules(Liveness),
		Old:      `commit := min(pr.Match, r.log.committed)`,
		New:      `commit := r.log.committed`,
	},
	{
		Number: "H85", Name: "resigns-before-it-has-helped", File: "replication.go",
		Change:   "A removed leader steps down before a majority knows that the change is committed.",
		Expected: rules(Liveness),
		Old:      `r.mustStepDown() && r.configSettled() {`,
		New:      `r.mustStepDown() {`,
	},
	{
		Number: "H86", Name: "rejection-goes-below-match", File: "progress/progress.go",
		Change:   "A late rejection sets the next entry to send below the follower's Match.",
		Expected: rules(Liveness),
		Old:      `p.Next = max(min(rejected, hint+1), p.Match+1)`,
		New:      `p.Next = min(rejected, hint+1)`,
	},
	{
		Number: "H87", Name: "window-frees-one-late", File: "progress/inflights.go",
		Change:   "An acknowledgement does not free the append that ends at its index. A window of one append stays full.",
		Expected: rules(Liveness),
		Old:      `w.ring[w.start].last <= index {`,
		New:      `w.ring[w.start].last < index {`,
	},
	{
		Number: "H88", Name: "window-is-not-asked", File: "progress/progress.go",
		Change:   "Appends are sent even if the window is full.",
		Expected: rules(Liveness),
		Old:      `return p.Inflights.Full(lim)`,
		New:      `return p.Inflights.Full(lim) && false`,
	},
	{
		Number: "H89", Name: "window-keeps-its-bytes", File: "progress/inflights.go",
		Change:   "Emptying the window does not reset its size in bytes. It counts as full forever.",
		Expected: rules(Liveness),
		Old:      `in.w.start, in.w.count, in.w.bytes = 0, 0, 0`,
		New:      `in.w.start, in.w.count = 0, 0`,
	},
	{
		Number: "H90", Name: "uncommitted-without-bound", File: "replication.go",
		Change:   "While no quorum answers, the leader accepts any number of proposals.",
		Expected: rules(Liveness),
		Old:      `r.leader.uncommitted+size > r.cfg.MaxUncommittedSize,`,
		New:      `false,`,
	},
	{
		Number: "H111", Name: "heartbeat-repeats-an-old-round", File: "replication.go",
		Change:   "A heartbeat carries the number of the round before. Reads are confirmed only if another round begins.",
		Expected: rules(Liveness),
		Old:      "context = encodeRound(r.reads.round)",
		New:      "context = encodeRound(r.reads.round - 1)",
	},
	{
		Number: "H114", Name: "promotion-without-effect", File: "progress/table.go",
		Change:   "If a learner becomes a voter, the leader still treats it as a learner.",
		Expected: rules(CommittedIsDurable, CommittedOnBoth),
		Old:      "p = *old\n",
		New:      "p = *old\n\t\t\tout = append(out, p)\n\t\t\tcontinue\n",
	},
	{
		Number: "H135", Name: "learners-hear-no-heartbeat", File: "replication.go",
		Change:   "Only voters get heartbeats. Learners lose their leader, and missing entries are not sent again.",
		Expected: rules(Liveness),
		Old:      "selected(pr) {\n\t\t\tr.sendHeartbeat(pr, context)",
		New:      "selected(pr) && !pr.Learner() {\n\t\t\tr.sendHeartbeat(pr, context)",
	},
	{
		Number: "H136", Name: "check-quorum-counts-all-members", File: "progress/table.go",
		Change: "A leader stays as long as it hears from more than half of all members, learners included, whichever half of a " +
			"joint configuration they belong to.",
		Expected: rules(Liveness),
		Old: `return t.quorumOf(func(p *Progress) uint64 {
		if p.RecentActive || p.ID == self {
			return 1
		}
		return 0
	}) > 0`,
		New: `active := 0
	for i := range t {
		if t[i].RecentActive || t[i].ID == self {
			active++
		}
	}
	return 2*active > len(t)`,
	},
	{
		Number: "H141", Name: "acknowledged-entries-are-sent-again", File: "progress/progress.go",
		Change:   "An acknowledgement beyond the sent entries does not change the next entry to send.",
		Expected: rules(Liveness),
		Old:      "p.Next = max(p.Next, index+1)\n",
		New:      "",
	},
	{
		Number: "H146", Name: "refused-proposal-returns-no-error", File: "replication.go",
		Change:   "If the leader refuses a command because too much is uncommitted, the caller gets no error.",
		Expected: rules(Liveness),
		Old:      "return dropped(DropTooMuchUncommitted)\n\t}\n\treturn nil",
		New:      "ents[0].Data = nil\n\t}\n\treturn nil",
	},
	{
		Number: "H155", Name: "window-counts-no-bytes", File: "replication.go",
		Change:   "The window of unanswered appends is limited only by their number.",
		Expected: rules(Liveness),
		Old:      "Bytes: r.cfg.MaxInflightBytes}",
		New:      "Bytes: NoLimit}",
	},
	{
		Number: "H158", Name: "sent-snapshot-counts-as-durable", File: "replication.go",
		Change:   "If the leader gets the report that a snapshot has arrived, it counts the snapshot as durable on the follower.",
		Expected: rules(MatchTruth),
		Old:      "pr.PendingSnapshot = 0\n\t}\n\tpr.BecomeProbe()",
		New:      "pr.PendingSnapshot = 0\n\t}\n\tpr.Match = max(pr.Match, pr.PendingSnapshot)\n\tpr.BecomeProbe()",
	},
	{
		Number: "H161", Name: "any-acknowledgement-empties-the-window", File: "progress/progress.go",
		Change:   "An acknowledgement frees all unanswered appends, also those of later entries.",
		Expected: rules(Liveness),
		Old:      "p.Inflights.FreeTo(index)\n",
		New:      "p.Inflights.Reset()\n",
	},
	{
		Number: "H166", Name: "quorum-of-the-incoming-half-keeps-the-leader", File: "progress/table.go",
		Change:   "In a joint configuration, a leader stays as long as it hears from a majority of the new voters.",
		Expected: rules(Liveness),
		Old: `return t.quorumOf(func(p *Progress) uint64 {
		if p.RecentActive || p.ID == self {
			return 1
		}
		return 0
	}) > 0`,
		New: `var active []uint64
	for i := range t {
		if p := &t[i]; p.Incoming && (p.RecentActive || p.ID == self) {
			active = append(active, 1)
		} else if p.Incoming {
			active = append(active, 0)
		}
	}
	return quorum.Committed(active) > 0`,
	},
}
