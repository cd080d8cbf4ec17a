package machine

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/engine"

	"github.com/raft/raft/internal/testing/simrule"
)

// machineRun is a simulated cluster of package replica. Virtual time passes in steps.
type machineRun struct {
	*Test
	plan *machinePlan
	// name begins the addresses of this cluster. beside is the other cluster on the same network, or nil.
	name   string
	beside *machineRun
	// reused is the id of a host that is gone, and whose address the other cluster has now; or 0.
	reused uint64
	// resolve, if set, takes the place of reach.
	resolve func(from *machineHost, address string) *machineHost
	now     int
	hosts   []*machineHost // the host with the id i is at index i-1
	// groups are all groups so far, oldest first.
	groups []*machineGroup
	// cut maps a pair of hosts, the lower id first, to the step until which these hosts cannot
	// reach each other.
	cut        map[[2]uint64]int
	lasting    []*lastingFault
	flaky      map[uint64]flakiness // by the id of the host
	triggers   triggers
	recovering bool   // the faults have ended, and an operator looks after the groups
	served     uint64 // the number of commands that serve has sent in addition to the plan
	failure    *Broken
}

const (
	stepsPerTick = 5
	stepLength   = 10 * time.Millisecond
)

func (t *Test) run(p *machinePlan) *Broken {
	t.avoidWaiting()
	if p.has(loadKinds...) {
		return t.newLoadRun(p).perform()
	}
	if p.peers {
		return t.newPeersRun(p).perform()
	}
	if p.rounds {
		return t.newAimedTrialsRun(p).perform()
	}
	if p.trials {
		return t.newTrialsRun(p).perform()
	}
	return t.newRun(p).perform()
}

func (t *Test) newRun(p *machinePlan) *machineRun {
	return &machineRun{Test: t, plan: p, name: "host", cut: map[[2]uint64]int{}, flaky: map[uint64]flakiness{}}
}

func (r *machineRun) perform() *Broken {
	return r.guarded(func() {
		if r.plan.beside {
			r.startOtherCluster()
		}
		r.play()
		if r.plan.brief {
			return
		}
		if r.failure == nil {
			r.heal()
		}
		switch groups, ending := r.running(), r.plan.noise(502)%4; {
		case len(groups) == 0:
		case ending == 0:
			r.checkRescue(groups[0])
		case r.failure == nil:
			r.checkSettled(groups[0])
		}
	})
}

// guarded calls run, and returns its failure. A panic is one, too.
func (r *machineRun) guarded(run func()) (f *Broken) {
	defer r.close()
	defer func() {
		switch reason := recover().(type) {
		case nil:
		case engine.BrokenInvariant:
			f = r.failed(&Broken{Rule: simrule.Invariants, Detail: string(reason)})
		default:
			f = r.failed(&Broken{Rule: Recovers, Detail: fmt.Sprintf("panic: %v\n%s", reason, debug.Stack())})
		}
	}()
	run()
	return r.failed(r.failure)
}

// play starts the groups, and performs the events of the plan.
func (r *machineRun) play() {
	for _, slot := range r.plan.slots() {
		r.begin(slot, slot)
	}
	r.playEvents(r.step, r.performEvent)
}

// playEvents performs each event of the plan at its time, until the run fails.
func (r *machineRun) playEvents(step func(), perform func(machineEvent)) {
	for _, e := range r.plan.events {
		for r.now < e.at && r.failure == nil {
			step()
			r.strike(perform)
		}
		if r.failure == nil {
			r.armOrPerform(e, perform)
		}
	}
}

// failed adds the schedule to a failure.
func (r *machineRun) failed(f *Broken) *Broken {
	if f != nil {
		f.Seed, f.Schedule, f.Events = r.plan.seed, r.plan.text(func(n uint64) string { return show(r.commandNumber(r.plan.seed, n)) }), len(r.plan.events)
	}
	return f
}

func (r *machineRun) close() {
	if r.plan.beside && r.beside != nil {
		r.beside.close()
	}
	for _, g := range r.groups {
		g.truth.close()
	}
	for _, h := range r.hosts {
		for _, m := range h.members {
			if m.sim != nil {
				m.sim.Close()
			}
		}
	}
}

func (r *machineRun) fail(rule simrule.Rule, format string, args ...any) {
	if r.failure == nil {
		r.failure = &Broken{Rule: rule, Detail: fmt.Sprintf(format, args...)}
	}
}

func (r *machineRun) step() {
	if r.plan.beside {
		r.beside.step()
		r.adoptFailure()
	}
	r.now++
	r.keepFaults()
	if r.recovering && r.now%200 == 0 {
		r.operate()
	}
	for _, g := range r.groups {
		g.truth.highestByStep = append(g.truth.highestByStep, g.truth.highest)
	}
	first := int(r.plan.noise(uint64(r.now)) % uint64(len(r.hosts)))
	for i := range r.hosts {
		h := r.hosts[(first+i)%len(r.hosts)]
		if r.now >= h.fullUntil {
			h.fs.Capacity = 0
		}
		if r.now < h.stalledUntil || r.failure != nil || h.over() {
			continue
		}
		if h.sim == nil && r.now >= h.startAt {
			r.start(h)
		}
		if h.sim != nil {
			r.work(h)
		}
	}
}

// Shrink searches for a shorter schedule that breaks the same rule, until ctx ends. First it removes
// events, in ever smaller batches. Then it tries fewer hosts and fewer groups.
func (t *Test) Shrink(ctx context.Context, f *Broken) *Broken {
	if f.Schedule == "" {
		return f
	}
	plan, err := parsePlan(f.Schedule)
	if err != nil {
		panic(err) // cannot happen: machinePlan.text wrote this schedule
	}
	try := func(shorter *machinePlan) bool {
		g := t.run(shorter)
		if g == nil || g.Rule != f.Rule {
			return false
		}
		f, plan = g, shorter
		return true
	}
	for size := (len(plan.events) + 1) / 2; size > 0 && ctx.Err() == nil; {
		before := len(plan.events)
		for i := len(plan.events); i > 0 && ctx.Err() == nil; i -= size {
			shorter := *plan
			shorter.events = slices.Delete(slices.Clone(plan.events), max(0, i-size), min(i, len(plan.events)))
			try(&shorter)
		}
		if size > 1 || len(plan.events) == before {
			size /= 2
		}
	}
	for _, number := range []func(*machinePlan) *uint64{
		func(p *machinePlan) *uint64 { return &p.founders },
		func(p *machinePlan) *uint64 { return &p.groups },
	} {
		for ctx.Err() == nil {
			fewer := *plan
			n := number(&fewer)
			*n--
			if *n == 0 || !try(&fewer) {
				break
			}
		}
	}
	return f
}
