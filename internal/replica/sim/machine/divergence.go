package machine

import (
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// This file has the fault that lets a state diverge, and the rules for it:
//
//   - Once a member has said that it has diverged, it gives no answer from that state, even after a restart.
//   - If a majority has one state, a comparison of all members makes each of the others say so.
//   - The members of that majority go on serving. If it needs a member that lacks a snapshot, all refuse instead.
//   - The restore of a backup ends all that.

// The state of member M diverges. Members with the same X get the same wrong state.
const eventDiverge = "diverge"

// One of divergenceEvery seeds has a run with that fault. The number is odd, as rotEvery is.
const divergenceEvery = 13

// A member has stored a verdict after verdictSteps of its steps. If that may have failed, verdictRetrySteps come first.
const (
	verdictSteps      = 3 * stepsPerTick
	verdictRetrySteps = 12 * stepsPerTick
)

// besideDivergence are the events that keep the voters, and let each of them store a verdict.
var besideDivergence = []string{
	eventDo, eventRead, eventStale, eventSubmit, eventWait, eventLeading, eventDecide, eventRestore, eventSnapshot, eventVerify,
	eventKill, eventPower, eventStop, eventStall, eventSlow, eventHang, eventCut, eventBreak, eventLag, eventLead, eventFill,
}

// divergence is what the simulator knows about the wrong state of a member.
type divergence struct {
	// struck: the member has had a wrong state. replaced: it has lost the first one since.
	struck, replaced bool
	// saidFor counts the steps since the member has said so. It had then given so many answers.
	saidFor, answers int
	retrySteps       int // those that are left of verdictRetrySteps
	// restores is the number of calls of Restore before the state went wrong. It and answers refer to the run `of`.
	restores int
	of       *simhost.Member
}

func newDivergencePlan(seed uint64) *machinePlan {
	p := newPlan(seed)
	rng := rand.New(rand.NewPCG(seed, 66))
	p.events = slices.DeleteFunc(p.events, func(e machineEvent) bool { return !slices.Contains(besideDivergence, e.what) })
	for range min(len(p.events), 1+rng.IntN(3)) {
		at, group := p.events[rng.IntN(len(p.events))].at, p.slots()[rng.Uint64N(p.groups)]
		hosts := p.foundersOf(group)
		host := hosts[rng.IntN(len(hosts))]
		p.events = append(p.events, machineEvent{at: at, what: eventDiverge, group: group, member: host, other: 1 + rng.Uint64N(2)})
		at += rng.IntN(100)
		p.events = append(p.events, machineEvent{at: at, what: eventVerify, group: group, member: hosts[rng.IntN(len(hosts))]})
		for range rng.IntN(30) { // these calls meet the verdict
			at += rng.IntN(6)
			call := []string{eventDo, eventDo, eventRead, eventStale}[rng.IntN(4)]
			p.events = append(p.events, machineEvent{at: at, what: call, group: group, member: host, other: rng.Uint64N(lastCommand), length: 500})
		}
	}
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
	return p
}

func (r *machineRun) diverge(m *machineMember, e machineEvent) {
	if s := &m.state; r.verifiable() && m.sim.Applied() > 0 && !s.struck && s.disk.Taint == 0 {
		s.disk.Taint = byte(e.other)
		s.divergence = divergence{struck: true, of: m.sim, restores: m.sim.Restores()}
		m.group.fetched = true // calls may fail
	}
}

// hasDiverged reports whether a member of the group has had a wrong state that no operator has dealt with.
func (g *machineGroup) hasDiverged() bool {
	return slices.ContainsFunc(g.members, func(m *machineMember) bool { return m.state.struck })
}

// hasRightMajority reports whether most members have never had a wrong state. Otherwise a wrong one may prevail.
func (g *machineGroup) hasRightMajority() bool {
	right := slices.DeleteFunc(slices.Clone(g.members), func(m *machineMember) bool { return m.state.struck || m.state.disk.Taint != 0 })
	return 2*len(right) > len(g.members)
}

// noteTie sets g.tied once a marked leader has compacted entries that running members lack, and the other right members
// are no majority of the rest. Nothing can show then that they are right.
func (g *machineGroup) noteTie(leader *machineMember) {
	if v := leader.sim.View(); g.tied || !v.Diverged || v.Lead != leader.host.id || leader.host.run.now%stepsPerTick != 0 {
		return
	}
	s, right, wrong := leader.sim.Status(), 0, 0
	for _, m := range g.members {
		if m.state.struck {
			wrong++
		} else if m.sim == nil || m.sim.Status().Committed+1 >= s.FirstIndex {
			right++
		}
	}
	isMarked := slices.ContainsFunc(s.Members, func(m simhost.MemberStatus) bool { return m.ID == s.ID && (m.Disputed || m.Diverged) })
	g.tied = isMarked && right <= wrong
}

// allRefuse reports whether each member says that it has diverged, or waits for a snapshot.
func (g *machineGroup) allRefuse() bool {
	return !slices.ContainsFunc(g.members, func(m *machineMember) bool {
		return m.sim == nil || !m.sim.SaysDiverged() && m.sim.Status().UnreadyCause != base.CauseAwaitsSnapshot
	})
}

// checkDivergence is called at each step of a running member, before it works.
func (r *machineRun) checkDivergence(m *machineMember) {
	g, s := m.group, &m.state
	if s.disk.Taint != 0 && !s.struck { // from the snapshot of another member
		s.divergence = divergence{struck: true, replaced: true}
	}
	if !g.hasDiverged() || !g.hasRightMajority() {
		return
	}
	if s.of != m.sim {
		s.of, s.answers, s.restores = m.sim, 0, 0
		if s.saidFor < verdictSteps {
			s.saidFor = 0
		}
	}
	s.replaced = s.replaced || s.disk.Taint == 0 || m.sim.Restores() > s.restores
	g.noteTie(m)
	switch {
	case !s.struck && !g.tied && m.sim.SaysDiverged():
		r.fail(simrule.NoFalseAlarm, "%v says that it has diverged, although it has the state of the majority", m)
	case !s.struck || s.replaced:
	case s.saidFor > 0 && m.sim.Answers() > s.answers:
		r.fail(simrule.Linearizability, "%v has answered a call from its wrong state, after it had said that it has diverged", m)
	case s.saidFor > 0 || m.sim.SaysDiverged():
		s.answers = m.sim.Answers()
		s.saidFor++
		if s.saidFor < verdictSteps && r.now < r.flaky[m.host.id].until {
			s.saidFor, s.retrySteps = 1, verdictRetrySteps
		} else if s.retrySteps > 0 {
			s.saidFor, s.retrySteps = 1, s.retrySteps-1
		}
	}
}

// repairDivergence does the work of an operator after the faults have ended: it compares the states, and restores a backup.
func (r *machineRun) repairDivergence() {
	for _, g := range r.running() {
		if !g.hasDiverged() {
			continue
		}
		r.waitUntil(func() bool { return !slices.ContainsFunc(g.members, func(m *machineMember) bool { return m.stopped }) },
			"restart a member that was told to stop")
		r.waitUntil(func() bool { return !g.hasRightMajority() || g.atRest() || g.tied && g.allRefuse() },
			"catch up beside a diverged member, or refuse all calls if no majority can agree")
		if g.hasRightMajority() && g.atRest() {
			r.checkVerdicts(g)
		}
		m := g.members[r.plan.noise(g.id, 67)%uint64(len(g.members))]
		restore := machineEvent{what: eventRestore, other: firstProgramCommand - mostInBurst, length: noTimeout}
		var c *machineClient
		r.waitUntil(func() bool {
			if c != nil && c.member == m && errors.Is(c.err, engine.ErrNoDonor) {
				m = g.members[(slices.Index(g.members, m)+1)%len(g.members)]
			}
			if m.sim != nil && (c == nil || c.err != nil) { // the leader may change meanwhile
				c = r.askFor(m, restore)
			}
			return c != nil && c.over && c.err == nil
		}, "restore a backup after members have diverged")
		r.waitUntil(func() bool {
			return g.atRest() && g.all(func(v simhost.View) bool { return !v.Diverged })
		}, "end a divergence after the restore of a backup")
		for _, m := range g.members {
			m.state.divergence = divergence{}
		}
		g.tied = false
	}
}

// checkVerdicts compares the members of a healthy group. Then each with a wrong state must refuse calls, and the majority must serve.
func (r *machineRun) checkVerdicts(g *machineGroup) {
	isSilent := func(m *machineMember) bool { return m.state.disk.Taint != 0 && !m.sim.SaysDiverged() }
	r.await(g.members[0], machineEvent{what: eventVerify})
	r.waitUntil(func() bool { return !slices.ContainsFunc(g.members, isSilent) }, "tell a member that it has diverged")
	for _, m := range g.members {
		for _, call := range []string{eventDo, eventRead} {
			r.served++
			err := r.await(m, machineEvent{what: call, other: lastCommand + r.served, length: noTimeout})
			isRefused := errors.Is(err, replica.ErrDiverged) && (call == eventRead || errors.Is(err, replica.ErrNoEffect))
			if m.state.disk.Taint != 0 && !isRefused {
				r.fail(simrule.Linearizability, "%v has diverged, so it must refuse a request to %s, but the error is %v", m, call, err)
			} else if !m.state.struck && errors.Is(err, replica.ErrDiverged) {
				r.fail(simrule.Progress, "%v refuses a request to %s, although it has the state of the majority: %v", m, call, err)
			}
		}
	}
}

// await makes a request, and returns its error. It does nothing once the run has failed.
func (r *machineRun) await(m *machineMember, e machineEvent) error {
	if r.failure != nil {
		return nil
	}
	c := r.askFor(m, e)
	if c == nil {
		return nil
	}
	r.waitUntil(func() bool { return c.over }, "respond to a request to "+e.what)
	return c.err
}
