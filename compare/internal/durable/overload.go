package durable

import (
	"fmt"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

const (
	// capacity is the number of commands that a machine applies in a second, and deadline the time that a client waits.
	capacity, deadline = 1000, 2 * time.Second

	// The other libraries bound their queues by size. These settings make that about half a second of this work.
	hashicorpShortBatch = 4
	hashicorpEnqueue    = deadline / 4
	dragonLogLimit      = 128 << 10
)

// OverloadSettings describes the settings of the libraries for Overload.
func OverloadSettings() string {
	return fmt.Sprintf("Overload: package replica with its defaults; hashicorp/raft with MaxAppendEntries %d, and a timeout of %v in Apply; dragonboat with MaxInMemLogSize %d",
		hashicorpShortBatch, hashicorpEnqueue, dragonLogLimit)
}

// Overload returns cases that offer multiples of what the machines can apply.
func Overload(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		var scenarios []scenario
		for _, times := range []float64{1, 2, 10} {
			rate := int(times * capacity)
			s := describe(fmt.Sprintf("overload-%gx", times), fmt.Sprintf("answers within 2 s at %g times the capacity of Apply", times), measure.Throughput, all, offered(rate))
			s.Concurrency, s.Offered = rate, true
			scenarios = append(scenarios, s)
		}
		return cases(dir, scale, "Overload: answers within 2 s, if Apply manages 1,000 commands a second", scenarios...)
	}
}

// offered makes calls on the leader at a steady rate. The first ones do not count, because the queues are still filling.
// Nor do the last ones, which no later calls displace.
func offered(rate int) func(*cluster) {
	return func(c *cluster) {
		c.start(setup{Config: Config{ApplyTime: time.Second / capacity}})
		c.warmUp()
		span, tail := c.scaled(3*time.Second), c.scaled(deadline)
		o := c.load(c.leader, Load{Rate: rate, For: 2*span + tail, Skip: span, Tail: tail, Attempt: deadline})
		c.reportRate(measure.Throughput, "/s", float64(o.Done)/span.Seconds())
		c.report("peak memory of the leader", "MB", c.used(c.leader).Peak/1e6)
	}
}
