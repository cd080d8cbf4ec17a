package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"

	"github.com/raft/raft/internal/replica/sim/calltable"
	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the faults of the disk on which a state machine keeps its state. The log is on another one.

// For N steps, the state machine of member M fails the calls in the set X, also after a restart.
const eventFail = "fail"

// These bits make up such a set. The calls fail for lack of disk space, unless it has failsWithEIO.
const (
	failsRestore = 1 << iota
	failsSync
	failsCommit
	failsClear // Commit(0)
	failsWithEIO
)

var failingBits = map[calltable.Call]uint64{
	calltable.Restore: failsRestore, calltable.Sync: failsSync, calltable.Commit: failsCommit, calltable.Clear: failsClear,
}

// drawFailingCalls favours the calls that write much, because they are the first to find a disk full.
func drawFailingCalls(rng *rand.Rand) uint64 {
	return []uint64{failsRestore, failsSync, failsRestore | failsSync, 1 + rng.Uint64N(2*failsWithEIO-1)}[rng.IntN(4)]
}

// stateFaults is what the simulator has done to the state machine of a member.
type stateFaults struct {
	disk simhost.Disk
	// The calls in the set failing fail before the step failsUntil.
	failing    uint64
	failsUntil int
	// rotten: the state may be damaged. hasGoodSnapshot: the member has begun to restore a good one since.
	rotten, hasGoodSnapshot bool
	flawedUntil             int // the step at which the effect of eventFlaw ends, or 0
	divergence
}

var errStateDisk = errors.New("simulated fault: the state machine cannot write")

func (r *machineRun) failCalls(m *machineMember, e machineEvent) {
	m.state.failing, m.state.failsUntil = e.other, r.now+e.length
	m.group.fetched = true // a member that stops fails its calls, as one does that gets a snapshot
}

// disk returns the disk for a start of the member.
func (m *machineMember) disk() *simhost.Disk {
	m.state.disk.Fault = m.faultOf
	return &m.state.disk
}

func (m *machineMember) faultOf(call calltable.Call) error {
	s := &m.state
	if m.host.run.now >= s.failsUntil || s.failing&failingBits[call] == 0 {
		return nil
	}
	if call != calltable.Sync && m.sim != nil && m.sim.Damaged() {
		s.hasGoodSnapshot = true
	}
	if s.failing&failsWithEIO != 0 {
		return fmt.Errorf("%w: %w", errStateDisk, syscall.EIO)
	}
	return fmt.Errorf("%w: %w", errStateDisk, syscall.ENOSPC)
}

// tendState is called at each step, before the member works.
func (r *machineRun) tendState(m *machineMember) {
	s := &m.state
	if r.recovering {
		s.failsUntil = 0
	}
	if m.sim != nil && s.flawedUntil > 0 && (r.now >= s.flawedUntil || r.recovering) {
		m.sim.ReportFlaw(false)
		s.flawedUntil, m.host.active = 0, true
	}
	if m.sim != nil {
		s.rotten = m.sim.Damaged()
		s.hasGoodSnapshot = s.hasGoodSnapshot && s.rotten
		r.checkDivergence(m)
	}
}

// restartLater acts as the supervisor of a member that has stopped because its state machine has failed.
func (r *machineRun) restartLater(m *machineMember) {
	const mostSteps, salt = 100, 65
	m.startAt = r.now + int(r.plan.noise(uint64(r.now), m.host.id, salt)%mostSteps)
}

// checkBlackout cuts the power of all hosts. Only that shows whether the members rely on data that never became durable.
func (r *machineRun) checkBlackout() {
	groups := r.running()
	for _, h := range r.hosts {
		r.crash(h, true, 1)
	}
	r.waitUntil(func() bool {
		return !slices.ContainsFunc(groups, func(g *machineGroup) bool { return g.newest().Lead == 0 || g.stranded() }) && r.atRest()
	}, "recover from a power failure of all hosts")
}
