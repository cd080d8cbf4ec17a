package replica

import (
	"slices"
	"time"
)

// A host gives each worker a tick every Config.Tick. If all groups rest, waking up for these ticks
// would be most of the host's work. So the host then wakes only every aliveTicks ticks, to send signs
// of life. An idle worker makes up for the missed ticks before it handles any other input.

// tick gives ticks to the workers, until the host ends.
func (h *host) tick() {
	ticker := time.NewTicker(h.cfg.Tick)
	defer ticker.Stop()
	for ticks := 0; h.ctx.Err() == nil; {
		passed := h.awaitTicks(ticker)
		for range passed {
			h.measureLoad()
			if ticks++; ticks%releaseTicks == 0 {
				h.releaseMemory()
			}
		}
		if passed > 0 {
			for _, w := range h.workers {
				w.watch(h.ctx)
				w.post(func(in *input) { in.ticked = true })
			}
		}
	}
}

// awaitTicks waits for one tick, or for aliveTicks ticks if all workers are idle. It returns the
// number of ticks, or 0 if the wait was interrupted.
func (h *host) awaitTicks(ticker *time.Ticker) (passed int) {
	if slices.ContainsFunc(h.workers, func(w *worker) bool { return !w.idle.Load() }) {
		select {
		case <-h.ctx.Done():
			return 0
		case <-ticker.C:
			return 1
		}
	}
	select {
	case <-h.ctx.Done():
	case <-h.needsTicks:
	case <-time.After(aliveTicks * h.cfg.Tick):
		passed = aliveTicks
	}
	select {
	case <-ticker.C: // drop this old tick: worker.catchUp counts it
	default:
	}
	return passed
}

func (h *host) measureLoad() {
	now := h.log.Stats()
	if h.load.measured(now.Writes-h.measured.Writes, now.Time-h.measured.Time) {
		h.measured = now
	}
	h.load.waits(now.Waiting)
}

// catchUp is called before each step. If the worker is idle, catchUp gives the engine the ticks
// that have passed, in place of in.ticked. A group that the input wakes then starts at the right tick.
func (w *worker) catchUp(in *input) {
	if !w.idle.Load() {
		if in.ticked {
			w.tickedAt = time.Now()
		}
		return
	}
	in.ticked = false
	missed := time.Since(w.tickedAt) / w.host.cfg.Tick
	w.tickedAt = w.tickedAt.Add(missed * w.host.cfg.Tick)
	// More ticks are missed only if this process was paused. They must not make other hosts seem silent.
	for range min(missed, aliveTicks) {
		if len(w.engine.awake) > 0 {
			return // a tick has woken a group, whose timeouts must not run faster than the clock
		}
		w.perform(w.engine.step(&input{ticked: true}))
	}
}

// noteIdle is called after each step. A worker with tasks is not idle, because worker.watch needs
// ticks to notice a slow task.
func (w *worker) noteIdle() {
	if idle := len(w.engine.awake) == 0 && len(w.own.all) == 0; idle != w.idle.Load() {
		w.idle.Store(idle)
		if !idle {
			notify(w.host.needsTicks)
		}
	}
}
