package script

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// link selects messages by sender and receiver. raft.None stands for any member.
type link struct{ from, to uint64 }

func (l link) has(m *raftpb.Message) bool {
	fromMatches := l.from == raft.None || l.from == m.GetFrom()
	toMatches := l.to == raft.None || l.to == m.GetTo()
	return fromMatches && toMatches
}

func (a *args) link() link {
	word := a.word("a link")
	if word == "*" {
		return link{}
	}
	from, to, ok := strings.Cut(word, "->")
	if !ok {
		a.fail("invalid link %q: must be like 1->2, 1->*, *->2 or *", word)
	}
	return link{from: a.end(from), to: a.end(to)}
}

func (a *args) end(word string) uint64 {
	if word == "*" {
		return raft.None
	}
	id, err := strconv.ParseUint(word, 10, 64)
	if err != nil || id == raft.None {
		a.fail("invalid end %q of a link: must be a member id or *", word)
	}
	return id
}

func (e *env) loses(m *raftpb.Message) bool {
	return slices.ContainsFunc(e.cuts, func(l link) bool { return l.has(m) })
}

// send adds messages to the network. Messages on cut links are lost.
func (e *env) send(msgs []*raftpb.Message) {
	for _, m := range msgs {
		if !e.loses(m) {
			e.network = append(e.network, m)
		}
	}
}

func (e *env) takeMessages(wanted func(*raftpb.Message) bool) (taken []*raftpb.Message) {
	e.network = slices.DeleteFunc(e.network, func(m *raftpb.Message) bool {
		if wanted(m) {
			taken = append(taken, m)
			return true
		}
		return false
	})
	return taken
}

// arrive delivers a message. If the message is a snapshot and the parameter reported is set, arrive
// also reports the arrival to the sender.
func (e *env) arrive(msg *raftpb.Message, reported bool) error {
	m := e.find(msg.GetTo())
	if m == nil || m.node == nil {
		e.detailf("%s is lost: %d does not run", raftpb.DescribeMessage(msg), msg.GetTo())
		return nil
	}
	if err := m.node.Step(msg); err != nil {
		if errors.Is(err, raft.ErrDataLoss) {
			e.stopped(m, err)
			return nil
		}
		e.detailf("%d does not take %s: %v", m.id, raftpb.DescribeMessage(msg), err)
	}
	e.note(m)
	sender := e.find(msg.GetFrom())
	if reported && msg.GetType() == raftpb.MsgSnap && sender != nil && sender.node != nil {
		sender.node.ReportSnapshot(m.id, raft.SnapshotFinish)
	}
	return e.check()
}

// pick delivers, drops, duplicates or delays messages.
func (e *env) pick(verb string, a *args) error {
	l := a.link()
	last := a.flag("last")
	reported := !a.flag("unreported")
	limit := a.value("n", math.MaxUint64)
	kind, typed := a.optional()
	if _, known := raftpb.MessageType_value[kind]; typed && !known {
		a.fail("unknown message type %s: must be a raftpb.MessageType, such as MsgApp", kind)
	}
	a.finish()
	var fits []*raftpb.Message
	for _, m := range e.network {
		if l.has(m) && (!typed || m.GetType().String() == kind) {
			fits = append(fits, m)
		}
	}
	switch n := uint64(len(fits)); {
	case n == 0:
		return fmt.Errorf(`no message in flight matches: put the command "network" before this one to see which messages are in flight`)
	case last:
		fits = fits[n-1:]
	case limit < n:
		fits = fits[:limit]
	}
	if verb == "duplicate" {
		e.network = append(e.network, fits...)
		return nil
	}
	for _, m := range fits {
		// Duplicates of a message are the same pointer. Remove only the first occurrence.
		i := slices.Index(e.network, m)
		e.network = slices.Delete(e.network, i, i+1)
		e.detailf("%s", raftpb.DescribeMessage(m))
		switch verb {
		case "delay":
			e.delayed = append(e.delayed, m)
		case "deliver":
			if err := e.arrive(m, reported); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e *env) cut(a *args) error {
	l := a.link()
	a.finish()
	e.cuts = append(e.cuts, l)
	return nil
}

func (e *env) heal(a *args) error {
	a.finish()
	e.cuts = nil
	return nil
}

func (e *env) resume(a *args) error {
	a.finish()
	e.network = append(e.network, e.delayed...)
	e.delayed = nil
	return nil
}

func (e *env) showNetwork(a *args) error {
	a.finish()
	for _, m := range e.network {
		e.printf("%s", raftpb.DescribeMessage(m))
	}
	if len(e.network) == 0 {
		e.printf("nothing is under way")
	}
	return nil
}
