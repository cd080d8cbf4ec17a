package nodes

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

const (
	entrySize = 16 << 10
	// missedEntries is the length of the backlog, and usualWrites the number of writes before the follower returns.
	missedEntries = 32 << 20 / entrySize
	usualWrites   = 200

	// lagging is the member that has missed the backlog.
	lagging = 3

	syncTime   = time.Millisecond
	writePause = 2 * time.Millisecond
)

// speed describes the reads of a disk.
type speed struct {
	megabytes int // a second
	latency   time.Duration
}

// The names of the figures.
const (
	longestWrite = "longest write"
	elections    = "elections"
	catchUpTime  = "time to catch up"
	usualWrite   = "median write before"
)

// ColdLog returns one case for each speed of the disk.
func ColdLog(scale measure.Scale) (cases []measure.Case) {
	for _, s := range []speed{{megabytes: 125, latency: time.Millisecond}, {megabytes: 25, latency: 5 * time.Millisecond}} {
		name := fmt.Sprintf("coldlog-%d", s.megabytes)
		cases = append(cases, measure.Case{
			Group: "Cold log: writes of one client while one of three members catches up",
			Name:  fmt.Sprintf("%s: %d MB/s, and %v for each read", name, s.megabytes, s.latency),
			Sides: sides(s.run, scale, ours, etcdSame, etcdSmall),
			Headlines: []measure.Headline{
				{Figure: longestWrite, Text: fmt.Sprintf("longest write while a follower catches up from a disk of %d MB/s (`%s`)", s.megabytes, name)},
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

// catchUp is a cluster without network delay, with slow disks and one client.
type catchUp struct {
	cluster
	speed     speed
	backlog   [][]byte
	busy      [voters]chan struct{} // each holds a value during a read of that member's disk
	coldReads atomic.Int64          // in entries

	// caughtUp is set when the lagging member has applied the backlog, and caughtUpWork describes that work.
	caughtUp     atomic.Bool
	caughtUpWork measure.Work

	// The client waits for the command with the number awaited. answered wakes it.
	written  uint64
	awaited  atomic.Uint64
	answered chan struct{}
}

func (s speed) run(start starter, scale measure.Scale) (measure.Sample, error) {
	c := &catchUp{speed: s, backlog: measure.Payloads(scale.Of(missedEntries), entrySize), answered: make(chan struct{}, 1)}
	c.cluster = cluster{
		network: network{capacity: 4096}, tick: 50 * time.Millisecond, syncTime: syncTime,
		logs: [voters][][]byte{c.backlog, c.backlog, nil}, onApply: c.count, onRead: c.delayRead,
	}
	for i := range c.busy {
		c.busy[i] = make(chan struct{}, 1)
	}
	c.cut.Store(lagging)
	var figures []measure.Figure
	err := c.run(start, func() (err error) {
		figures, err = measureCatchUp(c, scale.Of(usualWrites))
		return err
	})
	if err != nil {
		return measure.Sample{}, err
	}
	if read := c.coldReads.Load(); read < int64(len(c.backlog)) {
		return measure.Sample{}, fmt.Errorf("only %d of the %d missed entries came from a slow disk", read, len(c.backlog))
	}
	return measure.Sample{Work: c.caughtUpWork, Figures: figures}, nil
}

func measureCatchUp(c *catchUp, writesBefore int) ([]measure.Figure, error) {
	runtime.GC() // free the garbage of earlier runs
	before, err := c.writeUntil(func(writes int) bool { return writes == writesBefore })
	if err != nil {
		return nil, err
	}
	term := c.term()
	began := time.Now()
	c.cut.Store(0)
	during, err := c.writeUntil(func(int) bool { return c.caughtUp.Load() })
	if err != nil {
		return nil, err
	}
	return []measure.Figure{
		timeFigure(longestWrite, slices.Max(during)),
		timeFigure(catchUpTime, time.Since(began)),
		{Name: elections, Value: float64(c.term() - term), EachRound: true},
		{Name: usualWrite, Unit: "ms", Value: milliseconds(load.Percentile(slices.Sorted(slices.Values(before)), 50)), Control: true},
	}, nil
}

// lastMissed returns the index of the backlog's last entry.
func (c *catchUp) lastMissed() uint64 { return 1 + uint64(len(c.backlog)) }

// delayRead makes the backlog slow to read once the lagging member has returned. Later entries count as cached, and
// so does all that the lagging member has just written. A sync never waits for a read.
func (c *catchUp) delayRead(id, lo uint64, n int) {
	if id == lagging || lo > c.lastMissed() || c.cut.Load() == lagging {
		return
	}
	cold := min(int64(n), int64(c.lastMissed()-lo+1))
	c.coldReads.Add(cold)
	c.busy[id-1] <- struct{}{}
	time.Sleep(c.speed.latency + time.Duration(cold*entrySize)*time.Microsecond/time.Duration(c.speed.megabytes))
	<-c.busy[id-1]
}

// count is the state machine of all members.
func (c *catchUp) count(id, index uint64, command []byte) {
	switch {
	case id == lagging && index <= c.lastMissed():
		c.caughtUpWork.Add(command)
		c.caughtUp.Store(index == c.lastMissed())
	case len(command) > 0 && c.awaited.CompareAndSwap(binary.BigEndian.Uint64(command), 0):
		c.answered <- struct{}{}
	}
}

// writeUntil writes one command after another, at least one, and returns how long each took.
func (c *catchUp) writeUntil(done func(writes int) bool) (times []time.Duration, _ error) {
	for {
		began := time.Now()
		if err := c.write(); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
		if done(len(times)) {
			return times, nil
		}
		time.Sleep(writePause)
	}
}

// write returns when a member has applied a new command. It repeats the proposal at each tick,
// because a change of leader may lose it.
func (c *catchUp) write() error {
	c.written++
	command := make([]byte, commandSize)
	binary.BigEndian.PutUint64(command, c.written)
	c.awaited.Store(c.written)
	for {
		if err := c.members[c.leader.Load()-1].propose(c.ctx, command); err != nil {
			return err
		}
		select {
		case <-c.answered:
			return nil
		case <-time.After(c.tick):
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
}
