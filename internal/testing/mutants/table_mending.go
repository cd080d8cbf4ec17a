package mutants

// tableMending are mutants of the rules by which a damaged member gets a good state.
var tableMending = []Mutant{
	{
		Number: "211a", Name: "damaged-member-discards-beyond-the-snapshot", File: "internal/replica/engine/mending.go",
		Change:   "A damaged member discards the entries after the snapshot that mends it.",
		Expected: rules(SingleCopy, Linearizability, TableOfCalls),
		Old:      "return e.Index > m.work.upTo",
		New:      "return false",
		Also:     []Replacement{{"internal/replica/engine/mending.go", "w.file.Index != g.applying.index", "w.file.Index > g.applying.index"}},
	},
	{
		Number: "211b", Name: "damage-is-forgotten", File: "internal/replica/host/runner_damage.go",
		Change:   "A member does not store its damage, and serves that state after a restart.",
		Expected: rules(SingleCopy),
		Test:     "TestMendEndsALoneMember",
		Old:      "	if d.stored {",
		New:      "	if d.stored || true {",
	},
	{
		Number: "211c", Name: "found-damage-is-ignored", File: "internal/replica/host/runner_damage.go",
		Change:   "Damage that Sync or Snapshot has found does not count, so the member goes on with that state.",
		Expected: rules(SingleCopy),
		Test:     "TestMendAfterEachKindOfDamage",
		Old:      "		r.ReportDamage(err)\n",
		New:      "		_ = err\n",
	},
	{
		Number: "211d", Name: "damage-ends-before-the-sync", File: "internal/replica/host/runner_damage.go",
		Change:   "A member forgets its damage before the good state is durable. A power failure brings the damage back.",
		Expected: rules(SingleCopy),
		Test:     "TestMendIsDurableBeforeTheMemberServes",
		Old:      "	if r.disk != nil {\n		if err := call(",
		New:      "	if false {\n		if err := call(",
	},
	{
		Number: "211e", Name: "mending-snapshot-goes-to-a-former-leader", File: "internal/replica/engine/mending_search.go",
		Change:   "A damaged member acknowledges a fetched snapshot to a leader that may lack its entries.",
		Expected: rules(SingleCopy),
		Test:     "TestMendingSnapshotWaitsForTheTermOfItsSender",
		Old:      " || now.Term < w.offeredIn",
		New:      " || false",
	},
	{
		Number: "212a", Name: "damaged-majority-keeps-its-limit", File: "internal/replica/engine/mending.go",
		Change:   "Damaged members refuse entries beyond their limit, even if the majority needs them and no snapshot is in sight.",
		Expected: rules(Recovery),
		Old:      "return !isNeeded(health.Signs.Unfit)",
		New:      "return true",
	},
	{
		Number: "212b", Name: "full-log-stops-the-repair", File: "internal/replica/engine/mending_search.go",
		Change:   "A damaged member whose log is full asks for no snapshot, although only a snapshot can free that log.",
		Expected: rules(Recovery),
		Old:      "case e.own.Obstructed ||",
		New:      "case e.full != nil ||",
	},
}
