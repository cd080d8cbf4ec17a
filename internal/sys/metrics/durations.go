package metrics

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

// Histogram has the counts of Durations at one moment.
type Histogram struct {
	Count uint64
	Sum   time.Duration
	// AtMost[i] counts the durations up to Bounds[i].
	AtMost [len(Bounds)]uint64
}

// Get returns the counts so far.
func (d *Durations) Get() (h Histogram) {
	for i := range h.AtMost {
		h.Count += d.counts[i].Load()
		h.AtMost[i] = h.Count
	}
	h.Count += d.counts[len(Bounds)].Load()
	h.Sum = time.Duration(d.sum.Load())
	return h
}
