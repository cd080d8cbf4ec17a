package main

import (
	"context"
	"slices"
	"sync"
)

// maxInFlight limits the bytes of the proposals that one member has made and not yet applied. It must exceed the largest command.
//
// Beyond Config.MaxUncommittedSize, a leader drops forwarded proposals without telling the follower, whose clients
// then wait until their deadline. Eight members together stay within that limit's default of 64 MiB.
const maxInFlight = 8 << 20

// limiter is a semaphore of maxInFlight bytes. It serves in order, so small commands cannot starve a large one.
//
// Under overload, that order would admit each write just before its deadline, and none would succeed. So once a
// write has run out of time, the limiter serves the newest first, until its queue is empty.
type limiter struct {
	mu         sync.Mutex
	used       int
	queue      []*waiter
	overloaded bool
}

type waiter struct {
	bytes    int
	admitted chan struct{}
}

func (l *limiter) acquire(ctx context.Context, bytes int) error {
	w := &waiter{bytes: bytes, admitted: make(chan struct{})}
	l.update(func() { l.queue = append(l.queue, w) })
	select {
	case <-w.admitted:
		return nil
	case <-ctx.Done():
	}
	l.update(func() {
		l.overloaded = true
		if i := slices.Index(l.queue, w); i >= 0 {
			l.queue = slices.Delete(l.queue, i, i+1)
		} else {
			l.used -= bytes // it was admitted meanwhile
		}
	})
	return ctx.Err()
}

func (l *limiter) release(bytes int) { l.update(func() { l.used -= bytes }) }

// noteTimeout reports that an admitted write has run out of time.
func (l *limiter) noteTimeout() { l.update(func() { l.overloaded = true }) }

// update makes a change under the lock, and then admits the waiters that fit.
func (l *limiter) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	for len(l.queue) > 0 {
		i := 0
		if l.overloaded {
			i = len(l.queue) - 1
		}
		w := l.queue[i]
		if l.used+w.bytes > maxInFlight {
			return
		}
		l.used += w.bytes
		l.queue = slices.Delete(l.queue, i, i+1)
		close(w.admitted)
	}
	l.overloaded = false
}
