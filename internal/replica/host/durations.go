package host

import (
	"sync/atomic"
	"time"
)

// Bounds are the upper bounds of the buckets of Durations.
var Bounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// Durations is a histogram that any goroutine may add to.
type Durations struct {
	sum    atomic.Int64
	counts [len(Bounds) + 1]atomic.Uint64
}

// Add counts a duration.
func (d *Durations) Add(took time.Duration) {
	i := 0
	for i < len(Bounds) && took > Bounds[i] {
		i++
	}
	d.counts[i].Add(1)
	d.sum.Add(int64(took))
}

// Get returns how many durations were at most each bound, how many there were, and their sum.
func (d *Durations) Get() (atMost [len(Bounds)]uint64, count uint64, sum time.Duration) {
	for i := range atMost {
		count += d.counts[i].Load()
		atMost[i] = count
	}
	return atMost, count + d.counts[len(Bounds)].Load(), time.Duration(d.sum.Load())
}
