package machine

import (
	"math/rand/v2"
	"slices"
)

// In a plan of trials, each event takes as long as its checks need. A lasting fault stays until trialFix, and an
// operator acts meanwhile. As for these faults, M is 0 for the leader.
const (
	trialStop    = "try-stop"    // the first member from M on that says that it may stop is stopped
	trialSpare   = "try-spare"   // as many voters fail as M says may fail
	trialRemove  = "try-remove"  // M is to be removed, or demoted if X is odd
	trialAdd     = "try-add"     // a member is added, as a non-voter if X is odd
	trialRestore = "try-restore" // a state is restored
	trialRoll    = "try-roll"    // the voters restart, each as soon as the former one is ready
	trialFix     = "mend"        // the operator follows the advice, and all other faults end
	trialPeak    = "try-peak"    // more commands arrive than the machines can apply
	trialShared  = "try-shared"  // all voters get the same fault
	trialJob     = "try-job"     // a fault follows the leader
	trialDrain   = "try-drain"   // all voters want to stop, and a stop takes time
	trialIdle    = "try-idle"    // M gets a fault that shows only with commands, none is sent, and other voters are stopped or removed
	trialReads   = "try-reads"   // followers return to a leader whose reads hang. Of five voters, another one stops if X is odd
)

var dayKinds = []string{trialPeak, trialShared, trialJob, trialDrain}

var trialKinds = append([]string{trialStop, trialSpare, trialRemove, trialAdd, trialRestore, trialRoll, trialFix, trialReads, trialIdle}, dayKinds...)

const (
	// One in trialsEvery seeds has a run of trials.
	trialsEvery = 5
	trialsSign  = ", with lasting faults"
)

func newTrialsPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 4))
	p := &machinePlan{
		seed:          seed,
		trials:        true,
		groups:        1,
		founders:      []uint64{3, 3, 3, 3, 4, 5}[rng.IntN(6)],
		snapshotBytes: 500 + rng.Int64N(5000),
	}
	p.rests = rng.IntN(3) == 0
	if rng.IntN(4) == 0 {
		p.groups = 2 + rng.Uint64N(2)
	}
	for range 2 {
		slot := p.slots()[rng.Uint64N(p.groups)]
		add := func(kind string) {
			e := p.newLastingEvent(rng, kind, slot)
			e.at = len(p.events)
			p.events = append(p.events, e)
		}
		if rng.IntN(8) == 0 {
			add(trialRoll)
			continue
		}
		kind := lastingKinds[rng.IntN(len(lastingKinds))]
		if p.priorityOf(preferredHost) > 0 && rng.IntN(8) == 0 {
			kind = faultFlap
		}
		add(kind)
		if p.founders == 5 && rng.IntN(2) == 0 {
			add(lastingKinds[rng.IntN(len(lastingKinds))])
		}
		add([]string{trialStop, trialStop, trialSpare, trialRemove, trialRemove, trialAdd, trialRestore}[rng.IntN(7)])
		add(trialFix)
	}
	day := p.newLastingEvent(rng, dayKinds[rng.IntN(len(dayKinds))], p.slots()[0])
	day.at = len(p.events)
	p.events = append(p.events, day)
	if rng.IntN(2) == 0 {
		idle := p.newLastingEvent(rng, trialIdle, p.slots()[0])
		idle.at = len(p.events)
		p.events = append(p.events, idle)
	}
	return p
}

// newLastingEvent draws the arguments of a lasting fault or a trial.
func (p *machinePlan) newLastingEvent(rng *rand.Rand, kind string, slot uint64) machineEvent {
	e := machineEvent{what: kind, group: slot, member: 1 + rng.Uint64N(p.founders), other: rng.Uint64N(100), length: noTimeout}
	if rng.IntN(3) == 0 && kind != faultApart {
		e.member = 0
	}
	switch kind {
	case faultSlow, faultAllSlow:
		e.other = 20 + rng.Uint64N(50)
	case faultFlap:
		e.other = 60 + rng.Uint64N(160)
	case faultFar:
		e.other = 5 + rng.Uint64N(9)
	}
	return e
}

// addLasting mixes lasting faults with the other faults of some plans. No progress is due there, but all other
// rules hold. Like addPrograms, it has random numbers of its own.
func (p *machinePlan) addLasting() {
	rng := rand.New(rand.NewPCG(p.seed, 5))
	if rng.IntN(6) > 0 || p.has(eventImage) || len(p.events) == 0 { // an image needs an auditor that answers in time
		return
	}
	kinds := slices.DeleteFunc(slices.Clone(lastingKinds), func(kind string) bool { return kind == faultDown || kind == faultFull }) // other events do that
	for range 1 + rng.IntN(4) {
		i := rng.IntN(len(p.events))
		e := p.newLastingEvent(rng, kinds[rng.IntN(len(kinds))], p.slots()[rng.Uint64N(p.groups)])
		e.at = p.events[i].at
		e.length = 200 + rng.IntN(1000)
		p.events = slices.Insert(p.events, i, e)
	}
}

const preferredHost = 2

// priorityOf returns the value of replica.Config.Priority.
func (p *machinePlan) priorityOf(host uint64) int {
	if p.seed%4 == 0 && host == preferredHost {
		return 1
	}
	return 0
}
