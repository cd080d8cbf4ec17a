package machine

import (
	"errors"
	"path"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

// This file has the faults that destroy stored data, and the operator who repairs their results.

// loss describes a member whose host has lost its disk. Clients avoid such a member.
type loss struct {
	begun bool // the member had taken part before
	// alone: the member has founded its group alone, and does so again, because Join is not set. Its
	// second cluster must end when the first one connects.
	alone bool
	// keptMachine: the machine's own files were on another disk, and are ahead of the empty log.
	keptMachine bool
	refusals    int  // how often the member has ended with ErrIdentity
	restarted   bool // the member was started again after a refusal
	givenUp     bool // the member is not started any more
}

func (m *machineMember) alone() bool { return m.lost != nil && m.lost.alone }

// absent reports whether a member is never started.
func (m *machineMember) absent() bool { return m.foreign || m.lost != nil && m.lost.givenUp }

// mayLose reports whether a host may lose its disk. No protocol could keep the history of a group whose
// last copy is lost, or whose founders all begin again.
func (r *machineRun) mayLose(h *machineHost) bool {
	return !h.wiped && !slices.ContainsFunc(h.members, (*machineMember).isLastWitness) && !slices.ContainsFunc(h.members, (*machineMember).isLastDonor)
}

// isLastWitness reports whether the group's history would be lost with m's disk.
func (m *machineMember) isLastWitness() bool {
	if m.removed {
		return false
	}
	g := m.group
	soleFounder := len(g.founders) == 1
	mayHaveHistory := g.hasOtherID(0) || m.begun || g.truth.last() > 0 || soleFounder
	needsFounder := m.founder && !soleFounder
	isWitness := func(other *machineMember) bool {
		remembers := other != m && other.lost == nil && other.begun
		return remembers && (other.founder || !needsFounder)
	}
	return mayHaveHistory && !slices.ContainsFunc(g.members, isWitness)
}

// wipe gives a host an empty disk. It starts again with the same id.
func (r *machineRun) wipe(h *machineHost, down int) {
	if r.mayLose(h) {
		r.lose(h, down)
	}
}

func (r *machineRun) lose(h *machineHost, down int) {
	for _, m := range h.members {
		noise := r.plan.noise(h.id, m.group.id, 14)
		l := &loss{begun: m.begun, alone: m.founder && len(m.group.founders) == 1 && noise%3 > 0, givenUp: m.gone || m.removed}
		l.keptMachine = r.persistent && noise/3%3 == 0 && m.sim != nil && m.sim.Committed() > 0 && m.sim.Jobs(simhost.Apply) == 0
		if m.sim != nil {
			m.group.truth.ended(m, replica.ErrUnknownOutcome)
			m.close()
		}
		m.lost = l
		if !l.keptMachine {
			m.dir = r.newDir()
			m.synced = ""
		}
	}
	r.crash(h, false, down)
	h.wiped = true
	h.newDisk()
}

// damage stops a host, and deletes or cuts the newest file of its log. The host must not start with that.
func (r *machineRun) damage(h *machineHost, how uint64, down int) {
	if !r.mayLose(h) || h.off {
		return
	}
	r.crash(h, false, down)
	names, err := h.fs.List("log")
	names = slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".log" })
	newest := path.Join("log", names[len(names)-1])
	what := "deleted"
	if how%2 == 0 {
		err = errors.Join(err, h.fs.Remove(newest))
	} else {
		what = "truncated"
		h.fs.Truncate(newest, 4096+int64(r.plan.noise(h.id, 15)%(60<<10)))
	}
	if err == nil {
		_, err = simhost.Open(r.machines, r.hostOptions(h))
	}
	if !errors.Is(err, raft.ErrDataLoss) && !errors.Is(err, replica.ErrConfig) {
		r.fail(OneHistory, "host %d must refuse to start with ErrDataLoss after its newest log file was %s, but the error is %v", h.id, what, err)
	}
	r.wipe(h, down)
}

// startedAfterLoss checks the result of starting a member on a new disk. It returns unexpected errors.
func (r *machineRun) startedAfterLoss(m *machineMember, err error) error {
	m.lost.restarted = m.lost.refusals > 0
	switch {
	case !m.lost.keptMachine:
		return err
	case err == nil:
		r.fail(OneHistory, "%v starts with an empty log, although its state machine has applied entries; "+
			"it must refuse to start after such a data loss", m)
	case !errors.Is(err, replica.ErrConfig):
		return err
	}
	m.lost.keptMachine, m.dir, m.synced = false, r.newDir(), ""
	return nil
}

// refused is called when a member on a new disk has ended with ErrIdentity. It gets one more start, or any
// number under a supervisor, until the operator comes.
func (r *machineRun) refused(m *machineMember) {
	m.lost.refusals++
	m.lost.givenUp = m.lost.refusals > 1 && (!r.plan.supervised || r.recovering || m.alone())
	m.startAt = r.now + 20
}

// endFaults does the work of an operator after the faults have ended. It waits until second clusters have
// ended, and removes the members that are lost or belong to another cluster.
func (r *machineRun) endFaults() {
	for range 2 {
		r.step() // all hosts start
	}
	for _, g := range r.groups {
		for _, m := range g.members {
			r.waitUntil(func() bool { return !m.alone() || m.lost.refusals > 0 || m.absent() || !g.expects(m) }, "stop a second cluster, bootstrapped by an initial member that lost its disk")
		}
	}
	r.recovering = true
	r.settleStranded()
}

// expects reports whether a member that runs connects to m, and has stored its former directory id.
func (g *machineGroup) expects(m *machineMember) bool {
	return !g.over && slices.ContainsFunc(g.members, func(other *machineMember) bool {
		return other.lost == nil && other.sim != nil && other.sim.View().Members[m.host.id] != ""
	})
}

// operate removes useless members, and restarts members without a log that know none of the current ones.
func (r *machineRun) operate() {
	for _, g := range r.running() {
		v := g.newest()
		leader := g.member(v.Lead)
		if leader == nil {
			continue
		}
		for _, m := range g.members {
			if v.Members[m.host.id] == "" || leader.sim == nil {
				continue
			}
			waitsToJoin := m.sim != nil && !m.begun && !m.stopped
			switch {
			case m.lost != nil || m.foreign:
				r.ask(leader, machineEvent{what: eventRemove, other: m.host.id})
			case waitsToJoin && m.isOutdated(v):
				m.outdated = true
				m.stop()
			}
		}
	}
}

// isOutdated reports whether a member was started with other members, none of which is a voter now.
func (m *machineMember) isOutdated(now simhost.View) bool {
	return len(m.members) > 1 &&
		!slices.ContainsFunc(now.Voters, func(id uint64) bool { return id != m.host.id && m.members[id] != "" })
}
