package raftnode

import (
	"runtime"
	"time"
)

const (
	// maxYield is the longest normal duration of a yield (runtime.Gosched). With hundreds of
	// requests, a yield takes about 2 ms. A yield longer than maxYield means that another goroutine
	// is busy computing.
	maxYield = 8 * time.Millisecond
	// After a yield longer than maxYield, the member stops yielding for a while. This pause is
	// yieldPause times as long as the slow yield, and is counted from the start of that yield.
	yieldPause = 20
)

// A courtesy yields the processor before raft handles its input. Other goroutines can then add
// their proposals to the same Ready: see raft.Config.Yield. After a slow yield, the courtesy does
// not yield for a while (see yieldPause), so that slow yields use at most a twentieth of the time.
type courtesy struct {
	yield        func()
	noYieldUntil time.Time
}

func newCourtesy() *courtesy { return &courtesy{yield: runtime.Gosched} }

// letOthersRun yields the processor, unless a recent yield was slow: see yieldPause. Only one
// goroutine may call it.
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
