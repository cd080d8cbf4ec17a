package machine

import (
	"slices"
)

// This file has the run of trials with aimed faults. In each round, an event brings about a moment, and lasting faults
// strike during it. The rule of progress holds throughout. The status is not checked, because no fault is old enough for that.

const (
	// One in aimedTrialsEvery seeds has such a run.
	aimedTrialsEvery = 7
	aimedTrialsSign  = ", in rounds"
	// trialClients begins a round. Only host M has clients in it, or all hosts if M is 0.
	trialClients = "clients"
)

var aimedTrialKinds = []string{trialClients}

func newAimedTrialsPlan(seed uint64) *machinePlan {
	const rounds = 3
	p := &machinePlan{seed: seed, groups: 1, trials: true, rounds: true}
	a := p.newAimer(92, lastingKinds)
	rng := a.rng
	p.founders, p.snapshotBytes, p.rests = pick[uint64](rng, 3, 5), 500+rng.Int64N(5000), rng.IntN(3) == 0
	for round := range rounds {
		host := func() uint64 { return 1 + rng.Uint64N(p.founders) }
		p.events = append(p.events, machineEvent{at: round, what: trialClients, member: pick(rng, 0, host(), host())})
		cause := machineEvent{at: round, what: pick(rng, eventLead, eventAdd, eventRestore, eventVerify), member: host(), other: host(), length: noTimeout}
		switch {
		case rng.IntN(2) == 0: // the leader hands over because of a fault
			cause = a.fault(duringHandover, round, 0)
			cause.aim, cause.member = aim{}, 0
			a.favourite = cause.what // the successor often has the same disk, network or program
		case cause.what == eventAdd:
			cause.other = p.founders + 1
		case cause.what == eventRestore:
			cause.other = firstProgramCommand + uint64(round)*mostInBurst
		}
		p.events = append(p.events, a.pairFor(cause)...)
		p.events = append(p.events, cause, machineEvent{at: round, what: trialFix})
		a.drawKinds(lastingKinds)
		a.favourite = ""
	}
	return p
}

// aimedTrialsRun is a trialsRun whose faults begin and end while its clients work.
type aimedTrialsRun struct {
	*trialsRun
	// faults are the lasting ones since the step faultsChanged.
	faults        []*lastingFault
	faultsChanged int
}

func (t *Test) newAimedTrialsRun(p *machinePlan) *aimedTrialsRun {
	return &aimedTrialsRun{trialsRun: t.newTrialsRun(p)}
}

func (r *aimedTrialsRun) perform() *Broken {
	return r.guarded(func() {
		r.begin(0, 0)
		r.recovering = true
		r.settle()
		for _, e := range r.plan.events {
			if r.failure == nil {
				r.armOrPerform(e, r.performEvent)
			}
		}
		r.endRound()
		if r.failure == nil {
			r.groups[0].truth.checkEnd()
		}
	})
}

func (r *aimedTrialsRun) performEvent(e machineEvent) {
	switch e.what {
	case trialClients:
		r.only, r.calmAt = r.host(e.member), noTimeout
		r.workFor(pauseSteps)
		return
	case trialFix:
		r.endRound()
		return
	}
	before := len(r.groups[0].members)
	r.machineRun.performEvent(e)
	for _, m := range r.groups[0].members[before:] {
		m.aside, m.hangsUntil = true, 0
	}
}

// endRound lets the armed faults strike. Each client that is due must then get an answer before the faults end.
func (r *aimedTrialsRun) endRound() {
	if len(r.triggers.armed)+len(r.lasting) == 0 {
		return
	}
	g := r.groups[0]
	r.calmAt = noTimeout
	r.workUntil(r.now+progressSteps, func() bool { return len(r.triggers.armed) == 0 })
	r.triggers.armed = nil
	waits := func(m *machineMember) bool {
		return g.has(m) && (r.only == nil || r.only == m.host) && r.callers[m].served <= r.faultsChanged
	}
	ends := func(f *lastingFault) bool { return f.until < noTimeout }
	r.workUntil(noTimeout, func() bool {
		if !g.hasSoundMajority() {
			return !slices.ContainsFunc(r.lasting, ends)
		}
		return !slices.ContainsFunc(g.soundMembers(), waits)
	})
	r.only = nil
	*r = aimedTrialsRun{trialsRun: r.trialsRun}
	r.endFaults()
}

// workUntil lets the clients work and the faults strike, until done or until a step.
func (r *aimedTrialsRun) workUntil(end int, done func() bool) {
	for isDone := false; !isDone && r.failure == nil && r.now < end; {
		r.noteFaults()
		isDone = r.work(1, done)
		r.strike(r.performEvent)
	}
}

// noteFaults begins the wait for an answer anew if a fault has begun or ended.
func (r *aimedTrialsRun) noteFaults() {
	if !slices.Equal(r.faults, r.lasting) {
		r.faults, r.changed, r.faultsChanged = slices.Clone(r.lasting), r.now, r.now
	}
}
