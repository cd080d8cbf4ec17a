package mutants

// tableGuards holds mutants of the checks that keep an operator's mistake from losing data.
var tableGuards = []Mutant{
	{
		Number: "860", Name: "last-intact-state-removed", File: "internal/replica/engine/leader_copies.go",
		Change:   "The leader removes the only member that could repair the others.",
		Expected: []string{Recovery},
		Old:      "	if len(leaving) == 0 {",
		New:      "	if len(leaving) >= 0 {",
		Test:     "TestRemovalKeepsTheLastIntactState",
	},
	{
		Number: "861", Name: "silence-taken-for-intact-state", File: "internal/replica/engine/leader_copies.go",
		Change:   "A member counts as intact although it has not said so. Its report may be under way.",
		Expected: []string{Recovery},
		Old:      "		return copyUnknown\n",
		New:      "		return copyIntact\n",
		Test:     "TestRemovalKeepsTheLastIntactState",
	},
	{
		Number: "862", Name: "old-leader-trusted-with-removal", File: "internal/replica/engine/leader_changes.go",
		Change:   "A follower leaves the check for the last intact state to a leader that lacks it.",
		Expected: []string{Recovery},
		Old:      "lead == raft.None || g.engine.isCurrent(lead) {",
		New:      "lead == raft.None || lead != g.engine.self {",
		Test:     "TestFollowerKeepsTheLastIntactStateUnderALeaderOfTheLastRelease",
	},
	{
		Number: "863", Name: "failed-group-deleted", File: "internal/replica/host/groups.go",
		Change:   "Host.Remove deletes the only copy of a group that has failed.",
		Expected: []string{Recovery},
		Old:      "	case !hasData || givenUp || force:",
		New:      "	case !hasData || givenUp || force || started:",
		Test:     "TestHostKeepsWhatMayBeTheOnlyCopy",
	},
	{
		Number: "864", Name: "recovery-beside-running-members", File: "internal/replica/host/recover_running.go",
		Change:   "A recovery finds no running member, and makes a second cluster.",
		Expected: []string{Recovery},
		Old:      "		return !listens\n",
		New:      "		return !listens || id != 0\n",
		Test:     "TestRecoverLooksForRunningMembers",
	},
}
