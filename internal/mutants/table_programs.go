package mutants

// tablePrograms are mutants that break the calls of programs beyond Do and Read.
var tablePrograms = []Mutant{
	{
		Number: "220a", Name: "non-voter-is-promoted", File: "internal/replica/engine/members_nonvoters.go",
		Change:   "A new non-voter becomes a voter when it has caught up.",
		Expected: rules(Roles),
		Old:      `if !m.Voteless[id] {`,
		New:      `if true {`,
	},
	{
		Number: "220b", Name: "snapshot-forgets-role", File: "internal/replica/snapshot/file.go",
		Change:   "A snapshot does not say that a member that is being added gets no vote.",
		Expected: rules(Roles),
		Old:      `Voteless: info.Members.Voteless,`,
		New:      `Voteless: nil,`,
	},
	{
		Number: "221a", Name: "non-voter-prevents-rest", File: "internal/replica/engine/rest.go",
		Change:   "A group does not rest while one of its non-voters is stopped.",
		Expected: rules(Recovery),
		Old:      `case g.isAbsent(p.ID):`,
		New:      `case false:`,
	},
	{
		Number: "221b", Name: "non-voter-waits-for-last-voter", File: "internal/replica/engine/members_nonvoters.go",
		Change:   "If the member that a non-voter replaces has become the last voter, the addition never ends.",
		Expected: rules(Recovery),
		Old:      `removal != nil && !slices.Equal(m.Conf.GetVoters(), []uint64{m.Candidates[id]})`,
		New:      `removal != nil`,
	},
	{
		Number: "222a", Name: "deposed-leader-forwards", File: "internal/replica/engine/call.go",
		Change:   "A command with a context of Leading is forwarded to the next leader.",
		Expected: rules(BoundProposals),
		Old:      "	if c.Leads.Term == 0 {\n		return false",
		New:      "	if c.Leads.Term == 0 || c.Kind != CallRead {\n		return false",
	},
	{
		Number: "222b", Name: "leading-does-not-wait", File: "internal/replica/engine/reads.go",
		Change:   "Leading returns before the commands of earlier leaders are applied.",
		Expected: rules(Linearizability),
		Old:      `readRound{index: rn.BasicStatus().LastIndex,`,
		New:      `readRound{index: rn.BasicStatus().Commit,`,
	},
	{
		Number: "223", Name: "waiter-gets-no-notice", File: "internal/replica/engine/notices.go",
		Change:   "A follower on which a caller waits learns of a commit only with the next heartbeat.",
		Expected: rules(Recovery),
		Old:      `if g.notices.waiters.Load() == 0 ||`,
		New:      `if g.notices.waiters.Load() >= 0 ||`,
	},
}
