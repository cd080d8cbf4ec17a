package durable

import (
	"fmt"
	"time"

	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/internal/sys/notify"
)

// The names of figures.
const (
	idleTime   = "processor time a second, all hosts"
	idleMemory = "memory of a member"
	allLed     = "until all groups have a leader again"
	allServed  = "until all groups serve again"
)

// GroupSettings describes the settings of the libraries for several groups.
func GroupSettings() string {
	return fmt.Sprintf("Groups: package replica with Quiesce; dragonboat with Pebble and one shard of each kind; "+
		"from %d groups on with its soft settings and a tick of %d ms, and below that with a goroutine for each group to apply commands",
		manyGroups, dragonLongTick)
}

// Groups returns the cases in which three hosts have a member of each of several groups. The hosts
// keep their files below dir.
func Groups(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		busy, idle := max(members, scale.Of(4096)), max(members, scale.Of(10_000))
		return cases(dir, scale, "Groups: 3 hosts on loopback, writes of 256 B, synced",
			describe("apart-64x512", "writes to 64 groups, 512 clients", measure.Throughput, withGroups, apart(Config{Groups: 64}, 512)),
			describe("apart-4096x512", "writes to 4,096 groups, 512 clients", measure.Throughput, alone, apart(Config{Groups: busy}, 512)).
				and(processorTime, "processor time of a write, all hosts"),
			describe("rest-10000", "memory of a member in 10,000 idle groups", idleMemory, alone, resting(idle)).
				and(idleTime, "processor time a second, all hosts").
				and(allLed, "a host is killed: until all groups have a leader").
				and(allServed, "it restarts: until it serves all groups"),
		)
	}
}

// resting writes to each group once, and measures the cost of the idle groups. Then it kills a host,
// and restarts it. The host serves a group when it has answered a linearizable read.
func resting(groups int) func(*cluster) {
	const victim = 3
	return func(c *cluster) {
		begun := time.Now()
		c.start(setup{Config: Config{Groups: groups}})
		c.reportTime("until all groups have a leader at first", time.Since(begun))
		c.load(1, Load{Clients: 512, Count: groups})
		_ = notify.Sleep(c.ctx, c.scaled(15*time.Second))

		c.reportIdleCost(groups)

		c.report("groups that the killed host has led", "", float64(c.status(victim).Led))
		c.kill(victim)
		begun = time.Now()
		together(func() { c.awaitLeaders(1, victim) }, func() { c.awaitLeaders(2, victim) })
		c.reportTime(allLed, time.Since(begun))

		begun = time.Now()
		c.restart(victim)
		c.load(victim, Load{Clients: 512, Count: groups, Reads: 1})
		c.reportTime(allServed, time.Since(begun))
	}
}

// reportIdleCost measures the processor time of all hosts, and the memory of one member.
func (c *cluster) reportIdleCost(groups int) {
	before, begun := c.used(1, 2, 3), time.Now()
	_ = notify.Sleep(c.ctx, c.scaled(5*time.Second))
	spent := c.used(1, 2, 3).ProcessorTime - before.ProcessorTime
	c.report(idleTime, "ms", float64(spent)/float64(ms)/time.Since(begun).Seconds())
	var memory float64
	for id := uint64(1); id <= members; id++ {
		memory += call[float64](c, id, "Member.Memory", id)
	}
	c.report(idleMemory, "B", memory/float64(members*groups))
}
