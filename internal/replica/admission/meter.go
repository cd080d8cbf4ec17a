package admission

import (
	"sync/atomic"
	"time"
)

// Batch says where a machine has spent its time on the entries that it applied together.
type Batch struct {
	Commands int
	// Reads is the wait for read functions, before the first Apply.
	Reads, Apply, Commit time.Duration
}

// Cost is what a Meter estimates.
type Cost struct {
	// Mean is the work that one more command adds to a batch. Low is the least that it plausibly is.
	Mean, Low time.Duration
	// Recent charges the last few commands with all their time in Apply and Commit, and Last those of the last batch.
	Recent, Last time.Duration
	// RecentWork is like Recent, but leaves out the Pause. A few cheap commands do not outweigh a large batch of dear ones.
	RecentWork time.Duration
	// Pause is the time of a batch that fewer commands would not shorten. LowPause is the least that it plausibly is.
	Pause, LowPause time.Duration
	// SteadyPause is the part of Pause that each of the last batches has taken.
	SteadyPause time.Duration
	// Batch is about the most commands of a recent batch.
	Batch int
	// Measured counts the commands so far, up to manyCommands.
	Measured int
}

// likely is for decisions that do harm with an error in either direction.
func (c Cost) likely() time.Duration { return (c.Low + c.Mean) / 2 }

const (
	// Cost.Recent covers about the last fewCommands.
	fewCommands = 16
	// unknownCost is Cost.Recent before the first command.
	unknownCost = 20 * time.Millisecond
)

// Meter estimates the Cost from the batches. One goroutine calls Note, and any may call Cost. The zero value is ready.
type Meter struct {
	work    sample
	commits commits
	// reads is the usual wait for read functions.
	reads time.Duration

	mean, low, last, recentWork, pause, lowPause, steadyPause, batch, measured atomic.Int64
	recent                                                                     atomic.Int64 // less unknownCost
}

// Note takes a batch that has ended.
func (m *Meter) Note(b Batch) {
	m.commits.note(b)
	m.reads += (b.Reads - m.reads) / 4
	m.pause.Store(int64(m.reads + m.commits.fixed()))
	m.lowPause.Store(int64(m.reads + m.commits.low()))
	m.steadyPause.Store(int64(m.reads + m.commits.steady()))
	if b.Commands == 0 {
		return
	}
	work := b.Apply + m.commits.workIn(b)
	m.work.add(work, b.Commands)
	m.mean.Store(int64(m.work.mean()))
	m.low.Store(int64(m.work.low()))

	commands := int64(b.Commands)
	last := int64(b.Apply+b.Commit) / commands
	m.last.Store(last)
	m.recent.Add((last - int64(unknownCost) - m.recent.Load()) * min(commands, fewCommands) / fewCommands)
	change, span := int64(work)/commands-m.recentWork.Load(), int64(fewCommands)
	if change < 0 {
		span = max(span, m.batch.Load())
	}
	m.recentWork.Add(change * min(commands, span) / span)
	m.batch.Store(max(commands, m.batch.Load()*7/8))
	m.measured.Store(min(manyCommands, m.measured.Load()+commands))
}

// Cost returns the present estimates.
func (m *Meter) Cost() Cost {
	return Cost{
		Mean: time.Duration(m.mean.Load()), Low: time.Duration(m.low.Load()),
		Recent: unknownCost + time.Duration(m.recent.Load()), Last: time.Duration(m.last.Load()), RecentWork: time.Duration(m.recentWork.Load()),
		Pause: time.Duration(m.pause.Load()), LowPause: time.Duration(m.lowPause.Load()), SteadyPause: time.Duration(m.steadyPause.Load()),
		Batch: int(m.batch.Load()), Measured: int(m.measured.Load()),
	}
}
