package machine

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
)

// This file compares what the members say with what the simulator knows.

// condition is the truth about a member. It follows from the faults, and not from what the library says.
type condition int

const (
	// disabled: the member cannot help a majority, and the status must say so.
	disabled condition = iota
	// doubtful: the member works in part or at times, so the status may say either.
	doubtful
	// sound: the member can store, apply and talk.
	sound
)

func (m *machineMember) condition() condition {
	if m.sim == nil {
		return disabled
	}
	c := sound
	if m.aside {
		c = doubtful
	}
	for _, f := range m.host.run.lasting {
		c = min(c, f.leaves(m))
	}
	return c
}

// leaves returns the best condition that a member can have with this fault.
func (f *lastingFault) leaves(m *machineMember) condition {
	if m.host != f.host && m.host != f.other {
		return sound
	}
	switch f.kind {
	case faultAllSlow, faultFar:
		return sound
	case faultDown, faultStuck, faultFull, faultLargeIn, faultLarge:
		return disabled
	case faultMachine:
		if m.group == f.group {
			return disabled
		}
		return sound
	}
	return doubtful
}

func (g *machineGroup) soundMembers() []*machineMember {
	return slices.DeleteFunc(slices.Clone(g.members), func(m *machineMember) bool { return m.condition() != sound })
}

// spare returns by how many the voters in at least this condition exceed a majority. Of the two ends of a broken link, one counts.
func (g *machineGroup) spare(voters []uint64, least condition) int {
	count := 0
	for _, id := range voters {
		m := g.member(id)
		faults := slices.DeleteFunc(slices.Clone(m.host.run.lasting), func(f *lastingFault) bool { return f.leaves(m) == sound })
		onlyFarEnd := len(faults) == 1 && faults[0].other == m.host
		countsForLink := onlyFarEnd && m.sim != nil && !m.aside
		if m.condition() >= least || countsForLink {
			count++
		}
	}
	majority := len(voters)/2 + 1
	return count - majority
}

func (g *machineGroup) hasSoundMajority() bool {
	v := g.newest()
	return g.spare(v.Voters, sound) >= 0 && (len(v.Outgoing) == 0 || g.spare(v.Outgoing, sound) >= 0)
}

// alarm returns what a member reports that it should not in a healthy group, or "".
func alarm(s simhost.Status) string {
	voters := 0
	for _, m := range s.Members {
		if m.Unfit || m.Trouble != "" {
			return fmt.Sprintf("member %d is reported as faulty", m.ID)
		}
		if m.Voter {
			voters++
		}
	}
	switch {
	case s.Unready != "":
		return "the member is not ready"
	case len(s.Warnings) > 0:
		return s.Warnings[0]
	case s.Spare != spareOf(s, (voters-1)/2):
		return fmt.Sprintf("the cluster can lose %d of its %d voters, which is not the number for a healthy one", s.Spare, voters)
	case s.MustStay != "" && voters > 2:
		return "the member must not be stopped: " + s.MustStay
	}
	return ""
}

// spareOf returns what a member must report if so many voters may fail. During an election, it cannot know that any may.
func spareOf(s simhost.Status, truth int) int {
	if s.Leader == 0 {
		return min(truth, 0)
	}
	return truth
}

// checkAlarmsEnd checks that all alarms end after the faults, without a command that wakes the group.
func (r *machineRun) checkAlarmsEnd() {
	for end := r.now + alarmSteps; r.failure == nil; {
		var alarmed *machineMember
		for _, g := range r.running() {
			for _, m := range g.members {
				if m.sim != nil && g.has(m) && alarm(m.sim.Status()) != "" {
					alarmed = m
				}
			}
		}
		if alarmed == nil {
			break
		}
		if r.now >= end {
			r.failIn(alarmed.group, simrule.NoFalseAlarm, "%d ticks after all faults have ended, the status of %v still has an alarm: %s",
				alarmSteps/stepsPerTick, alarmed, alarm(alarmed.sim.Status()))
		}
		if slices.Contains(alarmed.sim.Status().WarningCauses, base.CauseMoved) {
			r.repeatLostMove(alarmed.group)
		}
		for range 5 * stepsPerTick {
			r.step()
		}
	}
	r.waitUntil(r.atRest, "catch up after its alarms have ended")
}

// alarmSteps is the time in which all alarms must end. That of a failed snapshot of a persistent machine lasts longest.
const alarmSteps = 2000 * stepsPerTick

// checkCalm checks that a group raises no alarm while all its members are sound.
func (r *trialsRun) checkCalm(g *machineGroup) {
	// An election on slow disks takes so long that members are rightly unready. A priority or the balance may cause one.
	elects := r.hosts[0].suffers(faultAllSlow) != nil && r.now < g.ledSince+2*judgeSteps
	// So may a lost packet, if the other voters are no majority. Then the votes can split again and again.
	elects = elects || r.now < g.ledSince+judgeSteps && len(g.newest().Voters) == 2 &&
		slices.ContainsFunc(r.lasting, func(f *lastingFault) bool { return f.kind == faultFar })
	unsettled := func(m *machineMember) bool { return m.condition() != sound || m.leaves }
	if elects || r.now < r.calmAt || r.maySeemSilent() || slices.ContainsFunc(g.members, unsettled) {
		return
	}
	for _, m := range g.members {
		s := m.sim.Status()
		if m.host.suffers(faultAllSlow) != nil { // it is true that a write takes long
			dropWarnings(&s, base.CauseDiskBusy)
		}
		r.excuseOldAverages(&s)
		r.excuseLateAverages(g, &s)
		if what := alarm(s); what != "" {
			r.failIn(g, simrule.NoFalseAlarm, "all members are healthy, but the status of %v has an alarm: %s", m, what)
		}
	}
}

// causes has, for some faults, the causes of which the others must give one.
var causes = map[string][]base.Cause{
	faultStuck:    {base.CauseDiskHangs, base.CauseDiskFull, base.CauseSlowDisk, base.CauseReadHangs, base.CauseSlowReads},
	faultFull:     {base.CauseDiskFull},
	faultMachine:  {base.CauseStalled, base.CauseStalledCatchingUp, base.CauseSlowApply, base.CauseCatchingUp},
	faultSnapshot: {base.CauseSnapshotFails, base.CauseAwaitsSnapshot},
	faultFiles:    {base.CauseSnapshotFails, base.CauseAwaitsSnapshot},
}

// checkStatus checks what the members say once the faults must be known.
func (r *trialsRun) checkStatus() {
	for _, g := range r.groups {
		if r.failure != nil {
			return
		}
		// Without commits, a fault may not show. And all members suffer from a leader's outages that are too short for an election.
		if !g.hasSoundMajority() || slices.ContainsFunc(g.members, isFlappingLeader) {
			for _, m := range g.soundMembers() {
				r.checkNotOverrated(m)
			}
			continue
		}
		for _, m := range g.members {
			switch c := m.condition(); {
			case c == sound:
				r.checkSound(m)
			case c == disabled && m.sim != nil && m.sim.Status().Unready == "":
				r.failIn(g, TrueStatus, "%v reports that it is ready, although a fault keeps it from serving", m)
			case r.servesBesideBrokenLink(m) && m.sim.Status().Unready != "":
				r.failIn(g, simrule.NoFalseAlarm, "%v reports that it is not ready, although it has lost only its link to another follower", m)
			}
		}
	}
}

// servesBesideBrokenLink reports whether the only fault is a broken link between two followers, and the member runs.
func (r *trialsRun) servesBesideBrokenLink(m *machineMember) bool {
	if len(r.lasting) != 1 || r.lasting[0].other == nil || m.sim == nil || m.aside {
		return false
	}
	return slices.ContainsFunc(m.group.soundMembers(), func(other *machineMember) bool { return other.sim.View().Leads.Term != 0 })
}

func isFlappingLeader(m *machineMember) bool {
	return m.host.suffers(faultFlap) != nil && m.sim != nil && m.sim.View().Leads.Term != 0
}

// checkNotOverrated checks that a member reports no spare voter that the group lacks.
func (r *trialsRun) checkNotOverrated(m *machineMember) {
	said, most := m.sim.Status().Spare, m.group.spare(m.sim.View().Voters, doubtful)
	if said > most && (said > 0 || m.group.hasSoundMajority()) {
		r.failIn(m.group, TrueStatus, "%v reports that the cluster can lose %d voters, but the true number is at most %d", m, said, most)
	}
}

func (r *trialsRun) checkSound(m *machineMember) {
	g := m.group
	s := m.sim.Status()
	voters := m.sim.View().Voters
	allAnswer := !r.maySeemSilent() // a silence excuses alarms, but not the lack of one
	r.checkNotOverrated(m)
	if allAnswer && s.Spare < spareOf(s, g.spare(voters, sound)) {
		r.failIn(g, TrueStatus, "%v reports that the cluster can lose %d voters, but the true number is at least %d", m, s.Spare, g.spare(voters, sound))
	}
	if allAnswer && s.Unready != "" {
		r.failIn(g, simrule.NoFalseAlarm, "%v reports that it is not ready, although it belongs to a healthy majority", m)
	}
	for _, said := range s.Members {
		other := g.member(said.ID)
		switch c := other.condition(); {
		case c == sound && allAnswer && (said.Unfit || said.Trouble != ""):
			r.failIn(g, simrule.NoFalseAlarm, "%v reports %v as faulty, although that member is healthy", m, other)
		case c == disabled && !said.Unfit:
			r.failIn(g, TrueStatus, "%v does not report %v as unfit, although a fault keeps that member from serving", m, other)
		}
		r.checkTroubleNamed(m, other, said.TroubleCause, s.Leader)
	}
}

// checkTroubleNamed checks the trouble that m reports for other, and the leader that it names,
// against the faults that must show on other.
func (r *trialsRun) checkTroubleNamed(m, other *machineMember, trouble base.Cause, leader uint64) {
	g := m.group
	for _, f := range r.lasting {
		if !r.shows(f, other) {
			continue
		}
		isNamed := trouble != "" && (causes[f.kind] == nil || slices.Contains(causes[f.kind], trouble))
		isHidden := trouble == base.CauseSilent && r.maySeemSilent() // the status names only the worst trouble
		f.named = f.named || f.group == g && isNamed
		switch {
		case !isNamed && !isHidden:
			r.failIn(g, TrueStatus, "%v reports the trouble %q for %v, which does not name that member's fault (%s)", m, trouble, other, f.kind)
		case leader == other.host.id:
			r.failIn(g, simrule.Progress, "%v still leads despite its fault (%s); it should have transferred leadership to a healthy member",
				other, f.kind)
		}
	}
}

// shows reports whether the status must name this fault of a member.
func (r *trialsRun) shows(f *lastingFault, m *machineMember) bool {
	switch {
	case f.host != m.host || m.aside:
		return false
	case f.leaves(m) != disabled && slices.ContainsFunc(r.lasting, func(link *lastingFault) bool { return link.other == m.host }):
		return false // the status names only the worst trouble, which may be the broken link
	case f.kind == faultSnapshot:
		return f.group == m.group && r.now >= f.since+snapshotSteps
	case f.kind == faultFiles:
		return f.group == m.group && !r.persistent // the usual snapshots of a persistent machine hold no state
	}
	return f.leaves(m) == disabled
}
