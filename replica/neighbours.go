package replica

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// Hosts that share groups watch each other. Each host sends the others a frameAlive every
// aliveTicks ticks, which also says how busy the host is.

// The third number of a frameAlive has these bits.
const (
	aliveShares = 1 << iota // the sender shares a group with the receiver
	aliveFull               // the sender's disk is full
)

const (
	// aliveTicks is the number of ticks between two signs of life.
	aliveTicks = 5
	// A host counts as silent if nothing has arrived from it for silentAfter ticks.
	silentAfter = 2 * electionTicks
)

// neighbour is another host that shares groups with this one.
type neighbour struct {
	id uint64
	// heard is the tick at which the last frame from the neighbour arrived.
	heard  uint64
	silent bool
	load   load
	// shares: this host knows a group that has members on both hosts. needed: the other host knows
	// such a group, and so needs signs of life from this one.
	shares, needed bool
	full           bool // the disk of the neighbour is full
}

// load says how busy a host is: how many groups it leads, and the microseconds per log write.
type load struct{ leads, write uint64 }

// closing is the write time that a host reports when it closes, so that the others hand over no
// groups to it.
const closing = math.MaxUint64

// ownLoad is the load of this host. All its engines share it.
type ownLoad struct {
	leads, write atomic.Int64
	closing      atomic.Bool
}

// minMeasured is the smallest number of writes for a new average of their time.
const minMeasured = 20

// measured updates the average time of a write to the log. The host calls it at each tick, with the
// number and the total time of the writes since measured last returned true. If there were too few
// writes, measured returns false and lowers the old average a little. So a host that was slow once
// can lead again when it is idle.
func (l *ownLoad) measured(writes uint64, took time.Duration) bool {
	if writes < minMeasured {
		l.write.Store(l.write.Load() * 127 / 128)
		return false
	}
	l.write.Store(took.Microseconds() / int64(writes))
	return true
}

// If a single write takes at least this long, the disk counts as slow. Shorter delays of single
// writes are common.
const hangingWrite = time.Second

// waits is called with the time that the current write has taken so far. So a disk that hangs
// counts as slow before the write ends.
func (l *ownLoad) waits(d time.Duration) {
	if d >= hangingWrite {
		l.write.Store(max(l.write.Load(), d.Microseconds()))
	}
}

func (l *ownLoad) get() load {
	own := load{leads: uint64(l.leads.Load()), write: uint64(l.write.Load())}
	if l.closing.Load() {
		own.write = closing
	}
	return own
}

// lead changes the number of groups that this host leads by one, up or down.
func (l *ownLoad) lead(leads bool) {
	if leads {
		l.leads.Add(1)
	} else {
		l.leads.Add(-1)
	}
}

// watch returns the neighbour with this id, and adds it if it is not known yet. It returns nil for
// this host itself.
func (e *engine) watch(id uint64) *neighbour {
	n := e.neighbour[id]
	if n == nil && id != e.self {
		n = &neighbour{id: id, heard: e.now, shares: true}
		e.neighbour[id], e.neighbours = n, append(e.neighbours, n)
		e.regrouped = true
	}
	return n
}

// sayAlive sends a sign of life to all neighbours. A host without groups sends none: its log may
// have failed, which ends all groups. Then the others must notice that it is silent.
func (e *engine) sayAlive() {
	if len(e.groups) == 0 {
		return
	}
	own, full := e.load.get(), oneIf(e.full != nil)*aliveFull
	for _, n := range e.neighbours {
		buf := e.out.frames.to(route{host: n.id})
		*buf = appendNumbers(*buf, 0, frameAlive, numbers{own.leads, own.write, oneIf(n.shares)*aliveShares + full})
	}
}

// forgetNeighbours forgets hosts that share no group with this one. If such a host says that it
// shares a group, it is forgotten only after it falls silent.
func (e *engine) forgetNeighbours() {
	if e.regrouped {
		e.regrouped = false
		shared := map[uint64]bool{}
		for _, g := range e.order {
			for id := range g.members.addresses {
				shared[id] = true
			}
		}
		for _, n := range e.neighbours {
			n.shares = shared[n.id]
		}
	}
	e.neighbours = slices.DeleteFunc(e.neighbours, func(n *neighbour) bool {
		gone := !n.shares && (!n.needed || n.silent)
		if gone {
			delete(e.neighbour, n.id)
		}
		return gone
	})
}

// tickNeighbours sends signs of life, notices hosts that have fallen silent, and hands groups over
// to hosts that lead fewer.
func (e *engine) tickNeighbours() {
	due := e.now%aliveTicks == 0
	if due {
		e.sayAlive()
	}
	for _, host := range e.neighbours {
		if silent := e.now >= host.heard+silentAfter; silent && !host.silent {
			host.silent = true
			e.silenced(host.id)
		}
	}
	if due && e.many && e.now/aliveTicks%e.workerCount == e.workerIndex {
		e.balance(e.load.get())
	}
}

func (e *engine) closes(id uint64) bool {
	n := e.neighbour[id]
	return n != nil && n.load.write == closing
}

// alive records that the sender of a frame is running. A frameAlive also says how busy the sender
// is, and whether its disk is full. If the sender was silent before, this host wakes the resting
// groups that it leads and that have a member there.
func (e *engine) alive(f *frame) {
	n := e.neighbour[f.from]
	if needed := f.numbers[2]&aliveShares != 0; f.kind == frameAlive && (n != nil || needed) {
		n = e.watch(f.from)
		n.load, n.needed = load{leads: f.numbers[0], write: f.numbers[1]}, needed
		if full := f.numbers[2]&aliveFull != 0; full != n.full {
			n.full = full
			e.anyFull = slices.ContainsFunc(e.neighbours, func(n *neighbour) bool { return n.full })
		}
	}
	if n == nil {
		return
	}
	n.heard = e.now
	if !n.silent {
		return
	}
	n.silent = false
	for _, g := range e.order {
		if _, member := g.members.addresses[n.id]; member && g.resting && g.leads {
			g.wake()
		}
	}
}
