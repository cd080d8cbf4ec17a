package raftnode

import (
	"runtime"
	"time"
)

const (
	// maxYield is the longest time that a yield usually takes. A yield lets other goroutines run;
	// with hundreds of requests, it takes about 2 ms. If it takes more than maxYield, another
	// goroutine is busy computing, and courtesy does not yield for a while.
	maxYield = 8 * time.Millisecond
	// After a yield longer than maxYield, courtesy does not yield again for yieldPause times the
	// duration of that yield.
	yieldPause = 20
)

// courtesy lets other goroutines run before raft handles its input, so that more of their
// proposals share a Ready: see raft.Config.Yield. If other goroutines compute for a long time,
// yielding costs at most a twentieth of the time.
type courtesy struct {
	yield func()
	// noYieldUntil is the time before which courtesy does not yield again.
	noYieldUntil time.Time
}

func newCourtesy() *courtesy { return &courtesy{yield: runtime.Gosched} }

// letOthersRun yields, except in the pause after a long yield. Only one goroutine may call it.
func (c *courtesy) letOthersRun() {
	start := time.Now()
	if start.Before(c.noYieldUntil) {
		return
	}
	c.yield()
	if took := time.Since(start); took > maxYield {
		c.noYieldUntil = start.Add(yieldPause * took)
	}
}
