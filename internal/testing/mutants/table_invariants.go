package mutants

// tableInvariants has one mutant for each invariant of the engine. Package schedules checks that no other rule detects it.
var tableInvariants = []Mutant{
	{
		Number: "511a", Name: "installs-before-the-write", File: "internal/replica/engine/group_process.go",
		Change:   "A machine in memory gets a received snapshot before that has replaced the log.",
		Expected: rules(Invariants),
		Old:      `deferSnapshot(rd.Mark, info)`,
		New:      `deferSnapshot(rd.Mark*oneIf(g.snapshots.persistent), info)`,
	},
	{
		Number: "511b", Name: "change-before-its-commit-is-stored", File: "internal/replica/engine/group_process.go",
		Change:   "A non-voter applies changes of the members, although a crash can make it forget their commit.",
		Expected: rules(Invariants),
		Old:      `g.commitAfter(waitsFor(rd),`,
		New:      `g.commitAfter(waitsFor(rd)*oneIf(g.votes()),`,
	},
	{
		Number: "511c", Name: "votes-before-the-write", File: "internal/replica/engine/writes.go",
		Change:   "A vote for another member counts as durable when its write begins. After a crash, the member may vote again.",
		Expected: rules(Invariants),
		Old:      `w.slow = uint8(w.slowInARow(n.engine.now))`,
		New: `w.slow = uint8(w.slowInARow(n.engine.now))
		if len(entries)+len(rd.CommittedEntries) == 0 && rd.Snapshot == nil && n.leader.id == 0 { w.durableMark = rd.Mark }`,
	},
	{
		Number: "511d", Name: "abandoned-read-never-ends", File: "internal/replica/engine/call.go",
		Change:   "A waiting read whose caller has given up is dropped without an end, and keeps its slot.",
		Expected: rules(Invariants),
		Old:      `	if abandoned {`,
		New:      `	if abandoned && c.Kind != CallRead {`,
	},
	{
		Number: "511e", Name: "stand-in-is-not-counted", File: "internal/replica/engine/calls.go",
		Change:   "The size of a stand-in is subtracted, but never added. So the limit for proposals grows.",
		Expected: rules(Invariants),
		Old:      `q.bytes = q.bytes + standInSize`,
		New:      ``,
	},
	{
		Number: "511f", Name: "damaged-member-asks-for-reads", File: "internal/replica/engine/group_process.go",
		Change:   "A damaged member begins reads, although it has no state to show them.",
		Expected: rules(Invariants),
		Old:      `if g.may(serveCalls) {`,
		New:      `if !g.in(withoutRaft | modeBeingAdded) {`,
	},
}
