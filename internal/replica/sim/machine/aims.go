package machine

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// A fault at a random time seldom meets work that takes only a few messages. So any event can have an aim. Such an
// event is only armed at its step. It strikes when a moment next comes in its group, and roles take the place of its hosts:
//
//	120 wipe 0 0 5 aimed promotion 4 3 subject none
//	120 cut 1 0 300 aimed next 0 2 leader bystander
//
// Three steps into the promotion of member 4, that member loses its disk. Two steps later, the leader loses a link.

// aim says when an event strikes, and which hosts. The zero value is that of an event that happens at its step.
type aim struct {
	moment moment
	// of is the host of the subject, or 0 for any.
	of uint64
	// depth is the number of steps into the moment. If that is shorter, the event strikes as soon as it is over.
	depth int
	// member takes the place of the argument M, and other that of X.
	member, other target
}

// moment is a kind of work that is half done. Its subject is the member that it is about.
type moment string

const (
	duringBootstrap  moment = "bootstrap"  // the subject runs, and no member has applied an entry
	duringAdmission  moment = "admission"  // the leader adds the subject, which does not take part yet
	duringPromotion  moment = "promotion"  // the leader adds the subject, which takes part
	duringRepair     moment = "repair"     // the state of the subject is corrupt
	duringRestore    moment = "restore"    // the subject has some pieces of a restore
	duringComparison moment = "comparison" // the subject compares the states
	duringHandover   moment = "handover"   // the leader hands over to the subject
	duringApply      moment = "apply"      // the state machine of the subject has tasks
	duringInstall    moment = "install"    // one of those is to restore a snapshot
	duringSave       moment = "save"       // the subject writes or removes a snapshot
	// afterStrike begins when the event strikes that was armed just before. The roles stay the same.
	afterStrike moment = "next"
)

var moments = []moment{duringBootstrap, duringAdmission, duringPromotion, duringRepair, duringRestore, duringComparison, duringHandover,
	duringApply, duringInstall, duringSave}

// target is a role that members have when a moment begins.
type target string

const (
	atNone      target = "none" // the argument keeps its value
	atSubject   target = "subject"
	atLeader    target = "leader"    // a bystander, if no member leads
	atBystander target = "bystander" // the argument chooses one
	atAll       target = "all"       // each running host
)

var targets = []target{atNone, atSubject, atLeader, atBystander, atAll}

const aimSign = " aimed "

func (a aim) String() string {
	return fmt.Sprintf("%s %d %d %s %s", a.moment, a.of, a.depth, a.member, a.other)
}

func parseAim(text string) (a aim, err error) {
	if _, err := fmt.Sscan(text, &a.moment, &a.of, &a.depth, &a.member, &a.other); err != nil {
		return a, err
	}
	switch {
	case a.moment != afterStrike && !slices.Contains(moments, a.moment):
		return a, fmt.Errorf("unknown moment %q", a.moment)
	case !slices.Contains(targets, a.member) || !slices.Contains(targets, a.other):
		return a, fmt.Errorf("the roles must be among %v", targets)
	}
	return a, nil
}

// trigger is an event with an aim, from the step at which it is armed.
type trigger struct {
	machineEvent
	// follows is the trigger that afterStrike waits for, or nil.
	follows *trigger
	// cast is set once the moment has begun. The event is due at the step `due`.
	cast *cast
	due  int
	// struck: the event has happened. midway: its moment was not over then. hit: it has met a running host.
	struck, midway, hit bool
}

// cast has the hosts that play the roles of a moment. leader may be 0, or the host of the subject.
type cast struct {
	subject         *machineMember
	leader          uint64
	bystanders, all []uint64
}

// triggers are the aimed events of a run.
type triggers struct {
	armed, struck []*trigger
}

// armOrPerform arms an event that has an aim, and performs any other.
func (r *machineRun) armOrPerform(e machineEvent, perform func(machineEvent)) {
	if e.aim.moment == "" {
		perform(e)
		return
	}
	t, armed := &trigger{machineEvent: e}, r.triggers.armed
	if e.aim.moment == afterStrike {
		if len(armed) == 0 {
			return // shrinking has removed the first fault
		}
		t.follows = armed[len(armed)-1]
	}
	r.triggers.armed = append(armed, t)
}

// strike performs the armed events that are due. It is called after each step.
func (r *machineRun) strike(perform func(machineEvent)) {
	for _, t := range r.triggers.armed {
		if r.failure == nil && r.watch(t) {
			t.struck = true
			r.triggers.struck = append(r.triggers.struck, t)
			for _, e := range t.events() {
				if e.what == eventCut && !r.runs(e.member) {
					e.member, e.other = e.other, e.member // an event needs its host M, but the first fault may have stopped that
				}
				t.hit = t.hit || r.runs(e.member)
				perform(e)
			}
		}
	}
	r.triggers.armed = slices.DeleteFunc(r.triggers.armed, func(t *trigger) bool { return t.struck })
}

func (r *machineRun) runs(host uint64) bool { return r.host(host) != nil && r.host(host).sim != nil }

// watch follows the moment of a trigger, and reports whether its event is due.
func (r *machineRun) watch(t *trigger) (due bool) {
	if first := t.follows; first != nil {
		if t.cast == nil && first.struck {
			t.cast, t.due = first.cast, r.now+t.aim.depth
		}
		return t.cast != nil && r.now >= t.due
	}
	s := r.scene(t.group)
	subjects := s.subjects(t.aim)
	if t.cast == nil {
		if len(subjects) == 0 {
			return false
		}
		const subjectSalt = 900
		t.cast = s.castFor(subjects[r.plan.noise(uint64(t.at), subjectSalt)%uint64(len(subjects))])
		t.due = r.now + t.aim.depth
	}
	t.midway = slices.Contains(subjects, t.cast.subject)
	return r.now >= t.due || !t.midway
}

// events returns the event with hosts in place of its roles. A role may stand for several hosts, or for none.
func (t *trigger) events() (events []machineEvent) {
	for _, member := range t.cast.hosts(t.aim.member, t.member) {
		for _, other := range t.cast.hosts(t.aim.other, t.other) {
			e := t.machineEvent
			e.aim, e.member, e.other = aim{}, member, other
			if t.aim.other == atNone || member != other {
				events = append(events, e)
			}
		}
	}
	return events
}

// hosts returns the numbers that take the place of an argument.
func (c *cast) hosts(role target, argument uint64) []uint64 {
	switch {
	case role == atNone:
		return []uint64{argument}
	case role == atSubject:
		return []uint64{c.subject.host.id}
	case role == atLeader && c.leader != 0:
		return []uint64{c.leader}
	case role == atAll:
		return c.all
	case len(c.bystanders) == 0:
		return nil
	}
	return []uint64{c.bystanders[argument%uint64(len(c.bystanders))]}
}

// scene has the running members of a group. leader is the one that leads in the highest term, or nil.
type scene struct {
	members []*machineMember
	leader  *machineMember
}

// scene looks at the hosts, because a member with Peers belongs to no group before it takes part.
func (r *machineRun) scene(slot uint64) (s scene) {
	highest := uint64(0)
	for _, h := range r.hosts {
		for _, m := range h.members {
			if m.sim == nil || m.group.slot != slot || m.group.over || m.lost != nil {
				continue
			}
			s.members = append(s.members, m)
			if m.sim.View().Lead != m.sim.ID() { // View.Leads is zero while the state is corrupt
				continue
			}
			if term, _ := m.sim.Vote(); term >= highest {
				s.leader, highest = m, term
			}
		}
	}
	return s
}

func (s scene) subjects(a aim) []*machineMember {
	return slices.DeleteFunc(slices.Clone(s.members), func(m *machineMember) bool {
		return a.of != 0 && a.of != m.host.id || !s.isSubject(m, a.moment)
	})
}

func (s scene) isSubject(m *machineMember, of moment) bool {
	switch of {
	case duringBootstrap:
		return !slices.ContainsFunc(s.members, func(m *machineMember) bool { return m.group.truth.last() > 0 })
	case duringAdmission, duringPromotion:
		return s.leader != nil && s.leader.sim.Adds(m.sim.ID()) && m.begun == (of == duringPromotion)
	case duringRepair:
		return m.sim.Damaged()
	case duringRestore:
		return m.sim.Underway().Restoring
	case duringComparison:
		return m.sim.Underway().Comparing
	case duringApply:
		return m.sim.Jobs(simhost.Apply) > 0
	case duringInstall:
		return m.sim.Installs()
	case duringSave:
		return m.sim.Jobs(simhost.Tidy) > 0
	case duringHandover:
		return s.leader != nil && s.leader.sim.Underway().Heir == m.sim.ID()
	}
	panic("unknown moment " + of)
}

func (s scene) castFor(subject *machineMember) *cast {
	c := &cast{subject: subject}
	for _, m := range s.members {
		c.all = append(c.all, m.host.id)
		if m == s.leader {
			c.leader = m.host.id
		} else if m != subject {
			c.bystanders = append(c.bystanders, m.host.id)
		}
	}
	return c
}
