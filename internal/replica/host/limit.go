package host

import (
	"context"
	"sync/atomic"
)

// A limit restricts how many calls run at the same time. As long as there is a free place, taking
// it costs only one atomic addition. A nil limit lets all calls in.
type Limit struct {
	places int64
	// wanted counts callers that have a place and callers that wait for one.
	wanted atomic.Int64
	// granted receives one element for each waiting caller that gets a place.
	granted chan struct{}
}

// NewLimit returns a limit whose places are all free.
func NewLimit(places int) *Limit {
	return &Limit{places: int64(places), granted: make(chan struct{}, places)}
}

// Enter takes a place. If none is free, it waits for one. It returns false if ctx ends or `ended` is
// closed before that.
func (l *Limit) Enter(ctx context.Context, ended <-chan struct{}) bool {
	if l == nil || l.wanted.Add(1) <= l.places {
		return true
	}
	select {
	case <-l.granted:
		return true
	case <-ctx.Done():
	case <-ended:
	}
	for n := l.wanted.Load(); n > l.places; n = l.wanted.Load() {
		if l.wanted.CompareAndSwap(n, n-1) {
			return false
		}
	}
	// This caller gives up, but a place was already granted to it. Accept the place, and release it
	// at once.
	<-l.granted
	l.Leave()
	return false
}

// Leave gives a place back. It never blocks.
func (l *Limit) Leave() {
	if l != nil && l.wanted.Add(-1) >= l.places {
		l.granted <- struct{}{}
	}
}

// Wanted returns the number of callers that have a place, or wait for one.
func (l *Limit) Wanted() int { return int(l.wanted.Load()) }
