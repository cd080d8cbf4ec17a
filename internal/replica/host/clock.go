package host

import (
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// A host counts ticks from its start. Before each step, a worker compares that count with the ticks
// that it has handled. The host's timer only makes sure that a worker without input takes a step, too.
//
// If all groups rest, waking up for each tick would be most of the host's work. So the timer then
// fires only every AliveTicks ticks, when signs of life are due.

// now returns the number of ticks since the host has started.
func (h *Host) now() uint64 { return uint64(time.Since(h.started) / h.cfg.Tick) }

// tick wakes the workers when they need ticks, until the host ends.
func (h *Host) tick() {
	timer := time.NewTimer(h.cfg.Tick)
	defer timer.Stop()
	var writes uint64
	for last := uint64(0); ; {
		timer.Reset(time.Duration(h.nextTick(last))*h.cfg.Tick - time.Since(h.started))
		select {
		case <-h.ctx.Done():
			return
		case <-h.needsTicks:
			continue
		case <-timer.C:
		}
		now := h.now()
		for range min(now-last, engine.AliveTicks) {
			h.MeasureLoad(h.log.Stats())
		}
		if n := h.log.Stats().Writes; n != writes {
			writes = n
			notify.Send(h.space.changed)
		}
		if now/engine.ReleaseTicks > last/engine.ReleaseTicks {
			h.releaseMemory()
		}
		last = now
		for _, l := range h.loops {
			l.Wake()
		}
	}
}

// nextTick returns the tick at which the timer must fire, if it last fired at tick `last`.
func (h *Host) nextTick(last uint64) uint64 {
	if slices.ContainsFunc(h.loops, func(l *loop) bool { return !l.idle.Load() }) {
		return last + 1
	}
	return (last/engine.AliveTicks + 1) * engine.AliveTicks
}

// catchUp is called before each step, and gives the engine the ticks that have passed.
func (l *loop) catchUp(in *engine.Input) {
	if now := l.host.now(); now != l.ticks {
		l.CatchUp(in, now-l.ticks)
		l.ticks = now
	}
}

// noteIdle is called after each step.
func (l *loop) noteIdle() {
	if idle := l.Engine().Idle(); idle != l.idle.Load() {
		l.idle.Store(idle)
		if !idle {
			notify.Send(l.host.needsTicks)
		}
	}
}
