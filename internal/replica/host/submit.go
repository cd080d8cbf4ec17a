package host

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
)

// mostSubmitted limits the bytes of a member's submitted commands that have not ended. A single command may
// exceed it.
const mostSubmitted = 32 << 20

// submitted counts the bytes of submitted commands that the engine has not finished.
type submitted struct {
	mu    sync.Mutex
	bytes int
	room  chan struct{} // closed when bytes has fallen; nil if no caller waits
	watch *watch        // that of the latest submission, or nil
}

// watch ends submissions when their context ends. Those that follow each other usually have the same context, and
// one watch for all is much cheaper than one for each. submitted.mu guards it.
type watch struct {
	done <-chan struct{}
	stop func() bool
	// first begins the list of unfinished submissions, the newest first.
	first *Submission
}

// add puts a submission on the watch for its context. The mutex must be held.
func (s *submitted) add(c *Submission) {
	w := s.watch
	if done := c.ctx.Done(); w == nil || w.done != done {
		w = &watch{done: done}
		w.stop = context.AfterFunc(c.ctx, func() { s.abandon(w) })
		s.watch = w
	}
	c.watch, c.next = w, w.first
	if w.first != nil {
		w.first.previous = c
	}
	w.first = c
}

// remove undoes add. The mutex must be held.
func (s *submitted) remove(c *Submission) {
	w := c.watch
	if c.previous != nil {
		c.previous.next = c.next
	} else {
		w.first = c.next
	}
	if c.next != nil {
		c.next.previous = c.previous
	}
	c.watch = nil
	c.previous = nil
	c.next = nil
	if w.first == nil {
		w.stop()
		if s.watch == w {
			s.watch = nil
		}
	}
}

// abandon ends the submissions of a watch whose context has ended.
func (s *submitted) abandon(w *watch) {
	var all []*Submission
	s.mu.Lock()
	for w.first != nil {
		all = append(all, w.first)
		s.remove(w.first)
	}
	s.mu.Unlock()
	if len(all) == 0 {
		return
	}
	why := all[0].member.explain()
	for _, c := range all {
		c.End(c.member.group.Abandon(&c.call, &waitError{cause: c.member.whyEnded(c.ctx), why: why}))
	}
}

// enter adds a submission. It returns false if its context or its member ends before there is room.
func (s *submitted) enter(c *Submission) bool {
	for {
		s.mu.Lock()
		if s.bytes < mostSubmitted {
			s.bytes += len(c.call.Data)
			if c.ctx.Done() != nil {
				s.add(c)
			}
			s.mu.Unlock()
			return true
		}
		if s.room == nil {
			s.room = make(chan struct{})
		}
		room := s.room
		s.mu.Unlock()
		select {
		case <-room:
		case <-c.ctx.Done():
			return false
		case <-c.member.ended:
			return false
		}
	}
}

func (s *submitted) leave(c *Submission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.watch != nil && c.call.Err != engine.ErrAbandoned { // otherwise the watch is about to end c
		s.remove(c)
	}
	s.bytes -= len(c.call.Data)
	if s.room != nil && s.bytes < mostSubmitted {
		close(s.room)
		s.room = nil
	}
}

// Submission is a command whose caller does not wait.
type Submission struct {
	call   engine.Call
	member *Member
	ctx    context.Context
	// watch is nil if ctx never ends, or has ended. previous and next are neighbours in its list.
	watch          *watch
	previous, next *Submission
	counter        Counter
	began          time.Duration

	mu   sync.Mutex
	over bool
	err  error
	// done is nil until a caller needs it. Most commands have ended before their callers ask.
	done chan struct{}
}

// Counter counts the commands that have ended.
type Counter interface {
	// CountCommand gets the time that Submission.Prepare got, and the command's error.
	CountCommand(began time.Duration, err error)
}

// Prepare must be called first. timeline may be nil.
func (s *Submission) Prepare(counter Counter, began time.Duration, timeline *engine.Timeline) {
	s.counter, s.began, s.call.Timeline = counter, began, timeline
}

// End ends a submission, unless it has ended already.
func (s *Submission) End(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return
	}
	s.over, s.err = true, err
	s.counter.CountCommand(s.began, err)
	if s.done != nil {
		close(s.done)
	}
}

// Done returns a channel that is closed when the submission has ended.
func (s *Submission) Done() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done == nil {
		s.done = make(chan struct{})
		if s.over {
			close(s.done)
		}
	}
	return s.done
}

// Wait returns the error with which the submission ends.
func (s *Submission) Wait() error {
	s.mu.Lock()
	over := s.over
	s.mu.Unlock()
	if !over {
		<-s.Done()
	}
	return s.err
}

// Submit implements replica.Member.Submit. result points to the variable for the result.
func (m *Member) Submit(ctx context.Context, s *Submission, data []byte, result any) {
	s.member, s.ctx = m, ctx
	c := &s.call
	c.Data = data
	c.Result = result
	c.Submitted = true
	c.Slots = s
	c.Context = ctx
	if m.submitted.Load() == nil {
		m.submitted.CompareAndSwap(nil, &submitted{})
	}
	if err := m.enter(ctx, c); err != nil {
		s.End(base.NoEffect(err))
		return
	}
	if !m.submitted.Load().enter(s) {
		m.slots.Leave()
		s.End(base.NoEffect(m.whyNoRoom(ctx, fmt.Sprint(mostSubmitted>>20, " MiB of commands"))))
		return
	}
	if !m.worker.Call(m.group, c) {
		c.Fail(m.err)
	}
}

// Leave is called when the engine has finished the call.
func (s *Submission) Leave() {
	s.member.submitted.Load().leave(s)
	s.member.slots.Leave()
	s.call.Data = nil // a program may keep its futures
	if s.call.Err != engine.ErrAbandoned {
		s.End(s.call.Err)
		return
	}
	// submitted.abandon ends s. A context ends before those that are derived from it, and Cause waits for these.
	// So the engine proposes no later command with such a context in the place of this one.
	_ = context.Cause(s.ctx)
}
