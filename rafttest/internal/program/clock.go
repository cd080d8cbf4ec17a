package program

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// clock provides the times of a run.
//
// Virtual time moves only when all goroutines wait, so events at different instants never race. Therefore all
// times have random nanoseconds. They are a function of the seed, the source and the present time, and do not come from
// a stream: if two runs of a seed differ in one message, all later delays are still equal.
type clock struct {
	seed  uint64
	began time.Time
	// unit is the program's election timeout. The lengths of all faults are multiples of it.
	unit atomic.Int64
}

// The sources of random numbers.
const (
	sourceDriver uint64 = iota
	sourceClient
	sourceServer
	sourceDisk
	sourceLink
	sourceFetch
)

func (c *clock) start(seed uint64) {
	c.seed = seed
	c.began = time.Now()
	c.unit.Store(int64(time.Second))
}

func (c *clock) now() time.Duration { return time.Since(c.began) }

func (c *clock) units(n float64) time.Duration { return time.Duration(n * float64(c.unit.Load())) }

// patience is how long the run waits for something that must happen. gRPC may pause for two minutes before it reconnects.
func (c *clock) patience() time.Duration { return max(3*time.Minute, c.units(100)) }

func (c *clock) hash(source ...uint64) uint64 {
	h := c.seed
	for _, part := range source {
		h = rand.NewPCG(h, part).Uint64()
	}
	return h
}

func (c *clock) stream(source ...uint64) *rand.Rand {
	return rand.New(rand.NewPCG(c.seed, c.hash(source...)))
}

// noise returns a random number for this instant.
func (c *clock) noise(source ...uint64) uint64 { return c.hash(c.hash(source...), uint64(c.now())) }

// draw returns a duration in (0, limit].
func (c *clock) draw(limit time.Duration, source ...uint64) time.Duration {
	return 1 + time.Duration(c.noise(source...)%uint64(max(limit, 1)))
}

// sleepToSlot sleeps until a random instant of the next period. Small differences between two runs end there.
func (c *clock) sleepToSlot(ctx context.Context, period time.Duration, source ...uint64) bool {
	slot := c.now()/period + 1
	offset := time.Duration(c.hash(c.hash(source...), uint64(slot)) % uint64(period))
	return sleep(ctx, slot*period+offset-c.now())
}

// sleep returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
