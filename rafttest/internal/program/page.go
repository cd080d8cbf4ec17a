package program

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/rafttest/internal/watch"
	"github.com/raft/raft/rafttest/trace"
)

// pageSize limits the sum of the sizes of the steps on a page.
var pageSize = 8 << 20

// The page knows these two words.
const (
	// unknownRole is that of a member that has not called Server.Watch.
	unknownRole = "running"
	// unmatchedKind is for a received message that equals no sent one.
	unmatchedKind trace.Kind = "receive"
)

// page builds a trace from steps.
type page struct {
	trace.Trace
	lanes map[uint64]*lane
	// equal has the numbers of the sent messages, oldest first.
	equal map[watch.MessageKey]*equalMessages
}

// lane is what a page has shown of one member.
type lane struct {
	state trace.State
	// last is the member's last event, and at is its time.
	last int
	at   time.Duration
	// inputs counts its events at that time, since the last step of watch.ReadyKind.
	inputs int
}

type equalMessages struct {
	underWay []int
	arrived  int
}

// traceOf returns nil unless the run was recorded.
func (r *run) traceOf(f *Failure) *trace.Trace {
	rec := r.recording
	if rec == nil {
		return nil
	}
	rec.freeze()
	steps, failedAt := rec.steps, rec.stoppedAt
	if f.wrong != nil {
		failedAt = f.wrong.at
		steps = until(steps, max(failedAt, f.shownAt)+r.clock.units(0.1)) // so that most concurrent calls have their answers
	}
	steps, thinned := thin(steps, min(rec.thinned, len(steps)), pageSize)

	p := &page{lanes: map[uint64]*lane{}, equal: map[watch.MessageKey]*equalMessages{}}
	if thinned > 0 {
		p.noteCut(steps[0], steps[thinned:])
	}
	wrong := -1
	for i, s := range steps {
		if i == thinned && i > 0 {
			p.add(step{Step: watch.Step{Kind: trace.Phase, Text: "all events from here on"}, at: s.at})
		}
		if s.server != 0 {
			s.Member, _ = r.ids.of(s.server)
		}
		p.add(s)
		if s.call != nil && s.call == f.wrong {
			wrong = len(p.Events) - 1
		}
	}
	p.markFailure(f, failedAt, wrong)
	p.markLosses(r.clock.units(1))
	p.explain(f, r.journal.result().Watched > 0)
	p.Members = slices.Sorted(maps.Keys(p.lanes))
	return &p.Trace
}

func until(steps []step, end time.Duration) []step {
	if i := slices.IndexFunc(steps, func(s step) bool { return s.at > end }); i >= 0 {
		return steps[:i]
	}
	return steps
}

// noteCut takes the first step of the outline, and the steps after the outline.
func (p *page) noteCut(first step, whole []step) {
	what := "all messages, calls and entries"
	if len(whole) > 0 {
		what = fmt.Sprintf("the messages, calls and entries before %.3fs", whole[0].at.Seconds())
	}
	if first.Kind != trace.Start {
		what += fmt.Sprintf(", and all events before %.3fs", first.at.Seconds())
	}
	p.inform("left out", what+", because the run is long")
	p.Events = append(p.Events, trace.Event{Kind: trace.Phase, Text: "left out: " + what})
}

func (p *page) inform(name, value string) {
	p.Info = append(p.Info, trace.Field{Name: name, Value: value})
}

func (p *page) lane(member uint64) *lane {
	if p.lanes[member] == nil {
		p.lanes[member] = &lane{state: trace.State{Role: unknownRole, First: 1}, at: -1}
	}
	return p.lanes[member]
}

func (p *page) add(s step) {
	e := trace.Event{At: uint64(s.at.Microseconds()), Kind: s.Kind, Member: s.Member, Text: s.Text}
	if s.Member == 0 {
		p.Events = append(p.Events, e)
		return
	}
	l := p.lane(s.Member)
	state := l.stateAfter(s)
	if l.at != s.at {
		l.inputs = 0
	}
	if !p.followsFromLast(l, s) {
		l.last = len(p.Events)
		l.at = s.at
		p.Events = append(p.Events, e)
	}
	l.inputs++
	if s.Kind == watch.ReadyKind {
		l.inputs = 0
	}
	p.setState(l, state)
	if s.Received != nil {
		p.receive(l.last, s.Received)
	}
	for _, m := range s.Sent {
		p.send(l.last, m)
	}
}

// followsFromLast reports whether a step is the result of the member's last event alone. The two then share a row.
func (p *page) followsFromLast(l *lane, s step) bool {
	if s.Kind != watch.ReadyKind || l.at != s.at || l.inputs > 1 {
		return false
	}
	last := p.Events[l.last]
	return last.Kind != trace.Answer && (last.State == nil || last.State.LogFrom == 0 || s.State == nil || s.State.LogFrom == 0)
}

// stateAfter returns nil if the step changes nothing. A member that is down is shown with what it has acknowledged.
func (l *lane) stateAfter(s step) *trace.State {
	was := l.state
	switch s.Kind {
	case trace.Start, trace.Restart:
		return &trace.State{Up: true, Role: unknownRole, First: was.First, Last: was.Last, Durable: was.Durable}
	case trace.Crash:
		return &trace.State{Role: was.Role, First: min(was.First, was.Durable+1), Last: was.Durable, Durable: was.Durable}
	}
	return s.State
}

func (p *page) setState(l *lane, state *trace.State) {
	if state == nil {
		return
	}
	l.state = *state
	e := &p.Events[l.last]
	if e.State != nil && state.LogFrom == 0 {
		l.state.LogFrom = e.State.LogFrom
		l.state.Log = e.State.Log
	}
	e.State = new(l.state)
}

func (p *page) send(event int, m watch.Message) {
	p.lane(m.To) // it may never start
	p.Messages = append(p.Messages, trace.Message{
		From: m.From, To: m.To, Type: m.Type.String(), Term: m.Term, Text: m.Text, SentAt: event, EndAt: -1, Fate: trace.Pending,
	})
	p.Events[event].Sent = append(p.Events[event].Sent, len(p.Messages))
	if p.equal[m.Key] == nil {
		p.equal[m.Key] = &equalMessages{}
	}
	p.equal[m.Key].underWay = append(p.equal[m.Key].underWay, len(p.Messages))
}

// receive pairs an arrival with the latest equal message. The oldest would make each loss look like a delay of all later ones.
func (p *page) receive(event int, m *watch.Message) {
	e, equal := &p.Events[event], p.equal[m.Key]
	if equal == nil || m.To != e.Member {
		e.Kind = unmatchedKind
		e.Text = strings.TrimSpace(fmt.Sprintf("%v %d→%d %s %s", m.Type, m.From, m.To, m.Text, e.Text))
		return
	}
	if n := len(equal.underWay); n > 0 {
		equal.arrived = equal.underWay[n-1]
		equal.underWay = equal.underWay[:n-1]
		e.Message = equal.arrived
	} else {
		again := p.Messages[equal.arrived-1]
		again.CopyOf = equal.arrived
		p.Messages = append(p.Messages, again)
		e.Message = len(p.Messages)
	}
	arrived := &p.Messages[e.Message-1]
	arrived.EndAt = event
	arrived.Fate = trace.Delivered
	if e.Text != "" {
		arrived.Fate = trace.Refused
	}
}

// markLosses takes a message as lost if it has not arrived for so long. The transport does not say when it drops one.
func (p *page) markLosses(wait time.Duration) {
	end := p.Events[len(p.Events)-1].At
	for i, m := range p.Messages {
		if m.Fate == trace.Pending && p.Events[m.SentAt].At+uint64(wait.Microseconds()) < end {
			p.Messages[i].Fate = trace.Dropped
		}
	}
}

// markFailure marks the event with the wrong answer. If that is -1, it adds an event.
func (p *page) markFailure(f *Failure, at time.Duration, wrong int) {
	_, text, _ := strings.Cut(f.Finding.String(), fmt.Sprintf("rule %s: ", f.Rule))
	headline, rest := splitHeadline(text)
	place := wrong
	if wrong >= 0 {
		rest = text
		headline = fmt.Sprintf("member %d gives a response that is not linearizable: %s", p.Events[wrong].Member, p.Events[wrong].Text)
	} else {
		e := trace.Event{At: uint64(at.Microseconds()), Kind: trace.Fail, Member: p.memberIn(headline), Text: headline}
		place = len(p.Events)
		if place > 0 {
			e.At = max(e.At, p.Events[place-1].At)
		}
		p.Events = append(p.Events, e)
	}
	lines := []string{fmt.Sprintf("at %.3fs: %s", at.Seconds(), headline)}
	if rest != "" {
		lines = append(lines, rest)
	}
	for _, suspect := range f.Suspects {
		lines = append(lines, "Possible cause: "+suspect.String())
	}
	p.Violation = &trace.Violation{Rule: string(f.Rule), Detail: strings.Join(lines, "\n"), Event: place}
	if member := p.Events[place].Member; member != 0 {
		p.Violation.Members = []uint64{member}
	}
}

// splitHeadline takes the first line of a text, and the second one too if the first only announces it.
func splitHeadline(text string) (headline, rest string) {
	headline, rest, _ = strings.Cut(text, "\n")
	if strings.HasSuffix(headline, ":") {
		var second string
		second, rest, _ = strings.Cut(rest, "\n")
		headline += " " + strings.TrimSpace(second)
	}
	return watch.Clip(headline), rest
}

// memberIn returns the member with which the text of a finding begins, or 0.
func (p *page) memberIn(text string) (id uint64) {
	if _, err := fmt.Sscanf(text, "member %d", &id); err != nil || p.lanes[id] == nil {
		return 0
	}
	return id
}

func (p *page) explain(f *Failure, watched bool) {
	if f.legend != "" {
		p.inform("addresses", f.legend)
	}
	if !watched {
		p.inform("not shown", "roles, logs and messages, because no member has called Server.Watch")
		return
	}
	p.inform("messages", "They are sent when the program gets them from the core, and arrive in Step. "+
		"A response from outside the receiver's configuration is shown as lost. "+
		"Of several equal ones, the latest is shown as the one that arrives.")
	p.inform("durable", "This means that the program has acknowledged the write. A restart shows what the Storage really has.")
}
