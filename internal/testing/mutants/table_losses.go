package mutants

// tableLosses are mutants of the rules that notice an older copy of a directory.
var tableLosses = []Mutant{
	{
		Number: "210a", Name: "restarted-member-votes-at-once", File: "internal/replica/engine/extents.go",
		Change:   "A restarted member votes before it has heard the others. An older copy of a directory helps to elect a leader.",
		Expected: rules(OneHistory),
		Old:      "		if !e.hasCompared(id) {",
		New:      "		if !e.hasCompared(id) && false {",
	},
	{
		Number: "210b", Name: "auditor-forgets-at-a-restart", File: "internal/replica/datadir/auditor.go",
		Change:   "A host does not read what it has heard of the others in earlier runs.",
		Expected: rules(Recovery, OneHistory),
		Old:      "	w.decode(data)\n",
		New:      "	w.decode(data[:0])\n",
	},
	{
		Number: "210c", Name: "loss-is-not-stored", File: "internal/replica/datadir/losses.go",
		Change:   "A member that has ended on an older copy starts again.",
		Expected: rules(OneHistory),
		Old:      "r.Older, r.Recovered = e.Why.Error(), nil",
		New:      "r.Recovered = nil",
	},
	{
		Number: "701", Name: "only-the-listed-address-is-audited", File: "internal/replica/engine/extents.go",
		Test:     "TestOlderCopyEndsUnderAnyName",
		Change:   "A host ignores the extents of a member that announces another address than its listed one.",
		Expected: rules(OneHistory),
		Old:      "answers := f.Known &&",
		New:      "answers := len(e.order) > 0 && e.order[0].members.Addresses[f.From] == f.Remote.Address && f.Known &&",
	},
	{
		Number: "701b", Name: "announced-address-is-not-audited", File: "internal/replica/transport/outgoing.go",
		Change:   "A host ignores the extents of a member once it has connected to that one at an address that no log lists.",
		Expected: rules(OneHistory),
		Old:      "there.Claimed = o.claimed",
		New: `there.Claimed = o.claimed
			if address == c.addresses.announced && address != c.addresses.list[0] { there.Run = "" }`,
	},
	{
		Number: "210d", Name: "extent-beyond-the-sync", File: "internal/replica/engine/extents.go",
		Change:   "A host tells of more than it has synced, so a crash looks like an older copy.",
		Expected: rules(Recovery),
		Old:      "wire.Numbers{x.told})",
		New:      "wire.Numbers{x.told + 1})",
	},
}
