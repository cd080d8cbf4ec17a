package durable

import (
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// slowest measures 15,000 writes a second. Meanwhile, two snapshots of 10 MB are due on each member.
func slowest(c *cluster) {
	cfg := service
	cfg.StateBytes = c.scale.Of(10e6)
	cfg.SnapshotAfter = c.scale.Of(50_000)
	c.start(setup{Config: cfg})
	c.load(c.leader, Load{Clients: 512, Count: c.scale.Of(35_000)})
	before := c.snapshots()
	o := c.load(c.leader, Load{Rate: 15_000, For: c.scaled(7 * time.Second)})
	c.reportTime(load.P50, o.P50)
	c.figures = append(c.figures,
		measure.Figure{Name: load.P99, Unit: "ms", Value: milliseconds(o.P99), EachRound: true},
		measure.Figure{Name: load.P999, Unit: "ms", Value: milliseconds(o.P999), EachRound: true},
		control("snapshots, all members", float64(c.snapshots()-before)),
	)
}

func control(name string, value float64) measure.Figure {
	return measure.Figure{Name: name, Value: value, EachRound: true, Control: true}
}

func (c *cluster) snapshots() uint64 {
	return c.status(1).Snapshots + c.status(2).Snapshots + c.status(3).Snapshots
}
