package nodes

import (
	"encoding/binary"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

const (
	longRoundTrip = 100 * time.Millisecond
	longTick      = 100 * time.Millisecond
)

// longLinks carry 100 Mbit/s.
var longLinks = network{roundTrip: longRoundTrip, perByte: 80 * time.Nanosecond, capacity: 1 << 15}

// The names of figures.
const (
	meanWrite  = "mean"
	lateWrites = "writes that take over 1.1 round trips"
	messages   = "messages per write"
	splitVotes = "split votes"
)

// Distance returns the cases whose members are in different regions.
func Distance(scale measure.Scale) []measure.Case {
	const group = "Distance: three Nodes with round trips of 100 ms"
	same, wide, batched := []string{etcdSame}, []string{etcdWide}, []string{etcdBatched}
	return []measure.Case{{
		Group: group, Name: "far-steady: 20,000 writes a second at 100 Mbit/s",
		Sides: sides(steady, scale, ours, etcdSame, etcdWide, etcdBatched),
		Headlines: []measure.Headline{
			{Figure: meanWrite, Text: "round trips of 100 ms: mean of 20,000 writes a second (`far-steady`)", Against: same},
			{Figure: load.P99, Text: "… p99", Against: same},
			{Figure: messages, Text: "… " + messages, Against: same},
			{Figure: meanWrite, Text: "… mean, if etcd's window is larger", Against: wide},
			{Figure: load.P99, Text: "… p99, likewise", Against: wide},
			{Figure: messages, Text: "… " + messages + ", likewise", Against: wide},
			{Figure: meanWrite, Text: "… mean, if etcd's caller batches instead", Against: batched},
			{Figure: load.P99, Text: "… p99, likewise", Against: batched},
		},
	}, {
		Group: group, Name: "far-bursts: 150 to 250 writes on an idle link",
		Sides: sides(bursts, scale, ours, etcdSame),
		Headlines: []measure.Headline{
			{Figure: longestWrite, Text: "round trips of 100 ms: longest write in bursts of 150 to 250 (`far-bursts`)"},
			{Figure: meanWrite, Text: "… mean"},
			{Figure: lateWrites, Text: "… " + lateWrites},
		},
	}, {
		Group: group, Name: "far-failover: until a new leader commits",
		Sides: sides(failovers, scale, ours, etcdSame),
		Headlines: []measure.Headline{
			{Figure: load.P99, Text: "round trips of 100 ms: p99 of failovers (`far-failover`)"},
			{Figure: load.P50, Text: "… median failover"},
			{Figure: splitVotes, Text: "… " + splitVotes},
		},
	}}
}

func steady(start starter, scale measure.Scale) (measure.Sample, error) {
	const rate = 20_000
	var schedule []time.Duration
	for i := range scale.Of(3 * rate) {
		schedule = append(schedule, time.Duration(i)*time.Second/rate)
	}
	return writeAt(start, schedule)
}

// bursts leaves enough time between two writes for a Ready, and between two bursts for all acknowledgements.
func bursts(start starter, scale measure.Scale) (measure.Sample, error) {
	const (
		betweenWrites = 100 * time.Microsecond
		betweenBursts = 310 * time.Millisecond // so the bursts meet different phases of the tick
	)
	var schedule []time.Duration
	for burst := range scale.Of(11) {
		for i := range 150 + burst%11*10 {
			schedule = append(schedule, time.Duration(burst)*betweenBursts+time.Duration(i)*betweenWrites)
		}
	}
	return writeAt(start, schedule)
}

// writeAt proposes a command at each time of the schedule. A write lasts from that time until the leader has applied it.
func writeAt(start starter, schedule []time.Duration) (measure.Sample, error) {
	commands := measure.Payloads(len(schedule), commandSize)
	times := make([]time.Duration, len(schedule))
	var began time.Time
	var work measure.Work
	var done atomic.Int64
	c := &cluster{network: longLinks, tick: longTick}
	c.onApply = func(id, _ uint64, command []byte) {
		if id == c.leader.Load() && len(command) > 0 {
			i := binary.BigEndian.Uint64(command)
			times[i] = time.Since(began) - schedule[i]
			work.Add(command)
			done.Add(1)
		}
	}
	err := c.run(start, func() error {
		timer := load.NewTimer() // time.Sleep would batch the writes of each millisecond
		defer timer.Close()
		runtime.GC() // free the garbage of earlier runs
		c.sent.Store(0)
		began = time.Now()
		for i, due := range schedule {
			timer.SleepUntil(began.Add(due))
			if err := c.members[c.leader.Load()-1].propose(c.ctx, commands[i]); err != nil {
				return err
			}
		}
		return c.until(func() bool { return done.Load() == int64(len(commands)) })
	})
	return measure.Sample{Work: work, Figures: writeFigures(times, c.sent.Load())}, err
}

func writeFigures(times []time.Duration, sent int64) []measure.Figure {
	slices.Sort(times)
	var sum time.Duration
	for _, t := range times {
		sum += t
	}
	timely, _ := slices.BinarySearch(times, longRoundTrip*11/10)
	return []measure.Figure{
		timeFigure(meanWrite, sum/time.Duration(len(times))),
		timeFigure(load.P99, load.Percentile(times, 99)),
		timeFigure(longestWrite, slices.Max(times)),
		shareFigure(lateWrites, len(times)-timely, len(times)),
		{Name: messages, Value: float64(sent) / float64(len(times))},
	}
}

// failovers gives each failover a cluster of its own. They overlap, but leave the processors mostly idle.
func failovers(start starter, scale measure.Scale) (measure.Sample, error) {
	const betweenStarts = 4 * time.Millisecond
	times := make([]time.Duration, scale.Of(1000))
	var splits atomic.Int64
	var clusters errgroup.Group
	for i := range times {
		time.Sleep(betweenStarts)
		clusters.Go(func() error {
			took, terms, err := failover(start)
			times[i] = took
			if terms > 1 {
				splits.Add(1)
			}
			return err
		})
	}
	err := clusters.Wait()
	slices.Sort(times)
	return measure.Sample{Work: measure.Work{Done: uint64(len(times))}, Figures: []measure.Figure{
		timeFigure(load.P50, load.Percentile(times, 50)),
		timeFigure(load.P99, load.Percentile(times, 99)),
		shareFigure(splitVotes, int(splits.Load()), len(times)),
	}}, err
}

// failover cuts an idle leader off, and returns the time and the terms that pass until another one has committed an entry.
func failover(start starter) (took time.Duration, terms uint64, err error) {
	c := &cluster{network: network{roundTrip: longRoundTrip, capacity: 16}, tick: longTick}
	err = c.run(start, func() error {
		time.Sleep(c.tick) // so the leader's last message is a heartbeat
		term, last := c.term(), c.appliedByLeader()
		began := time.Now()
		c.cut.Store(c.leader.Load())
		err := c.until(func() bool { return c.appliedByLeader() > last })
		took = time.Since(began)
		terms = c.term() - term
		return err
	})
	return took, terms, err
}
