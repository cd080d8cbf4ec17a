package schedule

import (
	"slices"

	"github.com/raft/raft/rafttest/internal/coresim"
)

const (
	// polish skips schedules that have more than mostForPolish actions.
	mostForPolish = 150
	// longestWindow is the largest number of actions that one action may replace.
	longestWindow = 5
)

// polish searches for shorter schedules in other ways than by removing actions: it changes
// settings, and replaces, adds or moves actions.
func (sh *shrinker) polish() {
	if len(sh.best.Actions) > mostForPolish || sh.clocks == recordedTime {
		return
	}
	for !sh.done() {
		improved := sh.flip() || sh.replaceWindows() || sh.move() || sh.insert()
		if !improved {
			return
		}
		sh.fine()
	}
}

// better removes from c the actions that are not needed to break the rule. If the result is shorter
// than sh.best, better stores it in sh.best and returns true.
func (sh *shrinker) better(c *Schedule) bool {
	if !sh.breaks(c) {
		return false
	}
	c = sh.performed(c)
	for i := 0; i < len(c.Actions) && !sh.done(); {
		if d := c.without(i, i+1); sh.breaks(d) {
			c = sh.performed(d)
		} else {
			i++
		}
	}
	if len(c.Actions) >= len(sh.best.Actions) {
		return false
	}
	sh.best = c
	return true
}

// flip turns off PreVote or CheckQuorum, if that makes the schedule shorter.
func (sh *shrinker) flip() bool {
	if c := sh.best.clone(); !c.Setup.DisablePreVote {
		c.Setup.DisablePreVote = true
		if sh.better(c) {
			return true
		}
	}
	if c := sh.best.clone(); !c.Setup.DisableCheckQuorum && !c.Setup.LeaseReads {
		c.Setup.DisableCheckQuorum = true
		return sh.better(c)
	}
	return false
}

// replaceWindows replaces several successive actions with one.
func (sh *shrinker) replaceWindows() bool {
	for from := range sh.best.Actions {
		for _, a := range sh.options(from) {
			for to := from + 2; to <= min(from+longestWindow, len(sh.best.Actions)); to++ {
				c := *sh.best
				c.Actions = slices.Concat(sh.best.Actions[:from], []coresim.Action{a}, sh.best.Actions[to:])
				if sh.try(&c) {
					return true
				}
			}
		}
		if sh.done() {
			return false
		}
	}
	return false
}

func (sh *shrinker) move() bool {
	n := len(sh.best.Actions)
	for from := range n {
		for to := range n - 1 {
			if sh.done() {
				return false
			}
			if to == from {
				continue
			}
			c := sh.best.without(from, from+1)
			c.Actions = slices.Insert(c.Actions, to, sh.best.Actions[from])
			if sh.better(c) {
				return true
			}
		}
	}
	return false
}

// insert tries to add one action that makes two or more other actions unnecessary.
func (sh *shrinker) insert() bool {
	for at := range sh.best.Actions {
		for _, a := range sh.options(at) {
			if sh.done() {
				return false
			}
			c := *sh.best
			c.Actions = slices.Insert(slices.Clone(sh.best.Actions), at, a)
			if sh.better(&c) {
				return true
			}
		}
	}
	return false
}

// options returns the actions that are possible just before sh.best.Actions[at].
func (sh *shrinker) options(at int) []coresim.Action {
	p, err := sh.best.player()
	if err != nil {
		return nil
	}
	var a coresim.Action
	for i := range sh.best.Actions[:at] {
		a = sh.best.Actions[i]
		p.do(&a)
	}
	return p.c.PossibleActions(sh.clocks == anyTime)
}
