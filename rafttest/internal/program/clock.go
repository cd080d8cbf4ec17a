package program

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
)

// clock provides the times of a run.
//
// Virtual time moves only when all goroutines wait, so events at different instants never race. Therefore all
// times have random nanoseconds. They are a function of the seed, the source and the present time, and do not come from
// a stream: if two runs of a seed differ in one message, all later delays are still equal.
type clock struct {
	seed  uint64
	began time.Time
	// timeout is Config.Timeout.
	timeout time.Duration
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

const (
	// shortestUnit is the least election timeout that a run assumes.
	shortestUnit = 100 * time.Millisecond
	// longestWait limits Config.Timeout, Config.Recovery and Config.SyncTime. A run simulates each tick of each such wait.
	longestWait = 30 * time.Minute
)

// TimeProblem says why no program can pass with the times of a Config. It is empty if one can.
func (cfg Config) TimeProblem() string {
	switch {
	case cfg.SyncTime < 0:
		return fmt.Sprintf("Program.SyncTime is %v, but must not be negative", cfg.SyncTime)
	case cfg.Timeout < 0:
		return fmt.Sprintf("Program.Timeout is %v, but must not be negative", cfg.Timeout)
	case cfg.Recovery < 0 || cfg.Recovery > longestWait:
		return fmt.Sprintf("Program.Recovery is %v, but must be from 0 to %v", cfg.Recovery, longestWait)
	case cfg.Recovery > 0 && cfg.Recovery < shortestUnit:
		return fmt.Sprintf("Program.Recovery is %v, but must be at least %v: allow about 20 election timeouts", cfg.Recovery, shortestUnit)
	case cfg.SyncTime > longestWait:
		return fmt.Sprintf("Program.SyncTime is %v, but must be at most %v: a few milliseconds are enough", cfg.SyncTime, longestWait)
	case cfg.Timeout > longestWait:
		return fmt.Sprintf("Program.Timeout is %v, but must be at most %v: a run simulates each tick while a call waits. "+
			"Leave it at 0 for six election timeouts", cfg.Timeout, longestWait)
	}
	return cfg.shortTimeout(shortestUnit)
}

// shortTimeout says so if no write can be replicated within the Timeout, given the election timeout.
func (cfg Config) shortTimeout(unit time.Duration) string {
	roundTrip := time.Duration(2 * shortestDelay * float64(unit))
	if cfg.Timeout == 0 || cfg.Timeout >= roundTrip || cfg.Members == 1 {
		return ""
	}
	return fmt.Sprintf("Program.Timeout is %v, but must be at least %v: no round trip between two members is faster. "+
		"Leave it at 0 for six election timeouts", cfg.Timeout, roundTrip)
}

func (c *clock) start(seed uint64, timeout time.Duration) {
	c.seed = seed
	c.timeout = timeout
	c.began = time.Now()
	c.unit.Store(int64(time.Second))
}

func (c *clock) now() time.Duration { return time.Since(c.began) }

func (c *clock) units(n float64) time.Duration { return time.Duration(n * float64(c.unit.Load())) }

// patience is how long the run waits for something that must happen. gRPC may pause for two minutes before it reconnects.
// A correct program may lose a call, so there must be time for several.
func (c *clock) patience() time.Duration { return max(3*time.Minute, c.units(100), 8*c.timeout) }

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
	return notify.Sleep(ctx, slot*period+offset-c.now()) == nil
}
