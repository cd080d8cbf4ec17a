package mutants

// tableHooks breaks the hooks that package replica calls in the core.
var tableHooks = []Mutant{
	{
		Number: "415", Name: "step-down-forgets-the-vote", File: "hooks.go", Model: "replica-hooks",
		Change:   "A leader that is told to step down forgets its vote.",
		Expected: rules(ElectionSafety),
		Old:      "\t\tr.becomeFollower(r.term, None)\n",
		New:      "r.becomeFollower(r.term, None)\nr.vote = None\n",
	},
	{
		Number: "416", Name: "withdrawal-forgets-the-vote", File: "election.go", Model: "replica-hooks",
		Change:   "A pre-candidate that withdraws forgets its vote.",
		Expected: rules(ElectionSafety),
		Old:      "\telapsed := r.clock.election\n\tr.becomeFollower(r.term, None)\n\tr.clock.election = elapsed\n",
		New:      "\tr.becomeFollower(r.term, None)\nr.vote = None\n",
	},
	{
		Number: "417", Name: "permit-for-all-is-forgotten", File: "hooks.go", Model: "replica-permit-all",
		Change:   "A leader forgets that it has permitted its whole log. Its reads miss what the follower has committed.",
		Expected: rules(Linearizability),
		Old:      "r.noteAwaited(id, r.log.last())\n",
		New:      "r.noteAwaited(id, r.log.last())\nr.sendPermit(pr)\npr.Awaited, pr.Permitted = 0, 0\n",
	},
	{
		Number: "418", Name: "known-commit-covers-the-log", File: "hooks.go", Model: "replica-commit-known",
		Change:   "A leader that learns of an earlier commit also commits all later entries.",
		Expected: rules(CommittedIsDurable),
		Old:      "\t\tr.commitAsLeader(index)\n",
		New:      "\t\tr.commitAsLeader(r.log.last())\n",
	},
}
