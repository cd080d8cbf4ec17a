package machine

import (
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

// This file has the rules for versions of the program, for groups that return to a host, and for RecoverBefore.

// checkVersion checks that a member names no version that another has not reached. Each start of a host is a new
// version. If settled is set, it must name the lowest one.
func (r *machineRun) checkVersion(m *machineMember, settled bool) {
	said, lowest := m.sim.Program(), m.host.lives
	v := m.sim.View()
	checked := [2]uint64{said, v.Index}
	if !settled && (said == 0 || checked == m.checkedVersion) { // versions only grow
		return
	}
	m.checkedVersion = checked
	for id := range v.Members {
		if h := r.host(id); h != nil {
			lowest = min(lowest, h.lives)
		}
	}
	tooHigh := said > lowest
	tooLow := settled && said < lowest
	unfounded := said > 0 && len(v.Members) == 0
	switch {
	case tooHigh || tooLow:
		r.fail(TrueStatus, "%v reports %d as the lowest program version of all members, but the lowest version is %d", m, said, lowest)
	case unfounded:
		r.fail(TrueStatus, "%v reports %d as the lowest program version of all members, although it knows no members yet", m, said)
	}
}

// checkVersions checks that all members know the lowest version after the faults.
func (r *machineRun) checkVersions() {
	flaky := r.flaky
	r.flaky = nil // a host learns no version before it has stored the directory id
	defer func() { r.flaky = flaky }()
	settled := r.now + 15*stepsPerTick
	r.waitUntil(func() bool { return r.now >= settled && r.atRest() }, "stay caught up without faults")
	for _, g := range r.running() {
		for _, m := range g.members {
			if m.sim != nil && g.has(m) {
				r.checkVersion(m, true)
			}
		}
	}
}

// addReturns lets groups leave a host and return to it, in half of the plans with several groups. Like addPrograms, it
// has random numbers of its own.
func (p *machinePlan) addReturns() {
	rng := rand.New(rand.NewPCG(p.seed, 6))
	if p.groups == 1 || rng.IntN(2) == 0 {
		return
	}
	slot := p.slots()[rng.Uint64N(p.groups)]
	hosts, away := p.foundersOf(slot), uint64(0)
	for i := rng.IntN(20); i < len(p.events); i += 2 + rng.IntN(30) {
		e := machineEvent{at: p.events[i].at, what: eventAdd, group: slot, member: hosts[rng.IntN(len(hosts))], other: away}
		away = 0
		if e.other == 0 {
			away = hosts[rng.IntN(len(hosts))]
			e.what, e.other = eventRemove, away
		}
		p.events = slices.Insert(p.events, i, e)
	}
}

// comeBack prepares a member whose data were removed for another stay on its host.
func (r *machineRun) comeBack(m *machineMember) {
	m.gone, m.removed, m.begun, m.returned, m.dir, m.synced = false, false, false, true, r.newDir(), ""
}

// checkVote checks that a host forgets neither its term nor its vote in a group, although it removes the group's data.
func (r *machineRun) checkVote(m *machineMember) {
	if m.host.single || m.lost != nil || m.host.image.runs() {
		return
	}
	term, vote := m.sim.Vote()
	forgotTerm := term < m.term
	forgotVote := term == m.term && m.vote != 0 && vote != m.vote
	if m.returned && (forgotTerm || forgotVote) {
		r.fail(OneHistory, "%v has forgotten its vote for member %d in term %d: it now has a vote for member %d in term %d",
			m, m.vote, m.term, vote, term)
	}
	m.term, m.vote = term, vote
}

// checkRescue ends a run. It stops all hosts, and drops the latest commands on one of them. That must be refused, or
// leave the state from before these commands.
func (r *machineRun) checkRescue(g *machineGroup) {
	m, t := g.chosen(0), &g.truth
	if r.failure != nil || m == nil {
		return
	}
	h := m.host
	index := t.last() - r.plan.noise(501)%min(t.last(), 12)
	for _, h := range r.hosts {
		r.crash(h, false, noTimeout)
	}
	h.fs.Capacity = 0
	r.start(h)
	if r.failure != nil {
		return
	}
	if err := h.sim.RecoverBefore(g.id, index); err != nil {
		index = t.last() + 1 // nothing has changed
	}
	sim, err := h.sim.Start(r.options(m))
	if err != nil {
		// A database cannot forget the commands that it has applied.
		if keepsDropped := r.persistent && index <= m.applied && errors.Is(err, replica.ErrConfig); !keepsDropped {
			r.fail(Recovers, "%v does not start after RecoverBefore: %v", m, err)
		}
		return
	}
	m.sim = sim
	if index <= t.last() {
		r.checkRescued(m, index)
	}
}

// checkRescued runs a recovered member alone.
func (r *machineRun) checkRescued(m *machineMember, index uint64) {
	h, t := m.host, &m.group.truth
	if m.sim.Applied() >= index {
		r.fail(AppliedOnce, "%v starts with the state of index %d, although RecoverBefore dropped the commands from index %d on",
			m, m.sim.Applied(), index)
	}
	recovered := func() bool { return m.sim.View().Leads.Term != 0 && m.sim.Applied() > t.last() }
	for end := r.now + healSteps; r.failure == nil && !recovered(); r.now++ {
		h.sim.Tick()
		h.sim.Step()
		if err := errors.Join(r.write(h), r.runJobs(m), m.sim.Ended()); err != nil || r.now == end {
			r.fail(Recovers, "%v does not become the leader after RecoverBefore (error: %v)", m, err)
		}
	}
	isWrong := func(e simhost.Entry) bool {
		keptCommand := e.Index < index && t.entries[e.Index-1].IsCommand
		return e.IsCommand != keptCommand
	}
	switch members := len(m.sim.View().Members); {
	case slices.ContainsFunc(m.sim.Handed(), isWrong):
		r.fail(AppliedOnce, "after RecoverBefore, %v does not apply exactly the commands before index %d", m, index)
	case members != 1:
		r.fail(AppliedOnce, "after RecoverBefore, %v has a cluster of %d members, but must be the only member", m, members)
	}
}
