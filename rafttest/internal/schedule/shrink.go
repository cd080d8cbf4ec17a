package schedule

import (
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// Shrink implements rafttest.Schedule.Shrink.
func (s *Schedule) Shrink(ctx context.Context, progress func(actions, tried int)) *Schedule {
	sh := &shrinker{ctx: ctx, progress: progress, best: s, clocks: s.relyOnClocks(), budget: coarseBudget}
	if s.Rule == "" || !sh.begin() {
		return s
	}
	sh.phase(coarseBudget, 0.2, sh.coarse)
	sh.phase(siblingsBudget, 0.4, sh.siblings)
	if len(sh.best.Actions) > long {
		sh.phase(coarseBudget, 0.3, sh.medium)
	}
	sh.phase(fineBudget, 0.4, func() {
		sh.fine()
		sh.polish()
	})
	sh.phase(againBudget, 1, sh.again)
	sh.plain()
	return sh.best
}

// phase performs one phase of Shrink. The phase may replay at most budget actions, and may use the
// given share of the time that is left until ctx ends.
func (sh *shrinker) phase(budget int, share float64, work func()) {
	sh.budget = budget
	if end, limited := sh.ctx.Deadline(); limited {
		sh.until = time.Now().Add(time.Duration(share * float64(time.Until(end))))
	}
	work()
	sh.until = time.Time{}
}

// plain removes the message digests from the actions, if the schedule then still breaks its rule.
func (sh *shrinker) plain() {
	c := sh.best.clone()
	for i := range c.Actions {
		c.Actions[i].Message.Digest = 0
	}
	sh.budget = max(sh.budget, len(c.Actions)+1)
	if sh.breaks(c) {
		sh.best = c
	}
}

// The budgets of Shrink's phases, in replayed actions. Together, the phases take about 20 seconds.
const (
	coarseBudget   = 2_500_000
	siblingsBudget = 8_000_000
	fineBudget     = 6_000_000
	againBudget    = 10_000_000
)

// spend subtracts the cost of a replay from the budget: its actions, and 50 for the new cluster.
func (sh *shrinker) spend(actions int) { sh.budget -= actions + 50 }

// begin replays sh.best, and reports whether the replay breaks the rule. If that happens in the
// final check of a fair schedule, begin sets lastPhase to the failing phase of that check.
func (sh *shrinker) begin() bool {
	p, err := sh.best.player()
	if err != nil || sh.done() {
		return false
	}
	p.stop = sh.timeIsUp
	out := p.play()
	sh.lastPhase = p.brokenIn
	return out.Violation != nil && out.Violation.Rule == sh.best.Rule && sh.try(sh.best.clone())
}

type shrinker struct {
	ctx      context.Context
	progress func(actions, tried int)
	// best is the shortest schedule so far that breaks the rule.
	best  *Schedule
	tried int
	// budget is the number of actions that may still be replayed.
	budget int
	// until is the deadline of the current phase of Shrink; the zero time means none.
	until time.Time
	// The final check of a fair schedule has phases of its own. lastPhase is the one that breaks
	// the rule. Replays end after it.
	lastPhase int
	clocks    clockCare
}

// clockCare says how a shrinker may change the clocks of members.
type clockCare uint8

const (
	// anyTime: each clock may run at any speed.
	anyTime clockCare = iota
	// sameTime: all clocks must advance together.
	sameTime
	// recordedTime: the shrinker must not change the ticks, or the times when members are down.
	recordedTime
)

// relyOnClocks returns how Shrink may change the clocks. If the broken rule depends on leases, the
// clocks must stay as recorded.
//
// The reason is that changed ticks can make the clocks drift further apart than leases allow. With
// such drift, even a correct library could break the rule.
func (s *Schedule) relyOnClocks() clockCare {
	aboutReads := s.Rule == simrule.LeaseExclusivity || s.Rule == simrule.ReadsAreFresh || s.Rule == simrule.Linearizability
	if s.Setup.LeaseReads && aboutReads {
		return recordedTime
	}
	return anyTime
}

func (s *Schedule) clone() *Schedule {
	c := *s
	c.Actions = slices.Clone(s.Actions)
	c.Impaired = slices.Clone(s.Impaired)
	return &c
}

func (s *Schedule) without(from, to int) *Schedule {
	c := *s
	c.Actions = slices.Concat(s.Actions[:from], s.Actions[to:])
	return &c
}

// filtered returns the schedule with only those actions for which keep returns true. keep may also
// change these actions.
func (s *Schedule) filtered(keep func(*coresim.Action) bool) *Schedule {
	c := *s
	c.Actions = nil
	var a coresim.Action
	for i := range s.Actions {
		a = s.Actions[i]
		if keep(&a) {
			c.Actions = append(c.Actions, a)
		}
	}
	return &c
}

// try makes c the best schedule if it breaks the rule.
func (sh *shrinker) try(c *Schedule) bool {
	if !sh.breaks(c) {
		return false
	}
	sh.best = sh.performed(c)
	return true
}

func (sh *shrinker) breaks(c *Schedule) bool {
	if sh.done() {
		return false
	}
	sh.tried++
	if sh.progress != nil && sh.tried%64 == 0 {
		sh.progress(len(sh.best.Actions), sh.tried)
	}
	p, err := c.player()
	if err != nil {
		return false
	}
	p.lastPhase, p.stop = sh.lastPhase, sh.timeIsUp
	out := p.play()
	sh.spend(out.Done)
	if c.Fair {
		sh.spend(priceOfEnd)
	}
	return out.Violation != nil && out.Violation.Rule == c.Rule
}

// priceOfEnd is the number of actions charged to the budget for a fair schedule's final check.
const priceOfEnd = 1_000

func (sh *shrinker) done() bool { return sh.budget <= 0 || sh.timeIsUp() }

func (sh *shrinker) timeIsUp() bool {
	return sh.ctx.Err() != nil || (!sh.until.IsZero() && time.Now().After(sh.until))
}

// performed replays s up to the violation, and returns a schedule with only the actions that the
// replay could perform. These actions identify their messages exactly. If time runs out, the result
// is s.
func (sh *shrinker) performed(s *Schedule) *Schedule {
	p, err := s.player()
	if err != nil {
		return s
	}
	p.stop, p.c.KeepActions = sh.timeIsUp, true
	out := p.play()
	if p.c.Violation == coresim.Interrupted {
		return s
	}
	c := *s
	c.Actions = slices.Clip(p.c.Actions[:out.Done]) // drop the final check
	return &c
}

// A schedule with more actions than this is expensive to shrink. Shrink postpones most of that
// work, and first searches for other runs that may be shorter.
const long = 4_000

// coarse shortens a schedule, large steps first.
func (sh *shrinker) coarse() {
	if sh.clocks == recordedTime {
		sh.sameTime()
	}
	sh.timeouts()
	if sh.clocks != recordedTime {
		sh.try(sh.best.merged())
	}
	sh.chunks(len(sh.best.Actions) / 16)
	if len(sh.best.Actions) <= long || sh.best.similar == nil {
		sh.medium()
	}
}

// medium removes groups of similar actions, and whole members. It also removes sequences of actions,
// long ones before short ones.
func (sh *shrinker) medium() {
	sh.dropGroups(byKind)
	sh.chunks(64)
	sh.fewMembers()
	sh.dropGroups(byKind, byMember, byTerm)
	sh.fewMembers()
	sh.chunks(8)
	sh.dropGroups(byKind, byMember, byLink, byTerm)
	sh.fewMembers()
	sh.chunks(1)
	if sh.clocks == recordedTime && sh.sameTime() {
		sh.chunks(1)
	}
}

// fine repeats the small steps of shrinking until none of them makes the schedule smaller.
func (sh *shrinker) fine() {
	for before := -1; before != sh.best.size() && !sh.done(); {
		before = sh.best.size()
		sh.dropGroups(byKind, byMember, byLink, byTerm)
		sh.fewMembers()
		sh.dropImpaired()
		sh.defaults()
		sh.timeouts()
		sh.merge()
		sh.chunks(1)
		sh.pairs()
		sh.numbers()
	}
}

// size measures a schedule, to compare it with others. The number of actions has the most weight,
// then the number of members, then the values of Action.N.
func (s *Schedule) size() int {
	n := 1000 * len(s.Actions)
	for i := range s.Actions {
		n += int(min(s.Actions[i].N, 50))
	}
	return n + 100*s.Setup.Members + 10*len(s.Impaired)
}

func (sh *shrinker) removable(a *coresim.Action) bool {
	switch a.Kind {
	case coresim.ActTick, coresim.ActLate, coresim.ActTimeout, coresim.ActPause, coresim.ActResume, coresim.ActCrash, coresim.ActRestart, coresim.ActStart, coresim.ActStop:
		return sh.clocks != recordedTime
	default:
		return true
	}
}

// chunks removes sequences of actions. It begins with half of the schedule, and then tries ever
// shorter sequences, down to the given length.
func (sh *shrinker) chunks(least int) {
	for size := max(len(sh.best.Actions)/2, 1); size >= max(least, 1) && !sh.done(); size /= 2 {
		for from := 0; from < len(sh.best.Actions) && !sh.done(); {
			if !sh.try(sh.withoutChunk(from, size)) {
				from += size
			}
		}
	}
}

// withoutChunk returns a copy of sh.best without Actions[from:from+size]. An action stays if
// sh.removable returns false for it.
func (sh *shrinker) withoutChunk(from, size int) *Schedule {
	to := min(from+size, len(sh.best.Actions))
	c := *sh.best
	c.Actions = slices.Clone(sh.best.Actions[:from])
	for i := from; i < to; i++ {
		if a := &sh.best.Actions[i]; !sh.removable(a) {
			c.Actions = append(c.Actions, *a)
		}
	}
	c.Actions = append(c.Actions, sh.best.Actions[to:]...)
	return &c
}

// Shrink tries to remove pairs of actions only if a schedule has at most this number of actions.
const mostForPairs = 80

func (sh *shrinker) pairs() {
	if len(sh.best.Actions) > mostForPairs {
		return
	}
	for i := 0; i < len(sh.best.Actions); i++ {
		for j := i + 1; j < len(sh.best.Actions) && !sh.done(); j++ {
			a := sh.best.Actions
			if !sh.removable(&a[i]) || !sh.removable(&a[j]) {
				continue
			}
			c := *sh.best
			c.Actions = slices.Concat(a[:i], a[i+1:j], a[j+1:])
			if sh.try(&c) {
				j = i
			}
		}
	}
}

// group describes similar actions that Shrink tries to remove together, such as member 2's crashes.
type group struct {
	kind       coresim.ActionKind
	message    raftpb.MessageType
	member, to uint64
	term       uint64
}

type grouping func(a *coresim.Action) (g group, grouped bool)

// byKind groups actions by their kind and the type of their message.
func byKind(a *coresim.Action) (group, bool) {
	return group{kind: a.Kind, message: a.Message.Type}, true
}

func byMember(a *coresim.Action) (group, bool) {
	return group{kind: a.Kind, member: a.Member}, !isMessage(a)
}

func byLink(a *coresim.Action) (group, bool) {
	return group{kind: a.Kind, message: a.Message.Type, member: a.Message.From, to: a.Message.To}, isMessage(a)
}

func byTerm(a *coresim.Action) (group, bool) {
	return group{term: a.Message.Term}, isMessage(a) && a.Message.Term > 0
}

func isMessage(a *coresim.Action) bool {
	return a.Kind == coresim.ActDeliver || a.Kind == coresim.ActDrop || a.Kind == coresim.ActDuplicate
}

func (sh *shrinker) dropGroups(groupings ...grouping) {
	for _, of := range groupings {
		tried := map[group]bool{}
		for i := 0; i < len(sh.best.Actions) && !sh.done(); i++ {
			g, grouped := of(&sh.best.Actions[i])
			if !grouped || tried[g] || !sh.removable(&sh.best.Actions[i]) {
				continue
			}
			tried[g] = true
			stays := func(a *coresim.Action) bool {
				other, grouped := of(a)
				return !grouped || other != g || !sh.removable(a)
			}
			if shrunk := sh.try(sh.best.filtered(stays)); shrunk {
				i = -1 // start over in the shorter schedule
			}
		}
	}
}

func (sh *shrinker) dropImpaired() {
	for i := 0; i < len(sh.best.Impaired); {
		c := sh.best.clone()
		c.Impaired = slices.Delete(c.Impaired, i, i+1)
		if !sh.try(c) {
			i++
		}
	}
}

func (sh *shrinker) defaults() {
	for i, setting := range coresim.Settings(&coresim.Setup{}) {
		if setting.Name == "members" || (setting.Name == "lease-reads" && sh.clocks != anyTime) {
			continue
		}
		c := sh.best.clone()
		_ = coresim.Settings(&c.Setup)[i].Read("0") // 0 is valid for all settings
		if coresim.DescribeSetup(&c.Setup) != coresim.DescribeSetup(&sh.best.Setup) {
			sh.try(c)
		}
	}
}
