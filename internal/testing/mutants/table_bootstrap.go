package mutants

// tableBootstrap are mutants of the rules by which a cluster begins only once.
var tableBootstrap = []Mutant{
	{
		Number: "720", Name: "empty-directories-bootstrap", File: "internal/replica/kernel/groups.go",
		Change:   "Members with empty directories begin a cluster without a request, also if their volumes are not mounted.",
		Expected: rules(OneHistory),
		Old:      "NeedsRequest: !k.held && k.cfg.needsRequest(members)",
		New:      "NeedsRequest: false",
	},
	{
		Number: "721", Name: "lone-member-bootstraps", File: "internal/replica/belonging/bootstrap.go",
		Change:   "A member that lists only itself needs no request, so the first server of a grown cluster begins a second one.",
		Expected: rules(OneHistory),
		Test:     "TestFirstServerWaitsAfterItLosesItsDisk",
		Old:      "return !a.unasked && !a.join }",
		New:      "return (!a.unasked || len(a.members) == 1) && !a.join }",
	},
	{
		Number: "722", Name: "request-is-passed-on", File: "internal/replica/belonging/enrolment.go",
		Change:   "Members pass a request on, so it outlives the process that has got it.",
		Expected: rules(OneHistory),
		Test:     "TestBootstrapRequestLastsUntilTheMemberStops",
		Old:      "w.Requested, w.Unfit = a.asksToFound(), a.unfit",
		New:      "w.Requested, w.Unfit = a.isRequested(), a.unfit",
	},
	{
		Number: "723", Name: "foreign-data-counts-as-empty", File: "internal/replica/datadir/unfit.go",
		Change:   "A cluster begins beside the data of another Raft library, and ignores it.",
		Expected: rules(OneHistory),
		Test:     "TestNoBootstrapBesideTheDataOfAnotherLibrary",
		Old:      "name := found.match(dir, pattern); name != \"\"",
		New:      "name := found.match(dir, pattern); false",
	},
	{
		Number: "724", Name: "cluster-begins-in-a-tilde", File: "internal/replica/datadir/unfit.go",
		Change:   "A cluster begins in a directory named ~, while its data is in the home directory.",
		Expected: rules(OneHistory),
		Test:     "TestNoBootstrapInADirectoryNamedTilde",
		Old:      "\"/\"), \"~\") {",
		New:      "\"/\"), \"~~\") {",
	},
	{
		Number: "725", Name: "unfit-directory-is-a-founder", File: "internal/replica/belonging/bootstrap.go",
		Change:   "A member with another library's data takes part in a bootstrap that another member was asked for.",
		Expected: rules(OneHistory),
		Test:     "TestMembersWithForeignDataJoinButDoNotBootstrap",
		Old:      "func (a *enrolment) whyUnfit() string {\n",
		New:      "func (a *enrolment) whyUnfit() string {\n\tif a.group == 0 {\n\t\treturn \"\"\n\t}\n",
	},
	{
		Number: "726", Name: "removed-waiting-group-counts-as-held", File: "internal/replica/datadir/placement.go",
		Change:   "A host that has removed a group in which it never took part needs no request.",
		Expected: rules(OneHistory),
		Test:     "TestHostRemembersOnlyGroupsThatItHasHeld",
		Old:      "!traced || len(t.Stays) > 0",
		New:      "!traced || len(t.Stays) >= 0",
	},
	{
		Number: "727", Name: "store-bootstraps-unasked", File: "raftexample/member/beginning.go",
		Change:   "Members of raftexample with empty directories begin a cluster without a request.",
		Expected: rules(OneHistory),
		Test:     "TestClusterBeginsOnce",
		Old:      "in.done(me.Joined) && !unasked {",
		New:      "in.done(me.Joined) {",
	},
}
