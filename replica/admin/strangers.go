package admin

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/notify"
)

// strangerPause is the least time between two checks for strangers.
const strangerPause = 100 * time.Millisecond

// stopSubject is the host or the member that a check is about.
type stopSubject struct {
	wholeHost bool
	group     uint64
}

// strangers bounds the work for the requests of ok-to-stop that may reserve nothing. However many there are, one
// check runs at a time, and for at most half of the time. None is turned away, because that would end a pod's hook.
type strangers struct {
	begun atomic.Uint64 // counts the checks
	turn  chan struct{} // holds a value while a request uses the fields below
	last  map[stopSubject]sharedCheck
	next  time.Time // no check begins before this
}

type sharedCheck struct {
	number uint64
	why    base.Reason
}

func newStrangers() *strangers {
	return &strangers{turn: make(chan struct{}, 1), last: map[stopSubject]sharedCheck{}}
}

// share returns the result of a check that has begun after this call. All requests that waited for it get that result.
func (s *strangers) share(ctx context.Context, subject stopSubject, check stopCheck) base.Reason {
	tooOld := s.begun.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return unchecked(ctx.Err())
	}
	if last := s.last[subject]; last.number > tooOld {
		return last.why
	}
	if err := notify.Sleep(ctx, time.Until(s.next)); err != nil {
		return unchecked(err)
	}
	number, began := s.begun.Add(1), time.Now()
	why := check(context.WithoutCancel(ctx)) // others need the result, and a survey has its own time limit
	s.last[subject] = sharedCheck{number, why}
	s.next = time.Now().Add(max(strangerPause, time.Since(began)))
	return why
}
