package host

import (
	"sync/atomic"
	"time"
)

// Moment is a time on two clocks, counted from the start of a member. Neither is enough alone: the steady
// clock stands still while the machine is suspended, and the wall clock can be set back.
type Moment struct{ Steady, Wall time.Duration }

// Since returns the present moment of a member that was started at the given time.
func Since(started time.Time) Moment {
	now := time.Now()
	return Moment{Steady: now.Sub(started), Wall: time.Duration(now.UnixNano() - started.UnixNano())}
}

// Freshness tells how old the state of a member's state machine may be.
type Freshness struct {
	// The state machine has applied every command that was answered before these times. Each holds by
	// itself. A steady time of 0 means that none is known.
	steady, wall atomic.Int64
}

// Note records the moment at which a successful linearizable read began. The state now includes every
// command that was answered before it.
func (f *Freshness) Note(asked Moment) {
	for known := f.steady.Load(); known < int64(asked.Steady); known = f.steady.Load() {
		if f.steady.CompareAndSwap(known, int64(asked.Steady)) {
			f.wall.Store(int64(asked.Wall))
		}
	}
}

// Within reports whether the state is at most as old as maxAge, on both clocks.
func (f *Freshness) Within(now Moment, maxAge time.Duration) bool {
	steady := time.Duration(f.steady.Load())
	return steady != 0 && max(now.Steady-steady, now.Wall-time.Duration(f.wall.Load())) <= maxAge
}
