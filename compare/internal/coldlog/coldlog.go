// Package coldlog measures writes while a follower catches up from a log that is slow to read, with
// this library and go.etcd.io/raft/v3. It runs in real time. The members are in one process, and
// their disks only sleep, so the processors are mostly idle.
package coldlog

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

const (
	entrySize = 16 << 10
	// missedEntries is the length of the backlog, and usualWrites the number of writes before the follower returns.
	missedEntries = 32 << 20 / entrySize
	usualWrites   = 200

	tick       = 50 * time.Millisecond
	syncTime   = time.Millisecond
	writePause = 2 * time.Millisecond
)

// limits are the bytes of one append, and of all unacknowledged appends to a follower.
type limits struct{ append, window uint64 }

var (
	// ourLimits are the defaults of this library.
	ourLimits = limits{append: 1 << 20, window: 16 << 20}
	// etcd's raft reads a whole window at once. So it stalls least with smallLimits, which allow only one entry.
	smallLimits = limits{append: 1, window: 1}
)

// The names of the libraries in the tables.
const (
	ours      = "this library"
	etcdSame  = "etcd raft"
	etcdSmall = "etcd raft, one entry in flight"
)

// The names of the figures.
const (
	longestWrite = "longest write"
	elections    = "elections"
	catchUpTime  = "time to catch up"
	usualWrite   = "median write before"
)

// Settings describes the settings of the libraries.
func Settings() string {
	return fmt.Sprintf("Cold log: both with pre-vote, check-quorum, ticks of %v, syncs of %v, appends of %d MiB and "+
		"%d MiB in flight unless noted; this library with BackgroundFetch", tick, syncTime, ourLimits.append>>20, ourLimits.window>>20)
}

// Cases returns one case for each speed of the disk.
func Cases(scale measure.Scale) (cases []measure.Case) {
	for _, s := range []speed{{megabytes: 125, latency: time.Millisecond}, {megabytes: 25, latency: 5 * time.Millisecond}} {
		name := fmt.Sprintf("coldlog-%d", s.megabytes)
		side := func(library string, start starter) measure.Side {
			return measure.Side{Library: library, Run: func() (measure.Sample, error) { return run(start, s, scale) }}
		}
		cases = append(cases, measure.Case{
			Group: "Cold log: writes of one client while one of three members catches up",
			Name:  fmt.Sprintf("%s: %d MB/s, and %v for each read", name, s.megabytes, s.latency),
			Sides: []measure.Side{side(ours, startOurs), side(etcdSame, ourLimits.startEtcd), side(etcdSmall, smallLimits.startEtcd)},
			Headlines: []measure.Headline{
				{Figure: longestWrite, Text: fmt.Sprintf("the core: longest write while a follower catches up from a disk of %d MB/s (`%s`)", s.megabytes, name)},
				{Figure: catchUpTime, Text: "… time to catch up", Against: []string{etcdSmall}},
				{Figure: longestWrite, Text: "… longest write, if etcd's raft has our 16 MiB in flight", Against: []string{etcdSame}},
				{Figure: catchUpTime, Text: "… time to catch up, likewise", Against: []string{etcdSame}},
				{Figure: elections, Text: "… elections, likewise", Against: []string{etcdSame}},
				{Figure: usualWrite, Text: "… control: median write before the follower returns"},
			},
		})
	}
	return cases
}

func run(start starter, s speed, scale measure.Scale) (measure.Sample, error) {
	ctx, cancel := context.WithTimeout(context.Background(), load.Patience)
	defer cancel()
	c := newCluster(s, measure.Payloads(scale.Of(missedEntries), entrySize))
	var figures []measure.Figure
	err := c.start(ctx, start)
	if err == nil {
		figures, err = measureCatchUp(c, scale.Of(usualWrites))
	}
	if err := errors.Join(err, c.stop()); err != nil {
		return measure.Sample{}, err
	}
	if read := c.coldReads.Load(); read < int64(len(c.backlog)) {
		return measure.Sample{}, fmt.Errorf("only %d of the %d missed entries came from a slow disk", read, len(c.backlog))
	}
	return measure.Sample{Work: c.caughtUpWork, Figures: figures}, nil
}

func measureCatchUp(c *cluster, writesBefore int) ([]measure.Figure, error) {
	runtime.GC() // free the garbage of earlier runs
	before, err := c.writeUntil(func(writes int) bool { return writes == writesBefore })
	if err != nil {
		return nil, err
	}
	term := c.term()
	began := time.Now()
	c.connected.Store(true)
	during, err := c.writeUntil(func(int) bool { return c.caughtUp.Load() })
	if err != nil {
		return nil, err
	}
	return []measure.Figure{
		{Name: longestWrite, Unit: "ms", Value: milliseconds(slices.Max(during))},
		{Name: catchUpTime, Unit: "ms", Value: milliseconds(time.Since(began))},
		{Name: elections, Value: float64(c.term() - term), EachRound: true},
		{Name: usualWrite, Unit: "ms", Value: milliseconds(load.Percentile(slices.Sorted(slices.Values(before)), 50)), Control: true},
	}, nil
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
