// Package sim runs a simulated cluster of the core with random actions and faults, in virtual time.
//
// draw.go draws the cluster and the rates of faults, faults.go makes the faults happen, and heal.go
// ends them. network.go, hosts.go, clients.go and operator.go play the surroundings of the members.
// reads.go lets reads of a disk take time. slow.go ends a run with disks that stay slow, and
// hang.go with reads that never end.
// pulse.go reports progress, so that a caller can stop a run that hangs.
package sim

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
)

// Sim is one simulated run.
type Sim struct{ run *simulation }

// New prepares a run.
func New(o Options) (*Sim, error) {
	run, err := newSimulation(o)
	if err != nil {
		return nil, err
	}
	return &Sim{run: run}, nil
}

// Run performs the run in rounds. Each round has a time with faults, and then a time without them,
// in which the cluster must recover.
func (s *Sim) Run() Result { return s.run.Run() }

// simulation holds the state of a run. It implements coresim.Driver, and is notified of the
// cluster's events.
type simulation struct {
	options  Options
	c        *coresim.Cluster
	rng      *rand.Rand
	faults   *Faults
	workload *coresim.Workload
	queue    queue
	hosts    []host // the host of member id is at index id-1

	net     network
	clients []client
	nextOp  uint64
	// silent: clients send no requests.
	silent bool
	// maxRestartDelay is the longest time until a crashed member is restarted, in microseconds.
	maxRestartDelay uint64
	// clientTimeout is the time that a client waits for an answer, in microseconds.
	clientTimeout uint64
	// pendingStarts are configurations that members have applied since the last call of startAdded.
	// Their new members must be started.
	pendingStarts []*raftpb.ConfState
	// faultsEnd is the time at which the faults of this round end.
	faultsEnd uint64
	// calm: there are no faults at the moment.
	calm bool
	// slowWrite is the shortest time of a write while all disks stay slow, in microseconds. It is 0 before that.
	slowWrite uint64
	// skipRecovery: the run ends when its faults end, and does not check that the cluster recovers.
	skipRecovery bool
	// events counts the actions of the run. roundBegan is that count at the start of this round.
	events, roundBegan uint64
	messages           uint64 // messages sent so far
	// healed is the number of recorded actions at the time when the faults last ended, or 0.
	healed int
	// impaired are the members that kept a fault when the faults last ended.
	impaired []schedule.Impaired
}

// Result mirrors rafttest.Result, which explains it.
type Result struct {
	Seed                uint64
	Violation           *coresim.Violation
	Stopped             bool
	Undecided           bool
	Events, Messages    uint64
	VirtualTime         time.Duration
	Commits, Operations uint64
}

func itoa(n uint64) string { return strconv.FormatUint(n, 10) }

func newSimulation(o Options) (*simulation, error) {
	rng, setup, faults := drawRun(o.Seed)
	if o.Setup != nil {
		setup = new(*o.Setup)
	}
	if o.Faults != nil {
		if err := o.Faults.Validate(); err != nil {
			return nil, err
		}
		faults = new(*o.Faults)
	}
	setup.Members = cmp.Or(o.Members, setup.Members)
	if err := coresim.CheckMembers("Members", setup.Members); err != nil {
		return nil, err
	}
	setup.Seed = o.Seed
	if o.NewStateMachine != nil {
		setup.NewStateMachine = o.NewStateMachine
	}
	o.Duration = cmp.Or(o.Duration, defaultDuration)
	coresim.SetDefaults(setup)
	faults.bound(setup)
	if faults.DropEpoch && setup.DropEpoch == 0 {
		setup.DropEpoch = epochDrops[o.Seed%uint64(len(epochDrops))]
	}
	s := &simulation{options: o, rng: rng, faults: faults, workload: coresim.CompleteWorkload(o.Workload, setup.NewStateMachine != nil)}
	c, err := coresim.NewCluster(setup, false)
	if err != nil {
		return nil, err
	}
	s.c = c
	c.Marks = o.Marks
	c.Observe(s)
	if setup.TornBootstrap > 0 {
		c.Mark(marks.BootstrapTorn)
	}
	for _, m := range c.Members {
		s.host(m)
	}
	s.net.init(s)
	s.startClients()
	return s, nil
}

func (s *simulation) Run() Result {
	rounds := max(1, int(s.options.Duration/roundLength))
	length := uint64(s.options.Duration.Microseconds()) / uint64(rounds)
	whole := false
	for range rounds {
		s.silent, s.roundBegan = false, s.events
		s.beginFaults(s.c.Now + length)
		s.runUntil(s.c.Now + length)
		if s.skipRecovery {
			break
		}
		whole = s.heal()
		if s.c.Violation != nil {
			break
		}
	}
	undecided := false
	if s.c.Violation == nil && !s.skipRecovery {
		s.options.Pulse.judges()
		undecided = !s.c.CheckHistory(&s.workload.Model)
		s.c.ExplainHistory(&s.workload.Model)
	}
	if s.c.Violation == nil && whole {
		s.keepOneFault()         // after the check of the history, which takes too long if all requests overlap
		s.options.Pulse.judges() // the pulse of every finished run says so
	}
	stopped := s.c.Violation == coresim.Interrupted
	if stopped {
		s.c.Violation = nil
	}
	return Result{
		Seed: s.options.Seed, Violation: s.c.Violation, Stopped: stopped, Undecided: undecided,
		Events: s.events, Messages: s.messages,
		VirtualTime: time.Duration(s.c.Now) * time.Microsecond, Commits: s.c.Truth.Commit(), Operations: s.nextOp,
	}
}

// keepOneFault ends a run with a fault that does not heal, if the run had faults of that kind.
func (s *simulation) keepOneFault() {
	slowReads := s.c.Setup.BackgroundFetch && s.faults.SlowRead > 0
	slowWrites := s.faults.SlowDisk > 0
	switch {
	case slowReads && (!slowWrites || s.chance(0.5)):
		s.stayWithHangingReads()
	case slowWrites:
		s.stayOnSlowDisks()
	}
}

// maxEvents limits the actions in a round. Only an endless chain of messages can reach this limit.
const maxEvents = 2_000_000

func (s *simulation) runUntil(end uint64) {
	for s.c.Violation == nil && len(s.queue.events) > 0 && s.queue.events[0].at <= end {
		if n := s.events - s.roundBegan; n > maxEvents {
			s.c.Fail(&coresim.Violation{Rule: simrule.Calm,
				Detail: "message storm: messages seem to cause new messages forever, with " + itoa(n) + " events in one round"})
			return
		}
		if s.options.Pulse.isStopped() {
			s.c.Fail(coresim.Interrupted)
			return
		}
		e := s.queue.pop()
		s.c.Now = e.at
		s.happen(&e)
	}
	s.c.Now = max(s.c.Now, end)
}

func (s *simulation) do(a *coresim.Action) {
	s.options.Pulse.begin(a)
	if done := s.c.Do(a); !done {
		return
	}
	s.events++
	if m := s.c.Member(a.Member); m != nil {
		starts := a.Kind == coresim.ActStart || a.Kind == coresim.ActRestart
		if starts && m.Up() {
			s.host(m)
		}
		s.planWork(m)
	}
	if a.Kind == coresim.ActApply {
		s.startAdded()
		s.stopRemoved()
	}
}

func (s *simulation) happen(e *event) {
	switch e.kind {
	case evTick:
		s.tickHost(e)
	case evDeliver:
		s.arrive(e)
	case evWrite:
		s.finishWrite(e)
	case evApply:
		s.finishApply(e)
	case evClient:
		s.clientTurn(e)
	case evFault:
		s.faultTurn(e)
	case evRestart:
		s.restartHost(e)
	case evResume:
		s.resumeHost(e)
	case evHealLinks:
		s.net.restore(e)
		s.noteLinks()
	case evFlap:
		s.net.flap(s, e)
		s.noteLinks()
	case evReport:
		s.report(e)
	case evFetch, evFetched:
		s.advanceFetch(e)
	case evBlock:
		s.block(e)
	}
}

func (s *simulation) chance(p float64) bool { return p > 0 && s.rng.Float64() < p }

// drawTime draws a time in microseconds. Most times are shorter than the mean, and none exceeds
// eight times the mean.
func (s *simulation) drawTime(mean time.Duration) uint64 {
	return uint64(min(s.rng.ExpFloat64(), 8) * float64(mean.Microseconds()))
}

// anyUp returns a random running member, or nil if there is none.
func (s *simulation) anyUp() *coresim.Member {
	n := len(s.c.Members)
	at := s.rng.IntN(n)
	for i := range n {
		if m := s.c.Members[(at+i)%n]; m.Up() {
			return m
		}
	}
	return nil
}
