package host

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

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
}

func (s *submitted) any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes > 0
}

// enter adds n bytes. It returns false if ctx ends or `ended` is closed before there is room.
func (s *submitted) enter(ctx context.Context, ended <-chan struct{}, n int) bool {
	for {
		s.mu.Lock()
		if s.bytes < mostSubmitted {
			s.bytes += n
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
		case <-ctx.Done():
			return false
		case <-ended:
			return false
		}
	}
}

func (s *submitted) leave(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes -= n; s.room != nil && s.bytes < mostSubmitted {
		close(s.room)
		s.room = nil
	}
}

// Submission is a command whose caller does not wait.
type Submission struct {
	call   engine.Call
	member *Member
	ctx    context.Context
	stop   func() bool // ends the watch on ctx; nil if ctx never ends
	count  func(error)
	over   atomic.Bool
	// Err may be read when Done is closed.
	Done chan struct{}
	Err  error
}

// Prepare must be called first. count gets the error with which s ends.
func (s *Submission) Prepare(count func(error)) { s.count, s.Done = count, make(chan struct{}) }

// End ends a submission, unless it has ended already.
func (s *Submission) End(err error) {
	if s.over.CompareAndSwap(false, true) {
		s.Err = err
		s.count(err)
		close(s.Done)
	}
}

// Submit implements replica.Member.Submit. result points to the variable for the result.
func (m *Member) Submit(ctx context.Context, s *Submission, data []byte, result any) {
	s.member, s.ctx = m, ctx
	c := &s.call
	c.Data, c.Result, c.Ordered, c.Slots = data, result, true, s
	if m.submitted.Load() == nil {
		m.submitted.CompareAndSwap(nil, &submitted{})
	}
	if err := m.enter(ctx, c); err != nil {
		s.End(engine.NoEffect(err))
		return
	}
	if !m.submitted.Load().enter(ctx, m.ended, len(data)) {
		m.slots.Leave()
		s.End(engine.NoEffect(m.whyNoRoom(ctx, fmt.Sprint(mostSubmitted>>20, " MiB of commands"))))
		return
	}
	if ctx.Done() != nil {
		c.Caller, s.stop = s, context.AfterFunc(ctx, s.abandon)
	}
	if !m.worker.call(m.group, c) {
		c.Fail(m.err)
	}
}

// GaveUp implements engine.Call.Caller.
func (s *Submission) GaveUp() error { return s.member.whyEnded(s.ctx) }

// abandon is called when the context has ended.
func (s *Submission) abandon() {
	cause := &waitError{cause: s.GaveUp()}
	err := s.call.Abandon(cause)
	cause.why = s.member.explain()
	s.End(err)
}

// Leave is called when the engine has finished the call.
func (s *Submission) Leave() {
	s.member.submitted.Load().leave(len(s.call.Data))
	s.member.slots.Leave()
	s.call.Data = nil // a program may keep its futures
	if s.stop != nil {
		s.stop()
	}
	if s.call.Err != engine.ErrAbandoned { // otherwise abandon ends s
		s.End(s.call.Err)
	}
}
