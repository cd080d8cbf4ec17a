package mutants

// tableReplication are mutants with faults in appends, acknowledgements, snapshots and commits.
var tableReplication = []Mutant{
	{
		Number: "1", Name: "commits-older-terms", File: "replication.go",
		Change:   "A leader commits entries of earlier terms because a majority has them. Another leader can still overwrite them.",
		Expected: rules(LeaderCompleteness, StateMachineSafety),
		Old:      `if index <= r.log.committed || index < r.leader.termStart {`,
		New:      `if index <= r.log.committed {`,
	},
	{
		Number: "3a", Name: "append-acked-early", File: "outbox.go",
		Change:   "An append is acknowledged before it is durable. A crash loses entries that the leader has counted.",
		Expected: rules(CommittedIsDurable, MatchTruth),
		Old:      `if !m.Reject && m.Index > durable {`,
		New:      `if false {`,
	},
	{
		Number: "3b", Name: "leader-counts-itself-early", File: "replication.go",
		Change:   "A leader counts its own entries before they are durable. A crash loses committed entries.",
		Expected: rules(CommittedIsDurable, LeaderCompleteness),
		Old:      `self.Acked(r.log.durable)`,
		New:      `self.Acked(r.log.last())`,
		Also: []Replacement{
			{
				File: "replication.go",
				Old:  "r.log.append(ents...)\n\tr.leader.replicate = true",
				New:  "r.log.append(ents...)\n\tr.leader.replicate = true\n\tr.selfAcked()",
			},
		},
	},
	{
		Number: "4", Name: "append-truncates-always", File: "follower.go",
		Change:   "An append removes all later entries, even without a conflict. A late append removes acknowledged entries.",
		Expected: rules(MatchTruth, CommittedIsDurable, LeaderCompleteness),
		Old:      `first, err := r.log.conflict(s)`,
		New:      `first, err := s.prev.index+1, error(nil)`,
	},
	{
		Number: "5", Name: "heartbeat-commits-unmatched", File: "replication.go",
		Change: "A heartbeat contains the leader's commit index, and the follower uses it for its own log. It commits entries " +
			"that were never compared.",
		Expected: rules(StateMachineSafety),
		Old:      `commit := min(pr.Match, r.log.committed)`,
		New:      `commit := r.log.committed`,
		Also: []Replacement{
			{File: "follower.go", Old: `if m.Commit > r.log.last() {`, New: `if false {`},
			{
				File: "follower.go",
				Old:  "if r.log.lastID().term == r.term {\n\t\tr.log.commitTo(m.Commit)",
				New:  "{\n\t\tr.log.commitTo(min(m.Commit, r.log.last()))",
			},
		},
	},
	{
		Number: "6", Name: "commit-is-set", File: "follower.go",
		Change:   "A follower sets its commit index to that of the leader, even if it is lower.",
		Expected: rules(CommitOnlyGrows),
		Old:      `r.log.commitTo(min(m.Commit, s.lastIndex()))`,
		New:      `r.log.committed = min(m.Commit, s.lastIndex())`,
		Also: []Replacement{
			{File: "follower.go", Old: `r.log.commitTo(m.Commit)`, New: `r.log.committed = m.Commit`},
		},
	},
	{
		Number: "8", Name: "old-acks-count", File: "raft.go",
		Change:   "An acknowledgement of an earlier term counts. The leader counts entries that another leader has replaced since.",
		Expected: rules(MatchTruth),
		Old:      `case m.Term < r.term:`,
		New:      `case m.Term < r.term && m.Type != raftpb.MsgAppResp:`,
	},
	{
		Number: "9", Name: "acks-of-an-earlier-life-count", File: "replication.go", Model: "replica-epochs",
		Change: "An answer counts although the member was removed and added again since. The leader counts entries that were lost " +
			"with the member's disk.",
		Expected: rules(MatchTruth),
		Old:      `if pr == nil || (m.Epoch != 0 && m.Epoch != pr.Epoch) {`,
		New:      `if pr == nil {`,
	},
	{
		Number: "11", Name: "snapshot-lowers-term", File: "follower.go",
		Change:   "Installing a snapshot sets the term to that of the snapshot's last entry.",
		Expected: rules(TermOnlyGrows),
		Old:      `r.log.restore(m.Snapshot)`,
		New:      "r.log.restore(m.Snapshot)\n\tr.term = id.term",
	},
	{
		Number: "12", Name: "snapshot-keeps-suffix", File: "follower.go",
		Change:   "When a snapshot is installed, later entries stay although the log does not match it.",
		Expected: rules(LogMatching),
		Old:      `r.log.restore(m.Snapshot)`,
		New: `var kept []*raftpb.Entry
	_ = r.log.scan(id.index+1, r.log.last()+1, NoLimit, func(ents []*raftpb.Entry) { kept = append(kept, ents...) })
	r.log.restore(m.Snapshot)
	r.log.append(kept...)`,
	},
	{
		Number: "22", Name: "commit-stops-at-older-term", File: "replication.go",
		Change:   "If the next entry to commit is of an earlier term, a leader commits nothing more.",
		Expected: rules(Liveness),
		Old:      `index < r.leader.termStart {`,
		New:      `r.log.committed+1 < r.leader.termStart {`,
	},
	{
		Number: "23", Name: "late-ack-covers-new-entries", File: "outbox.go", Model: "permits-term",
		Change: "An unfinished write still covers indexes whose entries were replaced. Its late acknowledgement makes the new " +
			"ones durable.",
		Expected: rules(CommittedIsDurable, MatchTruth),
		Old:      `o.writes[i].last = min(o.writes[i].last, index)`,
		New:      `_ = i`,
	},
	{
		Number: "24", Name: "acks-its-own-last", File: "follower.go",
		Change: "A follower acknowledges its own last index, not that of the append. The leader counts entries that were never " +
			"compared.",
		Expected: rules(MatchTruth),
		Old:      `resp.Index, resp.Epoch = id.index, m.Epoch`,
		New:      `resp.Index, resp.Epoch = r.log.last(), m.Epoch`,
	},
	{
		Number: "25", Name: "window-never-freed", File: "progress/inflights.go",
		Change:   "An acknowledgement frees no append of the window. When the window is full, the follower gets no more appends.",
		Expected: rules(Liveness),
		Old:      `for w != nil && w.count > 0 && w.ring[w.start].last <= index {`,
		New:      `for false && w.ring[w.start].last <= index {`,
	},
	{
		Number: "26a", Name: "takes-what-is-bound-to-an-earlier-term", File: "raft.go",
		Change: "A leader accepts a proposal that is bound to an earlier term. Its caller knows that it was lost and has proposed " +
			"it again, so it takes effect twice.",
		Expected: rules(BoundProposals),
		Old:      `m.Type == raftpb.MsgProp && m.Term != 0 && m.Term != r.term:`,
		New:      `m.Type == raftpb.MsgProp && m.Term > r.term:`,
	},
	{
		Number: "26b", Name: "passes-on-what-is-bound-as-if-it-were-not", File: "follower.go",
		Change:   "A follower forwards a bound proposal without its term. It may arrive late, and take effect in a later term.",
		Expected: rules(BoundProposals),
		Old:      `m.Term, m.Entries = proposed.Term, proposed.Entries`,
		New:      `m.Term, m.Entries = 0, proposed.Entries`,
	},
	{
		Number: "33", Name: "probed-for-ever", File: "replication.go",
		Change: "After a report that a follower with the whole log cannot be reached, it stays in state Probe. It gets one append " +
			"at a time until it lacks an entry.",
		Expected: rules(Liveness),
		Old:      `if (pr.State == progress.Probe || pr.Match < r.log.last()) &&`,
		New:      `if pr.Match < r.log.last() &&`,
	},
	{
		Number: "433a", Name: "gathers-in-a-small-window", File: "replication.go",
		Change:   "A leader gathers entries although only a few appends are in flight. They wait for a round trip.",
		Expected: rules(Limits),
		Old:      `used <= max(free, gatherAbove) ||`,
		New:      `used <= free ||`,
	},
	{
		Number: "433b", Name: "gathers-below-half-of-the-window", File: "replication.go",
		Change:   "A leader gathers entries although half of the window is free.",
		Expected: rules(Limits),
		Old:      `used <= max(free, gatherAbove) ||`,
		New:      `used <= gatherAbove ||`,
	},
	{
		Number: "434", Name: "ack-of-a-learner-releases-nothing", File: "replication.go",
		Change:   "A learner's acknowledgement does not release the entries that wait for it. They wait for a heartbeat.",
		Expected: rules(Limits),
		Old:      `if affectsQuorum(pr) || r.hasNews(pr) {`,
		New:      `if affectsQuorum(pr) {`,
	},
}
