package durable

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// The names of figures.
const (
	longestSync      = "longest plain sync"
	longestOversleep = "longest oversleep"
	takenByOthers    = "processors taken by others"
)

// slowest measures 15,000 writes a second. Meanwhile, two snapshots of 10 MB are due on each member.
func slowest(c *cluster) {
	cfg := service
	cfg.StateBytes = c.scale.Of(10e6)
	cfg.SnapshotAfter = c.scale.Of(50_000)
	c.start(setup{Config: cfg})
	c.load(c.leader, Load{Clients: 512, Count: c.scale.Of(35_000)})
	before := c.snapshots()
	var o Outcome
	s := c.stallsDuring(func() { o = c.load(c.leader, Load{Rate: 15_000, For: c.scaled(7 * time.Second)}) })
	c.reportTime(load.P50, o.P50)
	c.figures = append(c.figures,
		measure.Figure{Name: load.P99, Unit: "ms", Value: milliseconds(o.P99), EachRound: true},
		measure.Figure{Name: load.P999, Unit: "ms", Value: milliseconds(o.P999), EachRound: true},
		control(longestSync, "ms", milliseconds(s.sync), 10),
		control(longestOversleep, "ms", milliseconds(s.oversleep), 10),
		control(takenByOthers, "", s.taken, 0.2),
		control("snapshots, all members", "", float64(c.snapshots()-before), 0),
	)
}

func control(name, unit string, value, harmless float64) measure.Figure {
	return measure.Figure{Name: name, Unit: unit, Value: value, EachRound: true, Control: true, Harmless: harmless}
}

func (c *cluster) snapshots() uint64 {
	return c.status(1).Snapshots + c.status(2).Snapshots + c.status(3).Snapshots
}

// stalls describe the server, as a process without members sees it. If all are low, slow calls come from the library.
// The reverse is less certain, because the members load the same disk and processors.
type stalls struct {
	sync, oversleep time.Duration // the longest ones
	// taken is the average number of processors that were busy with other work. A steady shortage delays no sleeper.
	taken float64
}

// probePause is short beside the stalls that matter, and long enough to add little load.
const probePause = 10 * ms

func (c *cluster) stallsDuring(work func()) (s stalls) {
	file, err := os.Create(filepath.Join(c.dir, "probe"))
	if err != nil {
		c.fail(err)
		return s
	}
	defer file.Close()
	c.timeSync(file) // only the first one allocates a block
	begun, before := time.Now(), c.timeOfOthers()
	var ended atomic.Bool
	together(func() {
		defer ended.Store(true)
		work()
	}, func() {
		for !ended.Load() {
			s.sync = max(s.sync, c.timeSync(file))
			time.Sleep(probePause)
		}
	}, func() {
		for last := time.Now(); !ended.Load(); {
			time.Sleep(probePause)
			now := time.Now()
			s.oversleep = max(s.oversleep, now.Sub(last)-probePause)
			last = now
		}
	})
	s.taken = max(0, c.timeOfOthers()-before).Seconds() / time.Since(begun).Seconds()
	return s
}

// timeOfOthers returns the processor time of the server without that of the members.
func (c *cluster) timeOfOthers() time.Duration {
	own := c.used(1, 2, 3).ProcessorTime
	return measure.BusyTime() - own
}

// timeSync overwrites the beginning of the file, and syncs it.
func (c *cluster) timeSync(file *os.File) time.Duration {
	begun := time.Now()
	_, err := file.WriteAt(make([]byte, valueSize), 0)
	c.check(err)
	c.check(syncData(file))
	return time.Since(begun)
}
