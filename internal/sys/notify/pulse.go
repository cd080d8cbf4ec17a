package notify

import (
	"sync/atomic"
	"time"
)

const pulseInterval = 250 * time.Millisecond

// Pulse is a coarse timer that all waiting calls share. It runs only while they use it.
type Pulse struct{ due atomic.Pointer[chan struct{}] }

// Next returns a channel that is closed within pulseInterval, or never if p is nil.
func (p *Pulse) Next() <-chan struct{} {
	if p == nil {
		return nil
	}
	for {
		if due := p.due.Load(); due != nil {
			return *due
		}
		if won := p.due.CompareAndSwap(nil, new(make(chan struct{}))); won {
			time.AfterFunc(pulseInterval, func() { close(*p.due.Swap(nil)) })
		}
	}
}
