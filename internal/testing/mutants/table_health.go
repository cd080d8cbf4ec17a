package mutants

const healthDir = "internal/replica/health/"

// withoutPadding leaves a member with what it knows beside hosts of 0.14. Padding would hide the bugs in that case.
var withoutPadding = Replacement{healthDir + "observe.go", `a.Pad = v.toPad(own)`, ``}

// tableHealth are mutants that misjudge members which half work.
var tableHealth = []Mutant{
	{
		Number: "360a", Name: "isolated-leader-stays", File: healthDir + "observe.go",
		Change:   "A leader whose entries reach no majority never steps down.",
		Expected: rules(Progress),
		Old:      `if o.starved.hasLasted(stuckTicks<<n.unconfirmed, v.Now) {`,
		New:      `if false {`,
	},
	{
		Number: "360b", Name: "complaints-move-no-leader", File: healthDir + "observe.go",
		Change:   "A follower does not say that its commands fail to reach the leader.",
		Expected: rules(Progress),
		Old:      `w.LostRounds >= lostRounds &&`,
		New:      `false &&`,
	},
	{
		Number: "360c", Name: "each-complaint-moves-the-leader", File: healthDir + "complaints.go",
		Test:     "TestHealthScripts",
		Change:   "A follower that cannot send its commands deposes one leader after the other.",
		Expected: rules(Progress, TrueStatus, NoFalseAlarm),
		Old:      `c.dueAt = now + forgetTicks<<c.handovers`,
		New:      ``,
	},
	{
		Number: "360d", Name: "second-leader-stays-for-ever", File: healthDir + "complaints.go",
		Test:     "TestCommandsThatMissSeveralLeaders",
		Change:   "If the commands of a follower miss two leaders, no further leader is tried.",
		Expected: rules(Progress),
		Old:      `c.dueAt = now + forgetTicks<<c.handovers`,
		New:      `c.dueAt = 1 << 62`,
		Also:     []Replacement{withoutPadding},
	},
	{
		Number: "360e", Name: "served-follower-keeps-the-blame", File: healthDir + "complaints.go",
		Test:     "TestCommandsThatMissSeveralLeaders",
		Change:   "A follower counts as the cause of a second complaint, although the leader has received its commands in between.",
		Expected: rules(Progress),
		Old:      `len(c.leaders) > 0 && !c.isOf(self)`,
		New:      `false`,
		Also:     []Replacement{withoutPadding},
	},
	{
		Number: "360f", Name: "two-leaders-take-turns", File: healthDir + "complaints.go",
		Test:     "TestCommandsThatMissSeveralLeaders",
		Change:   "Two leaders that a follower cannot reach hand over to each other, and a third is never tried.",
		Expected: rules(Progress),
		Old:      `place = max(place, 1+slices.Index(r.complaint.leaders, id))`,
		New:      ``,
		Also:     []Replacement{withoutPadding},
	},
	{
		Number: "360g", Name: "second-complaint-blames-the-follower", File: healthDir + "complaints.go",
		Change:   "As in 0.14, a follower that complains of two leaders in a row counts as the cause for as long as it complains.",
		Expected: rules(Progress),
		Old:      `c.dueAt = now + forgetTicks<<c.handovers`,
		New:      `c.dueAt = 1 << 62`,
		Also: []Replacement{
			{healthDir + "complaints.go", `len(c.leaders) > 0 && !c.isOf(self)`, `false`},
			{healthDir + "complaints.go", `place = max(place, 1+slices.Index(r.complaint.leaders, id))`, ``},
			withoutPadding,
		},
	},
	{
		Number: "361a", Name: "follower-that-stores-nothing-is-fit", File: healthDir + "observe.go",
		Change:   "A follower counts as fit as long as it answers heartbeats.",
		Expected: rules(TrueStatus),
		Old:      `unchanged || r.stored.stuckFor(v.Now) >= patience`,
		New:      `false`,
	},
	{
		Number: "361b", Name: "stalled-machine-is-fit", File: healthDir + "signs.go",
		Change:   "A member whose state machine applies nothing counts in a majority.",
		Expected: rules(TrueStatus),
		Old:      `NoState | Stalled | Isolated`,
		New:      `NoState | Isolated`,
	},
	{
		Number: "361c", Name: "hanging-snapshot-is-unnoticed", File: healthDir + "observe.go",
		Change:   "A snapshot may hang for ever, and nothing warns.",
		Expected: rules(TrueStatus, Progress),
		Old:      `w.Saving && n.snapshot.stuckFor(v.Now) >= snapshotTicks`,
		New:      `false`,
	},
	{
		Number: "361d", Name: "all-slow-disks-are-blamed", File: healthDir + "observe.go",
		Change:   "A slow disk is blamed although the others are just as slow.",
		Expected: rules(NoFalseAlarm),
		Old:      ` && self.Host.Load.Slower(m.Host.Load)`,
		New:      ``,
	},
	{
		Number: "362", Name: "probation-never-grows", File: healthDir + "pauses.go",
		Change:   "A relapse does not prolong the probation, so a preferred member with bad links leads again and again.",
		Expected: rules(Progress),
		Old:      `SilentTicks<<p.doublings`,
		New:      `SilentTicks`,
	},
	{
		Number: "363a", Name: "guard-counts-unfit-members", File: healthDir + "majority.go",
		Change:   "A change is accepted if a majority of the new voters answers heartbeats.",
		Expected: rules(TrueStatus, Progress),
		Old:      `case v.keepsMajority(voters, advances):`,
		New:      `case v.keepsMajority(voters, func(m *Member) bool { return m.Heard || advances(m) }):`,
	},
	{
		Number: "363b", Name: "broken-links-are-spare", File: healthDir + "host.go",
		Change:   "Two followers that cannot reach each other count as a majority without the leader.",
		Expected: rules(TrueStatus),
		Old:      `return !v.misses(a, b) && !v.misses(b, a)`,
		New:      `return true`,
	},
	{
		Number: "363c", Name: "spare-without-a-leader", File: healthDir + "majority.go",
		Test:     "TestHealthScripts",
		Change:   "A member without a leader counts a voter as spare, although another one may store no entries.",
		Expected: rules(TrueStatus),
		Old:      `margin <= 0 || v.Leader == 0`,
		New:      `margin <= 0`,
	},
	{
		Number: "363d", Name: "stop-without-an-answer", File: healthDir + "majority.go",
		Change:   "A member may stop although another one has not answered its survey.",
		Expected: rules(TrueStatus),
		Old:      `case v.Surveyed:`,
		New:      `case false:`,
	},
	{
		Number: "364a", Name: "ready-before-catching-up", File: healthDir + "ready.go",
		Change:   "A member is ready as soon as it knows how far its leader is.",
		Expected: rules(TrueStatus),
		Old:      `a.goal != 0 && applied >= a.goal`,
		New:      `a.goal != 0`,
	},
	{
		Number: "364b", Name: "ready-although-unreachable", File: healthDir + "ready.go",
		Change:   "A member is ready although a voter cannot connect to it.",
		Expected: rules(TrueStatus),
		Old:      `why.Cause != "" || !v.votes(v.Self)`,
		New:      `true`,
	},
	{
		Number: "364c", Name: "broken-link-ends-readiness", File: healthDir + "ready.go",
		Change:   "Two followers that serve are not ready if they lose their link.",
		Expected: rules(NoFalseAlarm),
		Old:      `s.wasReady = true`,
		New:      `s.wasReady = false`,
	},
	{
		Number: "365", Name: "hanging-snapshot-has-no-remedy", File: healthDir + "signs.go",
		Change:   "The advice for a snapshot that hangs does not end that.",
		Expected: rules(Advice),
		Old:      `has not returned, so restart it`,
		New:      `has not returned, so wait`,
	},
	{
		Number: "366a", Name: "brake-never-grows", File: healthDir + "pauses.go",
		Change:   "The pause between handovers does not grow, so a job that slows its leader never ends.",
		Expected: rules(HandoversEnd),
		Old:      `b.double(mostBraking)`,
		New:      `b.double(0)`,
	},
	{
		Number: "366b", Name: "step-down-is-not-braked", File: "internal/replica/engine/health.go",
		Change:   "A leader with a very slow disk always steps down, although the next one gets the same.",
		Expected: rules(HandoversEnd),
		Old:      `if a.Stay {`,
		New:      `if false {`,
	},
	{
		Number: "366c", Name: "balance-is-not-braked", File: "internal/replica/engine/leader_balance.go",
		Change:   "A host with a slow disk always hands its groups over, although the next one gets the same.",
		Expected: rules(HandoversEnd),
		Old:      `if e.own.HasSlowerDisk(&to.Host, e.now) {`,
		New:      `if false {`,
	},
	{
		Number: "367", Name: "shared-sign-ends-readiness", File: healthDir + "ready.go",
		Change:   "No member is ready if all have the same trouble.",
		Expected: rules(NoFalseAlarm),
		Old:      `s.lags(v, s.Shared(v))`,
		New:      `s.lags(v, 0)`,
	},
	{
		Number: "368a", Name: "all-commands-are-proposed", File: "internal/replica/admission/round.go",
		Change:   "A member proposes more commands than its machine can apply in time.",
		Expected: rules(Progress, NoFalseAlarm),
		Old:      `b.isWithin(trifle)`,
		New:      `true`,
	},
	{
		Number: "368b", Name: "no-command-is-shed", File: "internal/replica/admission/refusing.go",
		Change:   "Commands wait until their deadlines, although they cannot meet them.",
		Expected: rules(Progress),
		Old:      `c.Timeout == 0 || c.Kept && !c.Blocks`,
		New:      `true`,
	},
	{
		Number: "368c", Name: "commands-get-the-blame-for-a-slow-disk", File: "internal/replica/admission/commits.go",
		Test:     "TestBatchSizesTellASlowDiskFromDearCommands",
		Change:   "Only a command that is alone in its batch shows that the disk has become slow. Without one, batches shrink until calls time out.",
		Expected: rules(Progress),
		Old:      `return max(c.measured, c.inferred)`,
		New:      `return c.measured`,
	},
	{
		Number: "368d", Name: "chance-passes-for-a-slow-disk", File: "internal/replica/admission/commits.go",
		Test:     "TestDearCommandsNeverPassForASlowDisk",
		Change:   "A few batches that take equally long by chance prove a slow disk. The next ones outlast the deadlines of other callers.",
		Expected: rules(Progress),
		Old:      `min(shown, max(shown/firstStep, 2*c.inferred))`,
		New:      `shown`,
	},
	{
		Number: "368e", Name: "wrong-slow-disk-is-kept", File: "internal/replica/admission/commits.go",
		Test:     "TestBatchSizesTellASlowDiskFromDearCommands",
		Change:   "The belief in a slow disk outlasts larger batches that take much longer.",
		Expected: rules(Progress),
		Old:      `min(b.Commit, c.inferred/2)`,
		New:      `min(b.Commit, c.inferred)`,
	},
	{
		Number: "368f", Name: "two-dear-commands-pass-for-a-slow-disk", File: "internal/replica/admission/commits.go",
		Change:   "Two slow probes prove a slow disk, which prevents the next probe. An import then outlasts the deadlines of other callers for good.",
		Expected: rules(Progress),
		Old:      "	c.measure(b)\n	if b.Commands == 0 {\n",
		New: `	showsFixed := b.Commands <= 1
	if b.Commands == 1 && c.long >= dearBatches {
		slow := b.Commit >= c.last/2
		showsFixed, c.suspected = slow && c.suspected, slow && !c.suspected
	}
	if showsFixed || b.Commit < c.measured {
		c.measured = max(b.Commit, c.measured*7/8)
	}
	c.last = b.Commit
	if true {
`,
		Also: append([]Replacement{probeBatch}, probeMeter...),
	},
	{
		Number: "368g", Name: "probe-delays-a-burst", File: probeBatch.File,
		Change:   "A probe, a batch of one command, follows three long commits. All other callers wait for one more slow Commit.",
		Expected: rules(Progress),
		Old:      probeBatch.Old,
		New:      probeBatch.New,
		Also:     probeMeter,
	},
	{
		Number: "368h", Name: "one-dear-command-passes-for-a-slow-disk", File: "internal/replica/admission/commits.go",
		Change:   "The work of a command that had a Commit to itself counts as the disk's time, for as long as an import goes on.",
		Expected: rules(Progress),
		Old:      `} else if c.measured > c.bare() {`,
		New:      `} else if false {`,
	},
	{
		Number: "369a", Name: "stop-is-not-announced", File: "internal/replica/engine/survey.go",
		Change:   "Several members get the permission to stop at the same time.",
		Expected: rules(TrueStatus),
		Old:      `a != nil && g.engine.departs()`,
		New:      `false`,
	},
	{
		Number: "369b", Name: "guard-ignores-a-reserved-stop", File: "internal/replica/health/majority.go",
		Change:   "Remove takes the voter that a reserved stop relies on.",
		Expected: rules(TrueStatus),
		Old:      `chosen(m) && !m.Host.Departs()`,
		New:      `chosen(m)`,
	},
}

// probeMeter lets the Meter ask for a batch of one command after a few long commits.
var probeMeter = []Replacement{
	{"internal/replica/admission/commits.go", "type commits struct {\n", "type commits struct {\n	long int\n	last time.Duration\n	suspected bool\n"},
	{"internal/replica/admission/meter.go", "type Cost struct {\n", "type Cost struct {\n	probes bool\n"},
	{"internal/replica/admission/meter.go", "	commits commits\n", "	commits commits\n	probes atomic.Bool\n"},
	{"internal/replica/admission/meter.go", "	return Cost{\n", "	return Cost{\n		probes: m.probes.Load(),\n"},
	{"internal/replica/admission/meter.go", "	m.commits.note(b)\n", `	m.commits.note(b)
	if m.commits.long++; b.Commands <= 1 || b.Commit <= patientPlenty+windowPauses*m.commits.fixed() {
		m.commits.long = 0
	}
	m.probes.Store(m.commits.long >= dearBatches)
`},
}

// probeBatch grants that request.
var probeBatch = Replacement{"internal/replica/admission/batches.go", "	fitting := func(", "	if c.probes {\n		return 1\n	}\n	fitting := func("}
