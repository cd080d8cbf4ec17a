package machine

import (
	"errors"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the troubles of ordinary days, which hit all members alike. Each begins with a healthy cluster.

const (
	// In a peak of peakSteps, a command takes costSteps, and its client waits for deadlineSteps.
	peakSteps, costSteps, deadlineSteps = 80 * stepsPerTick, 3, 40 * stepsPerTick
	// Members fill the log up to the deadline before they refuse. A simulated machine reports a task when it begins, and so
	// hides that much work from them. The tests of package admission have tighter limits.
	mostLate = deadlineSteps / costSteps
	// A job must have one leader for jobSteps. At most mostJobLeaders may begin it.
	jobSteps, mostJobLeaders = 250 * stepsPerTick, 20
	// drainSteps is the time from the permission to stop until the stop.
	drainSteps = 30 * stepsPerTick
)

// deadline is the context of a call that ends at a step.
type deadline struct {
	run *machineRun
	at  int
}

func (d deadline) Err() error              { return nil } // the client gives up by itself
func (d deadline) TimeLeft() time.Duration { return time.Duration(d.at-d.run.now) * stepLength }

// tryPeak offers several times the commands that the machines can apply.
func (r *trialsRun) tryPeak(g *machineGroup, e machineEvent) {
	members := g.soundMembers()
	for _, m := range members {
		m.sim.SetCost(costSteps * stepLength)
		defer m.sim.SetCost(0)
	}
	r.offer(members, peakSteps/2, 0.5)
	term := g.highestTerm()
	peak := r.offer(members[:1+int(e.member)%len(members)], peakSteps, float64(2+e.other%5))
	r.checkAllReady(g, "a load peak")
	r.offer(members, deadlineSteps, 0.5)
	after := r.offer(members, deadlineSteps/2, 0.5)
	r.offer(members, deadlineSteps/2, 0)
	switch answered, late := countEnded(peak, nil), countEnded(peak, errGaveUp); {
	case g.highestTerm() != term && (len(r.groups) > 1 || r.plan.priorityOf(preferredHost) > 0): // a probation has ended
	case g.highestTerm() != term:
		r.failIn(g, HandoversEnd, "a load peak has caused a change of leader; overload alone must not move the leadership")
	case 10*answered < 9*peakSteps/costSteps:
		r.failIn(g, simrule.Progress, "only %d of %d commands completed in time during a load peak; overload must not lower the throughput",
			answered, len(peak))
	case late > mostLate:
		r.failIn(g, simrule.Progress, "%d of %d commands timed out during a load peak; overload must reject commands early instead",
			late, len(peak))
	case countEnded(after, nil) < len(after):
		r.failIn(g, simrule.Progress, "commands still fail %d ticks after a load peak has ended", deadlineSteps/stepsPerTick)
	}
}

// offer sends commands with deadlines for some steps. The load is a multiple of what the machines can apply.
func (r *trialsRun) offer(members []*machineMember, steps int, load float64) (clients []*machineClient) {
	for step := 0; step < steps && r.failure == nil; step++ {
		for float64(len(clients)*costSteps) < load*float64(step) && r.failure == nil {
			m := members[len(clients)%len(members)]
			c := &machineClient{member: m, what: eventDo, knownIndex: m.group.truth.highest, giveUp: r.now + deadlineSteps}
			r.served++
			if r.sendCommand(c, lastCommand+r.served, simhost.CallOptions{Context: deadline{r.machineRun, c.giveUp}}) {
				clients = append(clients, c)
				m.group.truth.clients = append(m.group.truth.clients, c)
				m.host.active = true
			}
		}
		r.step()
	}
	return clients
}

// countEnded counts the calls that have ended with an error, or without one for nil.
func countEnded(clients []*machineClient, with error) (n int) {
	for _, c := range clients {
		if c.over && errors.Is(c.err, with) {
			n++
		}
	}
	return n
}

func (r *trialsRun) checkAllReady(g *machineGroup, trouble string) {
	for _, m := range g.votersFrom(0) {
		if m.sim.Status().Unready != "" {
			r.failIn(g, simrule.NoFalseAlarm, "%v reports that it is not ready because of a problem that all members share (%s); "+
				"such a problem must not change readiness", m, trouble)
		}
	}
}

// tryShared gives all voters the same fault. That must change neither their readiness nor the leader.
func (r *trialsRun) tryShared(g *machineGroup, e machineEvent) {
	if len(g.newest().Voters) < 2 {
		return
	}
	r.workFor(pauseSteps)
	if isLed := func() bool { return g.ledIn == g.highestTerm() }; !isLed() {
		r.work(progressSteps, isLed) // such disks could not complete an election
	}
	kind := []string{faultFull, faultMachine, faultStuck}[e.other%3]
	for _, m := range g.votersFrom(0) {
		r.inflict(r.newFault(machineEvent{what: kind, group: g.slot, member: m.host.id, length: noTimeout}))
	}
	r.workFor(pauseSteps) // the disks do not fill up at the same moment
	term := g.highestTerm()
	r.workFor(namedSteps + judgeSteps)
	mayMove := len(r.groups) > 1 || r.plan.priorityOf(preferredHost) > 0
	if mayMove && slices.ContainsFunc(g.votersFrom(0), func(m *machineMember) bool { return m.sim.Status().Term != term }) {
		return // the balance or a priority has begun an election, which such disks cannot complete
	}
	r.checkAllReady(g, kind)
	if g.highestTerm() != term {
		r.failIn(g, HandoversEnd, "the leader has changed because of a fault that all members share (%s); such a fault must not move the leadership",
			kind)
	}
}

// tryJob lets a fault follow the leader, as a job under Leading does. It must end up with one leader.
func (r *trialsRun) tryJob(g *machineGroup, e machineEvent) {
	job := machineEvent{what: faultSlow, group: g.slot, other: 10 + e.other%60, length: noTimeout}
	if e.member == 1 {
		job.what = faultMachine
	}
	r.calmAt = noTimeout
	for leaders := 0; r.failure == nil; leaders++ {
		r.work(4*progressSteps, func() bool { return g.ledIn != 0 && r.now > g.ledSince })
		f, term := r.newFault(job), g.ledIn
		if f == nil || leaders == mostJobLeaders {
			r.failIn(g, HandoversEnd, "leadership keeps moving: %d leaders in turn ran a job that causes the fault %s, and none stayed for %d ticks",
				leaders, job.what, jobSteps/stepsPerTick)
			return
		}
		r.inflict(f)
		r.changed = r.now
		if moved := r.work(jobSteps, func() bool { return g.ledIn != term }); !moved {
			return
		}
		r.lasting = nil
	}
}

// tryDrain lets all voters ask at about the same time whether they may stop. Each one that may stops a while later.
func (r *trialsRun) tryDrain(g *machineGroup, e machineEvent) {
	voters := g.votersFrom(e.member)
	surveys := map[*machineMember]*simhost.Survey{}
	r.calmAt = r.now + noTimeout // a reserved stop lowers Spare, which is no false alarm
	for _, m := range voters {
		surveys[m] = m.sim.Depart(uint64(r.now))
		m.host.active = true
		r.workFor(int(e.other % 12))
	}
	r.workFor(simhost.SurveyTicks * stepsPerTick)
	if r.failure != nil {
		return
	}
	voters = slices.DeleteFunc(voters, func(m *machineMember) bool { return surveys[m].End().MustStay != "" })
	r.tryToRemoveNeeded(g, voters)
	r.workFor(drainSteps)
	for _, m := range voters {
		r.turnOff(m, e.other)
	}
	r.goesOn(g, "%v were allowed to stop", voters)
}

// tryToRemoveNeeded asks to remove a voter that the majority needs once the departing ones have stopped.
func (r *trialsRun) tryToRemoveNeeded(g *machineGroup, departing []*machineMember) {
	staying := slices.DeleteFunc(g.votersFrom(0), func(m *machineMember) bool { return slices.Contains(departing, m) })
	if len(departing) == 0 || len(staying) != len(departing)+1 {
		return
	}
	m := staying[0]
	m.leaves = true
	if c := r.request(g, m, machineEvent{what: eventRemove, other: m.host.id}); c != nil && c.err == nil {
		r.failIn(g, TrueStatus, "%v was removed, although the majority needs it once %v stop, which they were allowed to do", m, departing)
	}
}
