package coresim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/trace"
)

type tracer struct {
	c *Cluster
	// The tracer replaces this watcher, and passes all events on to it.
	watcher
	t trace.Trace
	// messages are all messages in the trace.
	messages []*raftpb.Message
	before   uint64 // the number of messages sent before the trace began
	// open is a stack of the events that have begun but not ended, as indexes in the trace. Each of
	// these events is caused by the one before it.
	open []int
	// shown[id-1] is the state of member id, as the trace last showed it.
	shown []shownState
}

// Traced reports whether a tracer records the events of the cluster.
func (c *Cluster) Traced() bool { return c.tracer != nil }

// StartTracer starts to trace a cluster.
func StartTracer(c *Cluster) *tracer {
	t := &tracer{c: c, watcher: c.watch, before: c.sent}
	c.watch, c.tracer = t, t
	for _, m := range c.Members {
		t.event(trace.Event{Kind: trace.Start, Member: m.ID, State: t.state(m)})
	}
	return t
}

func (t *tracer) event(e trace.Event) int {
	e.At = t.c.Now
	t.t.Events = append(t.t.Events, e)
	return len(t.t.Events) - 1
}

// begin adds an event for an action to the trace, and returns the event's index. It returns -1 if
// the trace does not show the action.
func (t *tracer) begin(a *Action) int {
	if a.Kind == ActTick && a.Member == 0 {
		return -1 // each member's tick is shown instead
	}
	e := trace.Event{Kind: traceKinds[a.Kind], Member: a.Member}
	switch a.Kind {
	case ActDeliver, ActDrop, ActDuplicate:
		p := a.packet
		e.Member = p.Message.GetTo()
		e.Message = t.number(p)
		if a.Kind == ActDuplicate {
			e.Member = p.Sender
		}
		if t.c.Member(e.Member) == nil {
			e.Member = 0
		}
	default:
		e.Text = t.describe(a)
	}
	place := t.event(e)
	t.open = append(t.open, place)
	return place
}

func (t *tracer) end(place int, a *Action, done bool) {
	t.open = t.open[:len(t.open)-1]
	if !done {
		t.t.Events = t.t.Events[:place]
		return
	}
	e := &t.t.Events[place]
	m := t.c.Member(e.Member)
	switch a.Kind {
	case ActDrop:
		t.ends(e.Message, place, trace.Dropped)
		return
	case ActDuplicate:
		return
	case ActDeliver:
		fate := trace.Delivered
		if m == nil || (!m.Up() && t.wasDown(m)) {
			fate, e.Text = trace.Refused, "nobody listens"
		}
		t.ends(e.Message, place, fate)
	}
	if m != nil {
		e.State = t.state(m)
	}
}

func (t *tracer) ends(number, place int, fate trace.Fate) {
	m := &t.t.Messages[number-1]
	m.EndAt, m.Fate = place, fate
}

func (t *tracer) number(p *Packet) int { return int(p.Number - t.before) }

func (t *tracer) Sent(p *Packet) {
	m := trace.Message{
		From:  p.Sender,
		To:    p.Message.GetTo(),
		Type:  p.Message.GetType().String(),
		Term:  p.Message.GetTerm(),
		Text:  describeMessage(p.Message),
		EndAt: -1,
		Fate:  trace.Pending,
	}
	if n := len(t.open); n > 0 {
		m.SentAt = t.open[n-1]
		e := &t.t.Events[m.SentAt]
		e.Sent = append(e.Sent, t.number(p))
		if p.Copied {
			m.CopyOf = e.Message
		}
	}
	t.t.Messages = append(t.t.Messages, m)
	t.messages = append(t.messages, p.Message)
	t.watcher.Sent(p)
}

func (t *tracer) Answered(op Request) {
	t.watcher.Answered(op)
	h := t.c.history
	if h == nil {
		return
	}
	for i := len(h.ops) - 1; i >= 0; i-- {
		if o := &h.ops[i]; o.op.Client == op.Client {
			t.event(trace.Event{Kind: trace.Answer, Member: o.member, Text: o.describeAnswer()})
			return
		}
	}
}

// Note records an event that is not an action.
func (c *Cluster) Note(kind trace.Kind, format string, args ...any) {
	if c.tracer != nil {
		c.tracer.event(trace.Event{Kind: kind, Text: fmt.Sprintf(format, args...)})
	}
}

// Finish completes the trace, and returns it.
func (t *tracer) Finish(title string, info []trace.Field) *trace.Trace {
	tr := &t.t
	tr.Title = title + ": no rule was broken"
	tr.Info = info
	if v := t.c.Violation; v != nil {
		tr.Title = title + ": " + string(v.Rule)
		tr.Violation = t.violation(v)
	}
	ids := uint64(len(t.c.Members))
	for _, m := range tr.Messages {
		ids = max(ids, m.To) // the receiver may never have been started
	}
	for id := uint64(1); id <= ids; id++ {
		tr.Members = append(tr.Members, id)
	}
	return tr
}

func (t *tracer) violation(v *Violation) *trace.Violation {
	text, _, _ := strings.Cut(string(v.Rule)+": "+v.Detail, "\n")
	e := trace.Event{Kind: trace.Fail, Text: text}
	if len(v.Members) > 0 && t.c.Member(v.Members[0]) != nil {
		e.Member = v.Members[0]
	}
	shown := &trace.Violation{
		Rule: string(v.Rule), Detail: v.Detail, Event: t.event(e),
		Members: slices.DeleteFunc(slices.Clone(v.Members), func(id uint64) bool { return t.c.Member(id) == nil }),
		Cells:   slices.DeleteFunc(slices.Clone(v.Cells), func(cell Cell) bool { return t.c.Member(cell.Member) == nil }),
	}
	if v.message.From != 0 {
		for i := len(t.messages) - 1; i >= 0; i-- {
			if v.message.distance(t.messages[i]) == 0 {
				shown.Messages = append(shown.Messages, i+1)
				break
			}
		}
	}
	return shown
}
