package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/admission"
)

// Once in a tick, admission may put the held commands in another order. None overtakes a submitted one. So a
// submitted command that would only keep later ones from their answers must be left out. Two rules keep that from
// tearing a gap into the commands of one context:
//   - One that is too late for its deadline waits for it. All commands whose deadlines are no later are left out, too.
//   - One whose caller will probably leave is refused, but only if no other held command has had its context.
//     So the caller has that error before it submits the next one.

// precedence is the state of these rules.
type precedence struct {
	// arranged says that the waiting calls are not in the order of their numbers.
	arranged bool
	// deferred is a result of Gate.Arrange.
	deferred int
	// leftOut are never proposed. leftOutUntil is the latest of their deadlines.
	leftOut      []*Call
	leftOutUntil time.Duration
	// contexts has the live contexts of the commands that were held.
	contexts map[<-chan struct{}]contextUse
}

// contextUse counts the commands with one context, up to the one with the number last.
type contextUse struct {
	context        interface{ Err() error }
	commands, last uint64
}

// done returns nil if the context of a call cannot end.
func (c *Call) done() <-chan struct{} {
	if ctx, has := c.Context.(interface{ Done() <-chan struct{} }); has {
		return ctx.Done()
	}
	return nil
}

// ownsContext reports whether no other held command has had the context of a call.
func (p *precedence) ownsContext(c *Call) bool { return p.contexts[c.done()].commands <= 1 }

// A context with so many commands is that of a job, not of a request.
const commandsOfAJob = 128

// mayLeave returns admission.Command.MayLeave.
func (p *precedence) mayLeave(c *Call) bool {
	return c.done() != nil && p.contexts[c.done()].commands < commandsOfAJob
}

// mostContexts limits the memory for contexts that the program never ends.
const mostContexts = 1 << 16

func (p *precedence) noteContexts(waiting []*Call) {
	maps.DeleteFunc(p.contexts, func(_ <-chan struct{}, use contextUse) bool { return use.context.Err() != nil })
	if p.contexts == nil || len(p.contexts) > mostContexts {
		p.contexts = map[<-chan struct{}]contextUse{}
	}
	for _, c := range waiting {
		if use := p.contexts[c.done()]; c.done() != nil && c.number > use.last {
			p.contexts[c.done()] = contextUse{context: c.Context, commands: use.commands + 1, last: c.number}
		}
	}
}

// noteLeft is called for a waiting call whose context has ended.
func (in *intake) noteLeft(c *Call) {
	cancelled := c.Kind == CallCommand && c.Context != nil && c.Context.Err() == context.Canceled
	if cancelled && in.gate.Holds() && in.gate.mayLeave(c) {
		in.gate.Cancelled(in.describe(c), in.machine)
	}
}

// dropLeft finishes the calls that are not proposed, and whose callers have given up.
func (g *Group) dropLeft() {
	q := &g.calls
	if q.gate != nil {
		q.gate.leftOut = slices.DeleteFunc(q.gate.leftOut, (*Call).dropAbandoned)
	}
	if !slices.ContainsFunc(q.waiting, (*Call).IsAbandoned) {
		return
	}
	in := g.newIntake()
	q.waiting = slices.DeleteFunc(q.waiting, func(c *Call) bool {
		if c.IsAbandoned() {
			in.noteLeft(c)
		}
		return c.dropAbandoned()
	})
}

// leaveOut takes a submitted command that is too late.
func (in *intake) leaveOut(c *Call) {
	left, _ := in.runner.TimeLeft(c)
	deadline := in.runner.Pace().Now + left // the clock is read last, so this is not too early
	in.gate.leftOutUntil = max(in.gate.leftOutUntil, deadline)
	in.gate.leftOut = append(in.gate.leftOut, c)
}

// restoreOrder undoes arrange.
func (q *calls) restoreOrder() {
	if q.gate != nil && q.gate.arranged {
		slices.SortStableFunc(q.waiting, func(a, b *Call) int { return cmp.Compare(a.number, b.number) })
		q.gate.arranged, q.gate.deferred = false, 0
	}
}

// arrange orders the waiting calls, which must all be commands. It gets the result of takeCancelled.
func (q *calls) arrange(in *intake, cancelled int) {
	q.restoreOrder()
	q.gate.noteContexts(q.waiting)
	if len(q.waiting) > 0 && q.gate.mayLeave(q.waiting[0]) {
		q.gate.CancelledLate(cancelled, in.describe(q.waiting[0]), in.machine)
	}
	commands := make([]admission.Command, len(q.waiting))
	for i, c := range q.waiting {
		commands[i] = in.describe(c)
	}
	if differ := q.gate.Rank(commands, in.now); !differ {
		return
	}
	lastPressing := len(commands) - 1
	for lastPressing >= 0 && commands[lastPressing].Rank != admission.Pressing {
		lastPressing--
	}
	arrived, kept := make([]*Call, 0, len(commands)), commands[:0]
	for i, c := range q.waiting {
		if q.gate.MustMakeWay(commands[i], lastPressing-i, in.now) && q.gate.ownsContext(c) {
			q.gate.MadeWay(commands[i], in.machine)
			in.refuse(c)
			continue
		}
		c.rank = commands[i].Rank
		arrived = append(arrived, c)
		kept = append(kept, commands[i])
	}
	order, deferred := q.gate.Arrange(kept)
	clear(q.waiting)
	q.waiting = q.waiting[:0]
	for _, i := range order {
		q.waiting = append(q.waiting, arrived[i])
	}
	q.gate.arranged, q.gate.deferred = true, deferred
}
