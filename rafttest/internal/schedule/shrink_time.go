package schedule

import (
	"slices"

	"github.com/raft/raft/rafttest/internal/coresim"
)

// timeouts puts ActTimeout in place of each tick that makes a member campaign. The member's earlier
// ticks can then be removed.
func (sh *shrinker) timeouts() {
	if sh.clocks != anyTime {
		return
	}
	c := sh.best.clone()
	p, err := c.player()
	if err != nil {
		return
	}
	changed := false
	for i := range c.Actions {
		if p.c.Violation != nil {
			break
		}
		a := c.Actions[i]
		m := p.c.Member(a.Member)
		if a.Kind != coresim.ActTick || m == nil || !m.Up() {
			p.do(&a)
			continue
		}
		before := m.Status()
		p.do(&a)
		now := m.Status()
		campaigned := now.Term != before.Term || now.RaftState != before.RaftState
		if m.Up() && campaigned {
			c.Actions[i] = coresim.Action{Kind: coresim.ActTimeout, Member: a.Member}
			changed = true
		}
	}
	if changed && !sh.try(c) {
		sh.timeoutsOneByOne()
	}
}

// timeoutsOneByOne tries ActTimeout in place of each tick of a single member, if the schedule is short.
func (sh *shrinker) timeoutsOneByOne() {
	for i := 0; i < len(sh.best.Actions) && len(sh.best.Actions) < mostForPairs; i++ {
		if a := &sh.best.Actions[i]; a.Kind == coresim.ActTick && a.Member != 0 {
			one := sh.best.clone()
			one.Actions[i] = coresim.Action{Kind: coresim.ActTimeout, Member: a.Member}
			sh.try(one)
		}
	}
}

// merge tries to combine successive ticks, writes or applies of a member, one pair at a time.
func (sh *shrinker) merge() {
	if sh.clocks == recordedTime {
		return
	}
	for i := 0; i < len(sh.best.Actions) && !sh.done(); {
		if !sh.mergeNext(i) {
			i++
		}
	}
}

// mergeNext tries to merge action i, if it is a tick, a write or an apply, with the next action that
// has the same Kind and Member.
func (sh *shrinker) mergeNext(i int) bool {
	a := sh.best.Actions[i]
	if a.Kind != coresim.ActTick && a.Kind != coresim.ActWrite && a.Kind != coresim.ActApply {
		return false
	}
	for j := i + 1; j < len(sh.best.Actions); j++ {
		if b := &sh.best.Actions[j]; b.Kind != a.Kind || b.Member != a.Member {
			continue
		}
		later := sh.best.without(i, i+1)
		sooner := sh.best.without(j, j+1)
		later.Actions[j-1].N += a.N
		sooner.Actions[i].N += sh.best.Actions[j].N
		return sh.try(later) || sh.try(sooner)
	}
	return false
}

// merged combines successive ticks of a member if the member has no other action between them.
func (s *Schedule) merged() *Schedule {
	c := *s
	c.Actions = nil
	last := map[uint64]int{} // by member: the index in c.Actions of a tick that can absorb later ticks
	for i := range s.Actions {
		a := s.Actions[i]
		at := a.Member
		if a.Kind == coresim.ActDeliver {
			at = a.Message.To
		}
		if at == 0 {
			clear(last)
		}
		place, found := last[at]
		if a.Kind == coresim.ActTick && found {
			c.Actions[place].N += a.N
			continue
		}
		delete(last, at)
		if a.Kind == coresim.ActTick && at != 0 {
			last[at] = len(c.Actions)
		}
		c.Actions = append(c.Actions, a)
	}
	return &c
}

func (sh *shrinker) numbers() {
	if sh.clocks == recordedTime {
		return
	}
	for i := 0; i < len(sh.best.Actions) && !sh.done(); i++ {
		switch sh.best.Actions[i].Kind {
		case coresim.ActTick, coresim.ActLate, coresim.ActResume, coresim.ActCrash, coresim.ActCompact, coresim.ActRestart:
			sh.number(i)
		}
	}
}

// number tries to reduce the field N of action i: to 0, to N/2, or to N-1.
func (sh *shrinker) number(i int) {
	set := func(n uint64) bool {
		c := sh.best.clone()
		c.Actions[i].N = n
		before := len(c.Actions)
		return sh.try(c) && len(sh.best.Actions) == before
	}
	for n := sh.best.Actions[i].N; n > 0; {
		switch {
		case set(0):
			return
		case n > 1 && set(n/2):
			n /= 2
		case set(n - 1):
			n--
		default:
			return
		}
		if i >= len(sh.best.Actions) || sh.best.Actions[i].N != n {
			return
		}
	}
}

// sameTime makes all clocks advance together, if the schedule then still breaks its rule.
func (sh *shrinker) sameTime() bool {
	for _, c := range sh.best.inStep() {
		if sh.try(c) {
			sh.clocks = sameTime
			return true
		}
	}
	return false
}

// inStep returns variants of s in which all clocks advance together:
//
//   - One variant for each member: all clocks tick whenever this member ticks in s.
//   - One variant for each k from 1 to the number of members: all clocks tick once for every k
//     ticks in s, of whichever member.
func (s *Schedule) inStep() []*Schedule {
	var ids []uint64
	for i := range s.Actions {
		if a := &s.Actions[i]; a.Kind == coresim.ActTick && !slices.Contains(ids, a.Member) {
			ids = append(ids, a.Member)
		}
	}
	var steps []*Schedule
	for _, id := range ids {
		steps = append(steps, s.retimed(func(a *coresim.Action) uint64 {
			if a.Member == id {
				return a.N
			}
			return 0
		}))
	}
	for most := range uint64(len(ids)) {
		var ticks uint64
		steps = append(steps, s.retimed(func(a *coresim.Action) uint64 {
			ticks += a.N
			n := ticks / (most + 1)
			ticks -= n * (most + 1)
			return n
		}))
	}
	return steps
}

// retimed replaces each ActTick a of a single member with step(a) ticks of all members. It also
// removes ActLate and ActTimeout, because they advance only one clock.
func (s *Schedule) retimed(step func(*coresim.Action) uint64) *Schedule {
	return s.filtered(func(a *coresim.Action) bool {
		switch a.Kind {
		case coresim.ActTick:
			a.N = step(a)
			a.Member = 0
			return a.N > 0
		case coresim.ActResume:
			a.N = 0 // the member gets only the ticks that it has missed
		}
		return a.Kind != coresim.ActLate && a.Kind != coresim.ActTimeout
	})
}
