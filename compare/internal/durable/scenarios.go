package durable

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/proxy"
	"github.com/raft/raft/internal/sys/notify"
)

// The names of figures.
const (
	bandwidth      = "bandwidth"
	processorTime  = "processor time of a write, all members"
	allocations    = "allocations of a write, all members"
	writtenPerByte = "written to disk per byte"
	loggedPerByte  = "written per byte, without the snapshots"
	atRate         = "at 5,000 a second, "
	longestGap     = "longest gap"
	caughtUp       = "until it has caught up"
	leaderGrowth   = "growth of the leader"
	leaderPeak     = "peak memory of the leader"
	mostlyReads    = "throughput with 90 % reads"
	onLeader       = ", all on the leader"
	withBarrier    = ", hashicorp/raft by Barrier"
	withTokens     = ", by ReadAfter (weaker)"
	firstWrite     = "until a new leader has answered a write"
	leaderWrite    = "write on the leader"
	leaderRead     = "read on the leader"
	followerWrite  = "write on a follower"
	followerRead   = "read on a follower"
	duringWrites   = ", during writes on a follower"
)

// apart measures clients that each make one write after the other. They are spread over the
// processes as the leaders are.
func apart(cfg Config, clients int) func(*cluster) {
	return func(c *cluster) {
		c.start(setup{Config: cfg})
		each(func(id uint64) {
			c.load(id, Load{Clients: 512, For: c.scaled(time.Second), OwnGroups: true, Attempt: 5 * time.Second})
		})
		c.writeApart(clients)
	}
}

func (c *cluster) writeApart(clients int) {
	c.eachTurn(func() {
		var o [members + 1]Outcome
		before := c.used(1, 2, 3)
		each(func(id uint64) {
			o[id] = c.load(id, Load{Clients: clients, For: c.scaled(1500 * ms), OwnGroups: true})
		})
		after, writes := c.used(1, 2, 3), float64(o[1].Done+o[2].Done+o[3].Done)
		c.reportRate(measure.Throughput, "/s", o[1].PerSecond+o[2].PerSecond+o[3].PerSecond)
		c.reportLatency("", o[c.leader])
		c.report(processorTime, "µs", float64(after.ProcessorTime-before.ProcessorTime)/1e3/writes)
		c.report(allocations, "", float64(after.Allocations-before.Allocations)/writes)
		if c.setup.Commands != messages { // those are shorter than valueSize
			c.report(writtenPerByte, "", (after.Written-before.Written)/(members*writes*valueSize))
		}
	})
}

// ordered measures one goroutine that has up to 1,024 writes under way.
func ordered(c *cluster) {
	c.start(setup{})
	c.warmUp()
	c.eachTurn(func() {
		c.reportRate(measure.Throughput, "/s", c.load(c.leader, Load{Ordered: 1024, For: c.scaled(time.Second)}).PerSecond)
	})
}

// large measures commands of a size in bytes.
func large(size, clients int) func(*cluster) {
	return func(c *cluster) {
		c.start(setup{})
		c.load(c.leader, Load{Clients: clients, Size: size, For: c.scaled(500 * ms)})
		c.eachTurn(func() {
			before := c.used(c.leader)
			o := c.load(c.leader, Load{Clients: clients, Size: size, For: c.scaled(2 * time.Second)})
			after := c.used(c.leader)
			c.reportRate(bandwidth, "MB/s", o.PerSecond*float64(size)/1e6)
			c.reportLatency("", o)
			c.report(leaderPeak, "MB", after.Peak/1e6)
			c.report(writtenPerByte, "", (after.Written-before.Written)/float64(o.Done)/float64(size))
		})
	}
}

// withState measures commands of a size, while a snapshot of 64 MiB is due after as many bytes of commands. It measures
// two such intervals, once the logs have been compacted.
func withState(size, clients int) func(*cluster) {
	return func(c *cluster) {
		state := c.scale.Of(64 << 20)
		interval := max(1, state/size)
		c.start(setup{Config: Config{StateBytes: state, SnapshotAfter: interval, CommandBytes: size}})
		c.load(c.leader, Load{Clients: clients, Size: size, Count: 3 * interval})
		before, used := c.status(c.leader), c.used(c.leader)
		o := c.load(c.leader, Load{Clients: clients, Size: size, Count: 2 * interval})
		saved := float64(c.status(c.leader).Saved - before.Saved)
		written := c.used(c.leader).Written - used.Written
		bytes := float64(o.Done) * float64(size)
		c.reportRate(bandwidth, "MB/s", o.PerSecond*float64(size)/1e6)
		c.reportLatency("", o)
		c.report(leaderPeak, "MB", c.used(c.leader).Peak/1e6)
		c.report(writtenPerByte, "", written/bytes)
		c.report(loggedPerByte, "", (written-saved)/bytes)
		c.figures = append(c.figures, control("snapshots of the leader", saved/float64(state)))
	}
}

// onDisk measures machines that sync a file in each commit, and then take commitTime more.
func onDisk(commitTime time.Duration) func(*cluster) {
	return func(c *cluster) {
		c.start(setup{Config: Config{CommitTime: commitTime}})
		c.warmUp()
		c.eachTurn(func() {
			before := c.status(c.leader).Commits
			o := c.load(c.leader, Load{Clients: 64, For: c.scaled(time.Second)})
			c.reportRate(measure.Throughput, "/s", o.PerSecond)
			c.reportRate("commands in a commit", "", float64(o.Done)/float64(c.status(c.leader).Commits-before))
			c.reportLatency(atRate, c.load(c.leader, Load{Rate: 5000, For: c.scaled(1500 * ms)}))
		})
	}
}

// latency measures the median request of one client, in round trips through a proxy.
func latency(roundTrip time.Duration) func(*cluster) {
	return func(c *cluster) {
		c.start(setup{roundTrip: roundTrip})
		c.warmUp()
		unit, err := proxy.RealRoundTrip(roundTrip, 3)
		c.check(err)
		report := func(name string, d time.Duration) { c.report(name, "round trips", float64(d)/float64(unit)) }
		writer := Load{Clients: 1, Pause: ms, For: c.scaled(250*ms + 10*roundTrip)}
		reader := writer
		reader.Reads = 1
		report(leaderWrite, c.load(c.leader, writer).P50)
		report(leaderRead, c.load(c.leader, reader).P50)
		if !c.followersServe() {
			return
		}
		report(followerWrite, c.load(c.follower, writer).P50)
		report(followerRead, c.load(c.follower, reader).P50)

		// A read must see each write that a follower has answered, so such writes may delay it.
		var reads [members + 1]time.Duration
		together(func() { c.load(c.follower, Load{Rate: 300, For: reader.For + 4*roundTrip}) }, func() {
			_ = notify.Sleep(c.ctx, 2*roundTrip)
			each(func(id uint64) { reads[id] = c.load(id, reader).P50 })
		})
		report(leaderRead+duringWrites, reads[c.leader])
		report(followerRead+duringWrites, max(reads[c.follower], reads[c.second]))
	}
}

// balanced measures 48 clients that a load balancer spreads over three zones. If only the leader
// takes requests, it has all clients, and their way to it costs nothing.
func balanced(c *cluster) {
	const clients = 48
	c.start(setup{Config: service, roundTrip: near})
	c.warmUp()
	atLeader := func(l Load) float64 {
		l.Clients, l.For = clients, c.scaled(1500*ms)
		return c.load(c.leader, l).PerSecond
	}
	spread := func(l Load) float64 {
		if !c.followersServe() {
			return atLeader(l)
		}
		l.Clients, l.For = clients/members, c.scaled(1500*ms)
		var rates [members + 1]float64
		each(func(id uint64) { rates[id] = c.load(id, l).PerSecond })
		return rates[1] + rates[2] + rates[3]
	}
	reportReads := func(name string, rateOf func(Load) float64) {
		rate := rateOf(Load{Reads: 0.9})
		c.reportRate(name, "/s", rate)
		if c.library == Hashicorp { // the reads of the others are strict anyway
			rate = rateOf(Load{Reads: 0.9, Barrier: true})
		}
		c.reportRate(name+withBarrier, "/s", rate)
	}
	c.eachTurn(func() {
		c.reportRate(measure.Throughput, "/s", spread(Load{}))
		reportReads(mostlyReads, spread)
		reportReads(mostlyReads+onLeader, atLeader)
		if c.library == Ours { // the others have no such read
			c.reportRate(mostlyReads+withTokens, "/s", spread(Load{Reads: 0.9, Tokens: true}))
		}
	})
}

// silence freezes the leader, so the others learn of its failure only by a timeout. The write goes
// straight to the new leader, so no timeout of a client adds to the result.
func silence(c *cluster) {
	c.start(setup{})
	c.warmUp()
	_ = notify.Sleep(c.ctx, rand.N(50*ms)) // any time between two heartbeats
	c.freeze(c.leader)
	defer c.kill(c.leader)
	frozen := time.Now()
	tookOver := func(id uint64) bool {
		return c.status(id).Leader == id && c.load(id, Load{Clients: 1, Count: 1, Attempt: time.Second}).Done > 0
	}
	c.until(func() bool { return tookOver(c.follower) || tookOver(c.second) })
	c.reportTime(firstWrite, time.Since(frozen))
}

// failover kills the leader while each member has a client. Each survivor records its longest time
// without a command. The figure is the shorter of the two: the pause until the first survivor goes on.
func failover(c *cluster) {
	c.start(setup{Config: Config{Gaps: true}})
	c.warmUp()
	l := Load{Clients: 1, Pause: ms, For: 250 * ms, Attempt: 5 * time.Second}
	if c.library != Ours {
		l.Attempt = 100 * ms // the client must notice a lost request itself
	}
	var ended atomic.Bool
	var failed atomic.Uint64
	client := func(id uint64) {
		for l := l; c.ctx.Err() == nil && !ended.Load(); {
			if id != c.leader {
				failed.Add(c.load(id, l).Failed)
				continue
			}
			l.Member = id
			if _, err := child.Call[Outcome](c.ctx, c.processes[id], "Member.Load", l); err != nil {
				return // the leader is killed
			}
		}
	}
	together(func() { each(client) }, func() {
		defer ended.Store(true)
		c.killBusyLeader()
	})
	c.reportTime(longestGap, min(c.status(c.follower).LongestGap, c.status(c.second).LongestGap))
	c.report("writes with an unknown outcome", "", float64(failed.Load()))
}

// killBusyLeader resets the gaps of the followers, kills the leader, and waits until commands are applied again.
func (c *cluster) killBusyLeader() {
	const (
		clientsStart      = 300 * ms
		lastCommitsArrive = 150 * ms
		newCommands       = 20
	)
	_ = notify.Sleep(c.ctx, clientsStart)
	call[bool](c, c.follower, "Member.ResetGap", c.follower)
	call[bool](c, c.second, "Member.ResetGap", c.second)
	_ = notify.Sleep(c.ctx, rand.N(50*ms)) // any time between two heartbeats
	c.kill(c.leader)
	_ = notify.Sleep(c.ctx, lastCommitsArrive)
	c.await(c.follower, c.status(c.follower).Applied+newCommands)
}

// catchUp restarts a follower that has missed 100,000 writes, while 2,000 more come each second. The
// links have round trips of 40 ms, and carry 125 MB/s.
func catchUp(c *cluster) {
	c.start(setup{Config: Config{SnapshotAfter: 1e6}, roundTrip: 40 * ms})
	link := func(roundTrip time.Duration, rate int64) {
		for _, p := range c.proxies {
			p.Set(roundTrip, rate)
		}
	}
	link(0, 0) // for a quick preparation
	c.load(c.leader, Load{Clients: 8, Count: 100})
	c.kill(c.follower)
	back := time.Now().Add(c.scaled(2 * time.Second))
	c.load(c.leader, Load{Clients: 512, Count: c.scale.Of(100_000)})
	link(40*ms, 125e6)
	_ = notify.Sleep(c.ctx, time.Until(back))
	knowsPeak := call[bool](c, c.leader, "Self.ResetPeak", true)
	resident := c.used(c.leader).Resident
	var ended atomic.Bool
	var worst time.Duration
	together(func() {
		defer ended.Store(true)
		c.restart(c.follower)
		begun := time.Now()
		const allowedLag = 500 // commands
		c.until(func() bool { return c.status(c.follower).Applied+allowedLag >= c.status(c.leader).Applied })
		c.reportTime(caughtUp, time.Since(begun))
	}, func() {
		for done := false; !done; done = ended.Load() {
			worst = max(worst, c.load(c.leader, Load{Rate: 2000, For: c.scaled(time.Second)}).P99)
		}
	})
	c.reportTime("p99 of writes in the worst second", worst)
	if knowsPeak {
		c.report(leaderGrowth, "MB", max(0, c.used(c.leader).Peak-resident)/1e6)
	}
}
