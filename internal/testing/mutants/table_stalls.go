package mutants

// tableStalls are mutants in which a member with a stalled state machine leads.
var tableStalls = []Mutant{
	{
		Number: "71a", Name: "stalled-leader-stays", File: "internal/replica/health/leader.go",
		Change:   "A leader whose state machine has stalled never hands over.",
		Expected: rules(Recovery),
		Old:      "\t\ta.AskApplied = s.machine.mark\n",
		New:      "",
	},
	{
		Number: "71b", Name: "stalled-member-leads-again", File: "internal/replica/health/state.go",
		Change:   "A member whose state machine has stalled gets the leadership back because of its priority.",
		Expected: rules(Recovery),
		Old:      `(verdicts | Relieved | Full | Obstructed | SlowLink)`,
		New:      `(verdicts | Relieved | Full | Obstructed | SlowLink | Stalled | SlowMachine)`,
	},
	{
		Number: "71c", Name: "stalled-leader-rests", File: "internal/replica/engine/rest.go",
		Change:   "A group rests while its leader's state machine has work, so a stall goes unnoticed.",
		Expected: rules(Recovery),
		Old:      `if g.health.IsApplying() {`,
		New:      `if false {`,
		Also:     []Replacement{{File: "internal/replica/engine/rest.go", Old: `if g.health.Busy(e.now) {`, New: `if false {`}},
	},
}
