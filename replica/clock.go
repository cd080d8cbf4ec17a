package replica

import (
	"slices"
	"time"
)

// A host counts ticks from its start. Before each step, a worker compares that count with the ticks
// that it has handled. The host's timer only makes sure that a worker without input takes a step, too.
//
// If all groups rest, waking up for each tick would be most of the host's work. So the timer then
// fires only every aliveTicks ticks, when signs of life are due.

// now returns the number of ticks since the host has started.
func (h *host) now() uint64 { return uint64(time.Since(h.started) / h.cfg.Tick) }

// tick wakes the workers when they need ticks, until the host ends.
func (h *host) tick() {
	timer := time.NewTimer(h.cfg.Tick)
	defer timer.Stop()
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
		for range min(now-last, aliveTicks) {
			h.measureLoad()
		}
		if now/releaseTicks > last/releaseTicks {
			h.releaseMemory()
		}
		last = now
		for _, w := range h.workers {
			w.watch(h.ctx)
			notify(w.wake)
		}
	}
}

// nextTick returns the tick at which the timer must fire, if it last fired at tick `last`.
func (h *host) nextTick(last uint64) uint64 {
	if slices.ContainsFunc(h.workers, func(w *worker) bool { return !w.idle.Load() }) {
		return last + 1
	}
	return (last/aliveTicks + 1) * aliveTicks
}

func (h *host) measureLoad() {
	now := h.log.Stats()
	if h.load.measured(now.Writes-h.measured.Writes, now.Time-h.measured.Time) {
		h.measured = now
	}
	h.load.waits(now.Waiting)
}

// catchUp is called before each step, and gives the engine the ticks that have passed.
//   - If a group is awake, they count as one tick: see input.ticked.
//   - If all groups rest, the engine gets up to aliveTicks ticks before the input. So a group that the
//     input wakes starts at the right tick. If a tick wakes a group, the remaining ticks are dropped,
//     because they would shorten that group's timeouts.
//
// So an engine can fall behind the clock, and a busy engine more than an idle one. It then sends an
// extra sign of life. Otherwise it could seem silent to a host that was paused for just as long.
func (w *worker) catchUp(in *input) {
	now := w.host.now()
	missed, given := now-w.ticks, uint64(0)
	w.ticks = now
	if missed > 0 && len(w.engine.awake) > 0 {
		in.ticked, given = true, 1
	}
	for ; given < min(missed, aliveTicks) && len(w.engine.awake) == 0; given++ {
		w.perform(w.engine.step(&input{ticked: true}))
	}
	if given < missed {
		in.events = append(in.events, (*engine).sayAlive)
	}
}

// noteIdle is called after each step. A worker with tasks is not idle, because worker.watch needs
// the timer to notice a slow task.
func (w *worker) noteIdle() {
	if idle := len(w.engine.awake) == 0 && len(w.own.all) == 0; idle != w.idle.Load() {
		w.idle.Store(idle)
		if !idle {
			notify(w.host.needsTicks)
		}
	}
}
