package host

import (
	"sync/atomic"
	"time"
)

// Freshness tells how old the state of this member's state machine may be. Times count from the
// start of the member.
type Freshness struct {
	// The state machine has applied every command that was answered before the time asOf. 0 means
	// that no such time is known.
	asOf atomic.Int64
}

// Note records the time at which a successful linearizable read began. The state now includes every
// command that was answered before that time.
func (f *Freshness) Note(asked time.Duration) {
	for known := f.asOf.Load(); known < int64(asked) && !f.asOf.CompareAndSwap(known, int64(asked)); known = f.asOf.Load() {
	}
}

// Within reports whether the state is at most as old as maxAge.
func (f *Freshness) Within(now, maxAge time.Duration) bool {
	asOf := f.asOf.Load()
	return asOf != 0 && now-time.Duration(asOf) <= maxAge
}
