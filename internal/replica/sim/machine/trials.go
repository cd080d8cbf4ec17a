package machine

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the run of trials, and its rule of progress.

const (
	// progressSteps is the time in which a sound member must answer a command, for each fault of the others.
	progressSteps = 100 * stepsPerTick
	// Votes split by chance. So each election after the first may add a fifth of the time, at most mostElections times.
	mostElections = 10
	// A new leader needs judgeSteps to find out who stores its entries.
	judgeSteps = 50 * stepsPerTick
	// Reports about a fault are valid for up to echoSteps after its end.
	echoSteps = 40 * stepsPerTick
	// slowWrites is the number of writes that a slow disk may add to that. Some are for elections that fail.
	slowWrites = 40
	// namedSteps is the time in which all sound members must know of a fault that commands meet.
	namedSteps = 120 * stepsPerTick
	// snapshotSteps is the same for a snapshot that does not end.
	snapshotSteps = 700 * stepsPerTick
	// A host whose links flap for flapSteps may become the leader mostReturns times, if each outage lasts for
	// outageSteps, so that all hosts notice it.
	flapSteps, mostReturns, outageSteps = 600 * stepsPerTick, 4, 25 * stepsPerTick
	// pauseSteps is the longest pause between the commands of a client.
	pauseSteps = 12 * stepsPerTick
)

// trialsRun is a cluster that has few faults at a time, so that the simulator knows what is true.
type trialsRun struct {
	*machineRun
	callers map[*machineMember]*caller
	// only is the one host that has clients, or nil if all have.
	only *machineHost
	// idle: no host has clients, until the library promises that they are served.
	idle bool
	// changed is the step at which a fault has last begun or ended. No former fault explains an alarm from calmAt on.
	changed, calmAt int
	// promised is a group that must go on, whatever its faults are, because the library has said so in promise.
	promised *machineGroup
	promise  string
	// restoring: commands wait for a restore.
	restoring bool
}

// caller sends a member one command after the other.
type caller struct {
	client *machineClient // nil during a pause
	next   int            // the end of the pause
	// since is the step from which an answer is due. sent is that of the latest command, and served that
	// of the latest one with a result.
	since, sent, served int
	// term is that of the group when the wait began.
	term uint64
	// slow: at the last step, all disks were slow.
	slow bool
}

func (t *Test) newTrialsRun(p *machinePlan) *trialsRun {
	return &trialsRun{machineRun: t.newRun(p), callers: map[*machineMember]*caller{}}
}

func (r *trialsRun) perform() *Broken {
	return r.guarded(func() {
		for _, slot := range r.plan.slots() {
			r.begin(slot, slot)
		}
		r.recovering = true
		r.settle()
		for _, e := range r.plan.events {
			if g := r.inSlot(e.group); g != nil && r.failure == nil {
				r.try(g, e)
			}
		}
		r.endFaults()
		for _, g := range r.groups {
			if r.failure == nil {
				g.truth.checkEnd()
			}
		}
	})
}

func (r *trialsRun) try(g *machineGroup, e machineEvent) {
	if slices.Contains(dayKinds, e.what) {
		r.endFaults()
		if r.failure != nil {
			return
		}
		defer r.endFaults()
	}
	switch e.what {
	case trialPeak:
		r.tryPeak(g, e)
	case trialShared:
		r.tryShared(g, e)
	case trialJob:
		r.tryJob(g, e)
	case trialDrain:
		r.tryDrain(g, e)
	case trialReads:
		r.tryReads(g, e)
	case trialIdle:
		r.tryIdle(g, e)
	case trialStop:
		r.tryStop(g, e)
	case trialSpare:
		r.trySpare(g, e)
	case trialRemove:
		r.tryRemove(g, e)
	case trialAdd:
		r.tryAdd(g, e)
	case trialRestore:
		r.tryRestore(g, e)
	case trialRoll:
		r.tryRoll(g, e)
	case trialFix:
		r.endFaults()
	default:
		r.tryFault(g, e)
	}
}

// tryFault begins a lasting fault, lets clients work until it must be known, and checks what the members say.
func (r *trialsRun) tryFault(g *machineGroup, e machineEvent) {
	const faultSalt = 401
	noise := r.plan.noise(uint64(e.at), faultSalt)
	// The choices use different digits of the noise.
	beginsAtRest := r.plan.rests && noise%2 == 0
	usesOneHost := noise/100%3 == 0
	waitsForSnapshot := noise/1000%2 == 0
	if len(r.lasting) == 0 && beginsAtRest {
		r.waitUntil(func() bool { return g.all(isResting) }, "rest")
	} else if len(r.lasting) == 0 {
		r.workFor(20*stepsPerTick + int(noise/2%50))
	}
	f := r.newFault(e)
	if f == nil || r.failure != nil {
		return
	}
	if !slices.Contains(lastingKinds, f.kind) || g.member(f.host.id).condition() != sound {
		return
	}
	r.inflict(f)
	r.changed = r.now
	r.only = nil
	all := slices.DeleteFunc(g.votersFrom(0), func(m *machineMember) bool { return m.condition() != sound })
	if usesOneHost && len(all) > 0 && len(r.groups) == 1 {
		r.only = all[noise/300%uint64(len(all))].host
	}
	m := g.member(f.host.id)
	if f.kind == faultSnapshot || f.kind == faultFiles {
		r.workFor(2 * pauseSteps) // so that the newest snapshot is not enough
		r.askFor(m, machineEvent{what: eventSnapshot})
	}
	switch {
	case f.kind == faultSnapshot && waitsForSnapshot:
		r.workFor(snapshotSteps)
	case f.kind == faultFlap && f.size >= outageSteps && r.plan.priorityOf(f.host.id) > 0:
		r.watchFlapping(m)
	default:
		r.workFor(namedSteps * len(r.lasting))
	}
	r.awaitLeaders()
	r.checkStatus()
	r.only = nil
}

// awaitLeaders lets the clients work until each leader has had time to judge. The leadership must not move on and on.
func (r *trialsRun) awaitLeaders() {
	steps := judgeSteps
	if r.hosts[0].suffers(faultAllSlow) != nil {
		steps *= 4
	}
	var unsettled *machineGroup
	if !r.work(steps+8*r.patience(), func() bool {
		return !slices.ContainsFunc(r.groups, func(g *machineGroup) bool {
			unsettled = g
			return g.hasSoundMajority() && r.now < g.ledSince+steps
		})
	}) {
		r.failIn(unsettled, simrule.Progress, "leadership keeps moving: no leader stays for %d ticks, although a majority is healthy",
			steps/stepsPerTick)
	}
}

// noteLeader updates g.ledSince.
func (r *trialsRun) noteLeader(g *machineGroup) {
	term := uint64(0)
	for _, m := range g.members {
		if m.sim != nil {
			term = max(term, m.sim.View().Leads.Term)
		}
	}
	if term == 0 || term != g.ledIn {
		g.ledIn, g.ledSince = term, r.now
	}
}

// watchFlapping checks that a preferred member with bad links does not take the leadership back each time.
func (r *trialsRun) watchFlapping(m *machineMember) {
	term, returns := m.sim.View().Leads.Term, 0
	r.work(flapSteps, func() bool {
		if now := m.sim.View().Leads.Term; now > term {
			term, returns = now, returns+1
		}
		return false
	})
	if returns > mostReturns && m.group.hasSoundMajority() {
		r.failIn(m.group, simrule.Progress, "%v has become the leader %d times in %d ticks, although its network links keep failing; "+
			"a healthy member should keep the leadership", m, returns, flapSteps/stepsPerTick)
	}
}

// work lets the clients work until done, but at most for some steps. It reports whether done has become true.
func (r *trialsRun) work(steps int, done func() bool) bool {
	for end := r.now + steps; r.failure == nil && r.now < end; {
		r.step()
		if r.now%stepsPerTick != 0 {
			continue
		}
		for _, g := range r.groups {
			r.noteLeader(g)
			due := g == r.promised || g.hasSoundMajority()
			for _, m := range g.members {
				r.call(m, due && m.condition() == sound && !m.leaves)
			}
			if r.now%(4*stepsPerTick) == 0 {
				r.checkCalm(g)
			}
		}
		if done() {
			return r.failure == nil
		}
	}
	return false
}

func (r *trialsRun) workFor(steps int) { r.work(steps, func() bool { return false }) }

// call tends the client of a member. due says whether the member must answer.
func (r *trialsRun) call(m *machineMember, due bool) {
	c := r.callers[m]
	if c == nil {
		c = &caller{since: r.now}
		r.callers[m] = c
	}
	if c.client != nil && c.client.over {
		c.next = r.now + int(r.plan.noise(uint64(r.now), m.host.id, m.group.id, 402)%pauseSteps)
		if c.client.err == nil {
			c.since, c.served = c.next, c.sent
		}
		c.client = nil
	}
	calls := !r.idle && m.sim != nil && (!m.aside || m.group.has(m)) && (r.only == nil || r.only == m.host)
	if calls && c.client == nil && r.now >= c.next {
		r.served++
		c.client = r.askFor(m, machineEvent{what: eventDo, other: lastCommand + r.served, length: noTimeout})
		c.sent = r.now
	}
	elections := 0
	if m.sim != nil {
		term := m.group.highestTerm() // a non-voter hears of no election
		if r.now <= c.since+stepsPerTick {
			c.term = term
		}
		elections = min(max(int(term)-int(c.term)-1, 0), mostElections)
	}
	wasSlow := c.slow
	c.slow = slices.ContainsFunc(r.lasting, func(f *lastingFault) bool { return f.kind == faultAllSlow })
	if wasSlow && !c.slow {
		c.since = max(c.since, r.now) // the patience for fast disks cannot cover the time that slow ones have taken
	}
	switch waited := r.now - max(c.since, r.changed); {
	case !due || !calls:
		c.since = r.now
	case waited <= r.patience()+elections*r.patience()/5:
	case m.group == r.promised:
		r.failIn(m.group, TrueStatus, "%s, but then %v has completed no command for %d ticks", r.promise, m, waited/stepsPerTick)
	default:
		r.failIn(m.group, simrule.Progress, "%v has completed no command for %d ticks, although it belongs to a healthy majority",
			m, waited/stepsPerTick)
	}
}

func (g *machineGroup) highestTerm() (highest uint64) {
	for _, m := range g.members {
		if m.sim != nil {
			term, _ := m.sim.Vote()
			highest = max(highest, term)
		}
	}
	return highest
}

// patience returns the steps in which a command must be answered.
func (r *trialsRun) patience() int {
	steps := progressSteps * max(1, len(r.lasting))
	for _, f := range r.lasting {
		leaves := func(m *machineMember) bool { return m.leaves }
		needsSlowHost := f.kind == faultSlow && (r.promised != nil || slices.ContainsFunc(f.group.members, leaves))
		if f.kind == faultAllSlow || needsSlowHost {
			steps += slowWrites * f.size
		}
		if f.kind == faultFar && r.restoring {
			steps += (mostPieces + 2) * 4 * f.size // each piece takes two round trips
		}
	}
	return steps
}

// askFor makes a request, and returns its client, or nil if the request cannot be made.
func (r *machineRun) askFor(m *machineMember, e machineEvent) *machineClient {
	t := &m.group.truth
	before := len(t.clients)
	r.ask(m, e)
	if len(t.clients) == before {
		return nil
	}
	m.host.active = true
	return t.clients[before]
}

// goesOn checks that each sound member answers a new command, as the library has promised.
func (r *trialsRun) goesOn(g *machineGroup, format string, args ...any) {
	r.promised, r.idle = g, false
	r.promise = fmt.Sprintf(format, args...)
	r.changed = r.now
	served := func(m *machineMember) bool { return r.callers[m].served > r.changed }
	if !r.work(4*r.patience(), func() bool {
		return slices.ContainsFunc(g.members, served) &&
			!slices.ContainsFunc(g.soundMembers(), func(m *machineMember) bool { return !served(m) })
	}) {
		r.failIn(g, TrueStatus, "%s, but then the cluster no longer completes commands", r.promise)
	}
	r.promised = nil
}

// endFaults ends all faults, and waits until the cluster is healthy.
func (r *trialsRun) endFaults() {
	if r.failure != nil {
		return
	}
	r.followAdvice()
	for _, f := range r.lasting {
		f.host.startAt = 0
	}
	r.lasting = nil
	clear(r.cut)
	r.settle()
}

func (r *trialsRun) settle() {
	r.waitUntil(r.atRest, "elect a leader and catch up without faults")
	r.checkAlarmsEnd()
	for _, g := range r.groups {
		for _, m := range g.members {
			m.aside = !g.has(m)
			m.leaves = false
		}
	}
	clear(r.callers)
	if r.changed > 0 {
		r.calmAt = r.now + echoSteps
	}
	r.changed = r.now
}

// failIn fails the run, and adds the faults and what the members of a group say.
func (r *machineRun) failIn(g *machineGroup, rule simrule.Rule, format string, args ...any) {
	if r.failure != nil {
		return
	}
	text := fmt.Sprintf(format, args...) + fmt.Sprintf(". At step %d, the faults are %v", r.now, r.lasting)
	for _, m := range g.members {
		if m.sim == nil {
			continue
		}
		s := m.sim.Status()
		text += fmt.Sprintf("\n%v: leader %d, term %d, applied index %d, last index %d, spare voters %d, unready %q, warnings %q",
			m, s.Leader, s.Term, s.Applied, s.LastIndex, s.Spare, s.Unready, s.Warnings)
		for _, other := range s.Members {
			if other.Unfit || other.Trouble != "" {
				text += fmt.Sprintf("; trouble of member %d: %q (unfit: %t)", other.ID, other.Trouble, other.Unfit)
			}
		}
	}
	r.fail(rule, "%s", text)
}
