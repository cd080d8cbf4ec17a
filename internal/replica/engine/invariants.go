package engine

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// The checks of durability compare the Output with the log, which shows only what is durable. They do not trust the
// engine's own marks. No check changes anything, so a run is the same without them.

// CheckAll sets Config.Checked for all later engines. It is for tests of real hosts.
var CheckAll atomic.Bool

// BrokenInvariant is the value with which a checked engine panics.
type BrokenInvariant string

func broken(format string, args ...any) {
	panic(BrokenInvariant("engine: broken invariant: " + fmt.Sprintf(format, args...)))
}

// checks is what a checked engine remembers.
type checks struct {
	tickets []*ticket // of the calls that the engine must hold
	before  map[*Group]activity
	reader  *bufio.Reader
}

// ticket follows one use of a Call. The Call itself may be used again as soon as it has ended.
type ticket struct {
	ended  atomic.Bool
	places int  // how often the present check has found the call
	handed bool // a task has taken it to the runner
}

func (t *ticket) end() {
	if again := t.ended.Swap(true); again {
		broken("a call was completed twice")
	}
}

// activity holds the mode of a group, and numbers that grow with its actions.
type activity struct {
	mode                                        mode
	damage                                      *repairWork
	handed, calls, proposals, readRound, writes uint64
}

func (g *Group) activity() activity {
	a := activity{
		mode: g.mode(), damage: g.repairing.work,
		handed: g.applying.index, calls: g.calls.added, proposals: g.calls.next(), writes: g.writes.lastMark,
	}
	for _, round := range g.reads.asked {
		a.readRound = round.id
	}
	return a
}

// beginChecks is called before a step.
func (e *Engine) beginChecks(in *Input) {
	for _, c := range in.Calls {
		c.Call.ticket = &ticket{}
		e.checks.tickets = append(e.checks.tickets, c.Call.ticket)
	}
	clear(e.checks.before)
	for _, g := range e.order {
		e.checks.before[g] = g.activity()
	}
}

// checkInvariants is called after a step.
func (e *Engine) checkInvariants() {
	e.checkInstalled()
	e.checkApplied()
	e.checkAcknowledged()
	e.checkCalls()
	e.checkCounts()
	e.checkBudget()
	e.checkModes()
}

// lacksEntry reports whether an entry is not durable. A log that was cut behind it, or has failed, cannot tell.
func (n *node) lacksEntry(index, term uint64) bool {
	stored, err := n.log.Term(index)
	return errors.Is(err, raft.ErrUnavailable) || err == nil && stored != term
}

// checkInstalled: a snapshot is installed only when the durable log reaches it.
func (e *Engine) checkInstalled() {
	for _, t := range e.out.Tasks {
		if s := t.Restore; s != nil && t.Group.lacksEntry(s.Index, s.Term) {
			broken("member %d installs snapshot %d before it is durable", e.self, s.Index)
		}
	}
}

// checkApplied: an entry is applied only when it is durable. A change of the members also needs a durable commit index.
func (e *Engine) checkApplied() {
	for _, t := range e.out.Tasks {
		hard, _, err := t.Group.log.InitialState()
		for _, entry := range t.Entries {
			lacksCommit := err == nil && entry.Type != raftpb.EntryNormal && hard.GetCommit() < entry.Index
			if lacksCommit || t.Group.lacksEntry(entry.Index, entry.Term) {
				broken("member %d applies %v %d before it is durable, with hard state {%v}", e.self, entry.Type, entry.Index, hard)
			}
		}
	}
}

// checkAcknowledged: a vote or an acknowledgement leaves only when it is durable.
func (e *Engine) checkAcknowledged() {
	for _, sent := range e.out.Frames {
		if sent.Route.Lane != wire.LaneControl || len(sent.Bytes) == 0 {
			continue
		}
		e.checks.reader.Reset(bytes.NewReader(sent.Bytes))
		frames := wire.NewReader(e.checks.reader, sent.Route.Host, &e.cfg.Self, e.dirOf)
		for f, err := frames.Next(); err == nil; f, err = frames.Next() {
			if g := e.groups[f.Group]; g != nil && f.Message != nil && g.promisesTooMuch(f.Message) {
				broken("member %d sends {%v} before it is durable", e.self, f.Message)
			}
		}
	}
}

func (n *node) promisesTooMuch(m *raftpb.Message) bool {
	if m.Reject || m.Type != raftpb.MsgVoteResp && m.Type != raftpb.MsgAppResp {
		return false
	}
	_, missing := n.log.Term(m.Index) // read first, because a later term may cut the log at any time
	hard, _, err := n.log.InitialState()
	switch {
	case err != nil || hard.GetTerm() > m.Term:
		return false
	case hard.GetTerm() < m.Term:
		return true
	case m.Type == raftpb.MsgVoteResp:
		return hard.GetVote() != m.To
	}
	return errors.Is(missing, raft.ErrUnavailable)
}

// checkCalls: each call is in exactly one place until it ends, and then in none. Call.Finish checks that it ends once.
func (e *Engine) checkCalls() {
	count := func(calls []*Call, handed bool) {
		for _, c := range calls {
			if c != nil && c.ticket != nil { // a stand-in has none
				c.ticket.places++
				c.ticket.handed = handed
			}
		}
	}
	for _, g := range e.order {
		g.visitCalls(func(calls []*Call) { count(calls, false) })
	}
	for _, t := range e.out.Tasks {
		count(t.Calls, true)
		count(t.Reads, true)
	}
	e.checks.tickets = slices.DeleteFunc(e.checks.tickets, func(t *ticket) bool {
		ended := t.ended.Load()
		if ended && t.places != 0 || !ended && t.places != 1 {
			broken("member %d tracks a call in %d places (completed: %t); want 1 for a pending call, "+
				"and 0 for a completed one", e.self, t.places, ended)
		}
		t.places = 0
		return ended || t.handed
	})
}

// visitCalls visits each place in which calls can wait.
func (g *Group) visitCalls(visit func([]*Call)) {
	visit(g.calls.waiting)
	visit(g.calls.proposed)
	if gate := g.calls.gate; gate != nil {
		visit(gate.leftOut)
	}
	visit(g.reads.waiting)
	for _, round := range slices.Concat(g.reads.asked, g.reads.due) {
		visit(round.calls)
	}
	if asked := g.snapshots.asked; asked != nil {
		visit(*asked)
	}
	if w := g.verifying.work; w != nil {
		visit(w.calls)
	}
	if w := g.restores.work; w != nil {
		visit(w.sender.Calls())
	}
}

// checkCounts: the numbers that limit proposals are the sums of those under way.
func (e *Engine) checkCounts() {
	counted := 0
	for _, g := range e.order {
		calls, size := 0, 0
		for _, c := range g.calls.proposed {
			if c != nil {
				calls++
				size += c.size
			}
		}
		if q := &g.calls; q.unsettled != calls || q.bytes != size {
			broken("member %d has counted %d pending proposals of %d bytes, "+
				"but actually holds %d proposals of %d bytes", e.self, q.unsettled, q.bytes, calls, size)
		}
		counted += g.calls.counted
	}
	if counted != e.proposed {
		broken("host %d counts %d proposed bytes, but its groups count %d", e.self, e.proposed, counted)
	}
}

// checkBudget: the use of the budget is the sum of the shares of the running groups.
func (e *Engine) checkBudget() {
	var used int64
	for _, g := range e.order {
		used += g.share.used
	}
	if used != e.budget.used {
		broken("host %d counts %d unapplied bytes, but its groups count %d", e.self, e.budget.used, used)
	}
}

// checkModes: a mode that has held during the whole step permits those actions in it that leave a trace.
func (e *Engine) checkModes() {
	for _, g := range e.order {
		before, after := e.checks.before[g], g.activity()
		held := before.mode & after.mode
		if after.handed != before.handed { // one entry may end these modes, and another begin them again
			held &^= modeBeingAdded | modeRestoring
		}
		if after.damage != before.damage {
			held &^= modeRepairing
		}
		for a, happened := range [...]bool{
			takeCalls:       after.calls > before.calls,
			serveCalls:      after.readRound > before.readRound,
			proposeOwnCalls: after.proposals > before.proposals,
			runRaft:         after.writes > before.writes,
			beginToRest:     g.rest.resting,
			leadProgram:     g.View().Leads.Term != 0,
			useState:        slices.ContainsFunc(e.out.Tasks, func(t Task) bool { return t.Group == g && t.Save != nil }),
		} {
			if happened && held&forbiddenIn[a] != 0 {
				broken("member %d took action %d, which is forbidden in mode %08b (see mode.go): "+
					"its state changed from %+v to %+v", e.self, a, held, before, after)
			}
		}
	}
}
