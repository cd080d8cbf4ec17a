package machine

import (
	"errors"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

// healSteps is the largest number of steps that waitUntil waits for the cluster.
const healSteps = 6000

// probationSteps is the longest probation. A group does not rest while a preferred member waits for the end of one.
const probationSteps = 2560 * stepsPerTick

// heal ends all faults. It then checks that all members apply the same entries, and that each
// member can serve a client.
func (r *machineRun) heal() {
	clear(r.cut)
	clear(r.flaky)
	r.lasting = nil
	for _, h := range r.hosts {
		h.stalledUntil, h.slowUntil, h.lagUntil, h.fullUntil, h.startAt, h.powerIn = 0, 0, 0, 0, 0, -1
		for _, m := range h.members {
			m.startAt, m.hangsUntil = 0, 0
		}
	}
	r.endFaults()
	r.repairDivergence()
	r.waitUntil(r.atRest, "elect a leader and catch up after all faults have ended")
	for _, g := range r.running() {
		for _, m := range g.members {
			if r.failure == nil && g.has(m) {
				r.serve(m)
				r.performEvent(machineEvent{what: eventRead, group: g.slot, member: m.host.id})
			}
		}
	}
	r.waitUntil(r.atRest, "serve a client on each member after all faults have ended")
	r.waitUntil(r.named, "choose a cluster ID")
	r.waitUntil(r.atRest, "apply the entry with its cluster ID")
	r.checkAlarmsEnd()
	r.checkVersions()
	if r.plan.lastSnapshots {
		r.checkSnapshots()
	}
	if groups := r.running(); r.failure == nil && len(groups) > 0 && r.plan.noise(16)%6 == 0 {
		r.checkStalledLeader(groups[0])
	}
	if groups := r.running(); len(groups) > 0 {
		r.checkStateCalls(groups[0])
	}
	if groups := r.running(); len(groups) > 0 && r.plan.has(eventWait) {
		r.checkWaiter(groups[0])
	}
	if r.plan.rests {
		r.checkResting()
	}
	r.waitUntil(r.atRest, "apply the last entries") // the balance may have moved a leader meanwhile
	if groups := r.running(); r.failure == nil && len(groups) > 0 && r.plan.mostTaken > 0 {
		r.checkBlackout()
		r.checkCorruptMajority(groups[0])
	}
	for _, g := range r.groups {
		if r.failure == nil {
			g.truth.checkEnd()
		}
	}
	if r.plan.beside {
		r.checkOtherCluster()
	}
}

// checkStalledLeader lets the machine of a leader hang. Another voter must take over, and keep the lead.
func (r *machineRun) checkStalledLeader(g *machineGroup) {
	v := g.newest()
	i := slices.IndexFunc(v.Voters, func(id uint64) bool { return id != v.Lead })
	if i < 0 {
		return
	}
	stalled := g.member(v.Lead)
	stalled.hangsUntil = noTimeout
	follower := g.member(v.Voters[i])
	before := g.truth.last()
	r.waitUntil(func() bool {
		waits := slices.ContainsFunc(g.truth.clients, func(c *machineClient) bool { return !c.over && c.member == follower })
		if g.truth.last() == before && !waits {
			r.serve(follower) // maybe again: a member refuses commands for a moment after its disk was full
		}
		return g.truth.last() > before
	}, "apply a command while the state machine of its leader hangs")
	since := r.now // the last step at which it led
	r.waitUntil(func() bool {
		if stalled.sim.View().Lead == stalled.host.id {
			since = r.now
		}
		return r.now > since+200*stepsPerTick
	}, "move leadership away from a member whose state machine hangs")
	stalled.hangsUntil = 0
	r.waitUntil(r.atRest, "catch up after a state machine had hung")
}

// serve sends a member a command that is not in the plan.
func (r *machineRun) serve(m *machineMember) {
	r.served++
	r.performEvent(machineEvent{what: eventDo, group: m.group.slot, member: m.host.id, other: lastCommand + r.served, length: noTimeout})
}

// serveWhenThereIsRoom sends a member a command, and waits for its result. It repeats the command only after
// ErrFull, because a host counts as full until it next looks for room.
func (r *machineRun) serveWhenThereIsRoom(m *machineMember, to string) {
	t := &m.group.truth
	var c *machineClient
	r.waitUntil(func() bool {
		if sent := len(t.clients); c == nil || errors.Is(c.err, replica.ErrFull) {
			r.serve(m)
			if len(t.clients) > sent {
				c = t.clients[sent]
			}
		}
		return c != nil && c.over && c.err == nil
	}, to)
}

// Commands that are not in the plan have numbers above lastCommand.
const lastCommand = 1000

// checkResting tests groups that rest, which means that they are idle and send no heartbeats. After
// each of these steps, the groups must rest again:
//   - The groups are woken one by one.
//   - The host of a leader stops. The other hosts must notice this, and elect new leaders.
//   - One of the other hosts restarts.
//   - The stopped host starts again, and must catch up.
func (r *machineRun) checkResting() {
	groups := r.running()
	each := func(are func(simhost.View) bool) func() bool {
		return func() bool {
			return !slices.ContainsFunc(groups, func(g *machineGroup) bool { return !g.all(are) })
		}
	}
	resting := each(isResting)
	r.waitUntil(resting, "rest")
	for _, g := range groups {
		if r.failure == nil {
			r.wake(g)
		}
		r.waitUntil(r.atRest, "serve a client of an idle group that has stopped its heartbeats")
	}
	for _, g := range groups {
		r.checkRestingWithout(g)
	}
	r.waitUntil(resting, "stop the heartbeats of its idle groups again")
	if r.failure != nil {
		return
	}
	i := slices.IndexFunc(groups, func(g *machineGroup) bool { return len(g.newest().Voters) >= 3 })
	if i < 0 {
		return
	}
	silent := groups[i].newest().Lead
	// The leader's host is about to stop. Skip the groups that need this host for a majority.
	groups = slices.DeleteFunc(groups, func(g *machineGroup) bool {
		voters := g.newest().Voters
		return len(voters) < 3 && slices.Contains(voters, silent)
	})
	r.crash(r.host(silent), false, noTimeout)
	r.waitUntil(each(func(v simhost.View) bool { return v.Lead != 0 && v.Lead != silent }), "replace a leader whose host is down")
	r.waitUntil(resting, "stop the heartbeats of its idle groups while a host is down")
	if r.failure == nil {
		r.crash(r.host(groups[0].newest().Lead), false, 0)
		r.step()
	}
	r.waitUntil(resting, "stop the heartbeats of its idle groups after a restart, while another host is down")
	r.host(silent).startAt = r.now
	r.waitUntil(r.atRest, "let the restarted former leader catch up")
	r.waitUntil(resting, "stop the heartbeats of its idle groups after the former leader has returned")
	if r.failure == nil && len(groups[0].newest().Voters) > 1 {
		r.checkStepDown(groups[0])
	}
}

// checkStepDown stops all hosts except the leader's, while g rests. The leader must then step down.
func (r *machineRun) checkStepDown(g *machineGroup) {
	leader := g.member(g.newest().Lead)
	for _, h := range r.hosts {
		if h != leader.host {
			r.crash(h, false, noTimeout)
		}
	}
	r.waitUntil(func() bool { return leader.sim.View().Lead == 0 }, "depose the leader of an idle group that has lost its majority")
	for _, h := range r.hosts {
		h.startAt = r.now
	}
}

// wake sends a command to a resting group, and drops the first messages that the command causes.
// The group must wake up anyway.
func (r *machineRun) wake(g *machineGroup) {
	voters := g.newest().Voters
	m := g.member(voters[r.plan.noise(g.id, 8)%uint64(len(voters))])
	r.serve(m)
	r.step()
	for _, other := range r.hosts {
		r.breakConnections(m.host, other)
	}
}

func (r *machineRun) waitUntil(done func() bool, to string) {
	end := r.now + healSteps
	if r.plan.rests && r.plan.priorityOf(preferredHost) > 0 {
		end += probationSteps
	}
	for r.failure == nil && !done() {
		r.step()
		if r.now == end {
			r.fail(Recovers, "timed out waiting for the cluster to %s%s", to, r.describe())
		}
	}
}

func (r *machineRun) atRest() bool {
	return !slices.ContainsFunc(r.groups, func(g *machineGroup) bool { return !g.atRest() })
}

// describe returns the states of the groups for the message of a failure. If there are several
// groups, it omits those for which atRest is true.
func (r *machineRun) describe() (text string) {
	for _, g := range r.groups {
		if !g.atRest() || len(r.groups) == 1 {
			text += ": " + g.describe()
		}
	}
	return text
}
