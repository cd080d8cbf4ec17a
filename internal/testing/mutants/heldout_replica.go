package mutants

// heldOutReplica are mutants with faults in the packages replica and raftlog. They are not used to
// improve the checks.
var heldOutReplica = []Mutant{
	{
		Number: "H178", Name: "standstill-counts-as-progress", File: "internal/replica/health/progress.go",
		Change:   "An index that stays the same counts as moving. A member that stores nothing counts as fit, so an operator may stop one too many.",
		Expected: rules(TrueStatus, Progress),
		Old:      `if index > g.index || g.mark == 0 {`,
		New:      `if index >= g.index || g.mark == 0 {`,
	},
	{
		Number: "H179", Name: "relapses-are-forgotten-at-once", File: "internal/replica/health/pauses.go",
		Change:   "Relapses are forgotten when the probation ends. A preferred member that keeps failing leads again each time, and interrupts all calls.",
		Expected: rules(Progress),
		Test:     "TestProbationDoublesAndIsForgotten",
		Old:      `now >= p.until+forgetTicks`,
		New:      `now >= p.until`,
	},
	{
		Number: "H180", Name: "goal-outlives-its-leader", File: "internal/replica/health/ready.go",
		Change:   "A member that catches up waits for the last index of a former leader. If the log is shorter now and idle, it never becomes ready.",
		Expected: rules(TrueStatus, Convergence),
		Test:     "TestHealthScripts",
		Old:      `{ s.arrival.goal = 0 }`,
		New:      `{ s.arrival.goalAt = 0 }`,
	},
	{
		Number: "H181", Name: "note-holds-no-file", File: "raftlog/group.go",
		Change:   "The file with a group's note may be reused. After a restart, the note is gone.",
		Expected: rules(Recovery),
		Old:      "s.note = r.note\n\t\ts.hold(files, stateNote, at.file)",
		New:      `s.note = r.note`,
	},
	{
		Number: "H182", Name: "last-entry-stays-in-memory", File: "raftlog/group.go",
		Change:   "If only the last entry is replaced, the old one stays in memory. Reads of the entries before it return the wrong ones.",
		Expected: rules(OneHistory, NoFalseAlarm),
		Test:     "TestStorageContract",
		Old:      `if r.at.index <= s.index.last {`,
		New:      `if r.at.index < s.index.last {`,
	},
	{
		Number: "H183", Name: "first-sync-ends-all-writes", File: "internal/replica/engine/writes.go",
		Change:   "When one write is durable, the later ones count as durable, too. A crash may lose answered commands.",
		Expected: rules(CommittedIsDurable, OneHistory),
		Old:      `if mark == w.writingMark {`,
		New:      `if mark <= w.writingMark {`,
	},
	{
		Number: "H184", Name: "outgoing-voter-counts-as-removed", File: "internal/replica/membership/membership.go",
		Change:   "An outgoing voter loses its address when the joint configuration begins. If its vote is needed, the group stops for ever.",
		Expected: rules(Progress, Convergence),
		Old:      `conf.Learners, conf.VotersOutgoing, conf.LearnersNext)`,
		New:      `conf.Learners, conf.LearnersNext)`,
	},
	{
		Number: "H185", Name: "first-piece-outlives-its-term", File: "internal/replica/restore/sender.go",
		Change:   "If the first piece is lost together with its leader, Restore does not begin again, and waits for ever.",
		Expected: rules(Progress),
		Old:      `(w.isLost(v) || v.Term != w.term)`,
		New:      `w.isLost(v)`,
	},
	{
		Number: "H186", Name: "submitted-bytes-leak", File: "internal/replica/host/submit.go",
		Change:   "A command is freed before its size is subtracted. After 32 MiB of commands, Submit waits for ever.",
		Expected: rules(Progress),
		Test:     "TestSubmitWaitsForRoom",
		Old:      `s.member.submitted.Load().leave(s)`,
		New:      "s.call.Data = nil\n\ts.member.submitted.Load().leave(s)",
	},
	{
		Number: "H187", Name: "late-restore-error-is-dropped", File: "internal/replica/snapshot/dir.go",
		Change:   "The error of a machine's Restore is dropped if it has read the whole snapshot. The member goes on with a wrong state.",
		Expected: rules(SingleCopy, OneHistory),
		Test:     "TestSnapshotRestoreFails",
		Old:      `err != nil && (r.err == nil || r.err == io.EOF) {`,
		New:      `err != nil && r.err == nil {`,
	},
}
