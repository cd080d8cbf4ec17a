package replica

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
)

// clockTick is so long that no tick passes by itself in a test without virtual time.
const clockTick = time.Hour

// newClockHost returns a host that has one worker for each engine, and no network.
func newClockHost(engines ...*engine) *host {
	h := &host{cfg: Config{Tick: clockTick}, started: time.Now(), needsTicks: make(chan struct{}, 1)}
	h.peers.Store(&map[route]*peer{})
	for _, e := range engines {
		w := &worker{host: h, engine: e, wake: make(chan struct{}, 1), own: &runners{}}
		w.idle.Store(true)
		h.workers = append(h.workers, w)
	}
	return h
}

// withRunningClock runs a host with two idle workers in virtual time. The function `at` lets the time
// pass until half a tick after the given tick.
func withRunningClock(t *testing.T, test func(t *testing.T, h *host, at func(tick int))) {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		h := newClockHost(testEngine(), testEngine())
		h.log = log
		h.ctx, h.cancel = context.WithCancel(t.Context())
		for _, w := range h.workers {
			h.running.Go(func() { w.run(h.ctx) })
		}
		h.running.Go(h.tick)
		defer h.running.Wait()
		defer h.cancel()
		test(t, h, func(tick int) {
			time.Sleep(time.Until(h.started.Add(time.Duration(tick)*clockTick + clockTick/2)))
			synctest.Wait()
		})
	})
}

// engineTick returns the tick of a worker's engine, without waking the worker.
func engineTick(w *worker) uint64 {
	synctest.Wait()
	w.mu.Lock() // orders this read before the worker's next step
	defer w.mu.Unlock()
	return w.engine.now
}

func wakeAGroup(e *engine)    { e.awake = []awake{{due: math.MaxUint64}} }
func restAllGroups(e *engine) { e.awake = nil }

// An idle host wakes only for its signs of life. Its engine must still know the right tick whenever
// it gets input, and must get each tick on time while a group is awake.
func TestIdleHostSkipsWakeUpsButNoTicks(t *testing.T) {
	withRunningClock(t, func(t *testing.T, h *host, at func(int)) {
		w := h.workers[0]
		for _, step := range []struct {
			at    int
			event func(*engine)
			want  uint64
		}{
			{at: 4, want: 0}, {at: 5, want: 5}, {at: 13, want: 10},
			{at: 13, event: wakeAGroup, want: 13}, {at: 14, want: 14}, {at: 15, want: 15}, {at: 16, want: 16},
			{at: 16, event: restAllGroups, want: 16}, {at: 19, want: 17}, {at: 20, want: 20}, {at: 203, want: 200},
		} {
			at(step.at)
			if step.event != nil {
				w.event(step.event)
			}
			require.Equal(t, step.want, engineTick(w), "at tick %d", step.at)
		}
	})
}

// A worker that wakes now and then must not cost the host or another worker any ticks.
func TestShortWakeUpsCostNoTicks(t *testing.T) {
	const ticks, slow = 120, 1_000_000
	var want ownLoad
	want.write.Store(slow)
	for range ticks {
		want.measured(0, 0)
	}
	for name, wake := range map[string]func(h *host){
		"the timer sees the awake group": func(h *host) {
			h.workers[0].event(wakeAGroup)
			synctest.Wait()
			h.workers[0].event(restAllGroups)
		},
		"the group rests again before the timer looks": func(h *host) { notify(h.needsTicks) },
	} {
		t.Run(name, func(t *testing.T) {
			withRunningClock(t, func(t *testing.T, h *host, at func(int)) {
				h.load.write.Store(slow)
				for tick := 3; tick < ticks; tick += 4 {
					at(tick)
					wake(h)
				}
				at(ticks)
				assert.EqualValues(t, ticks, engineTick(h.workers[1]))
				assert.Equal(t, want.get(), h.load.get())
			})
		})
	}
}

// If two hosts are paused together again and again, the idle one counts more ticks than the busy one.
// The busy one must then send extra signs of life, or the idle one would take it for silent.
func TestTicksAfterAPause(t *testing.T) {
	for _, tt := range []struct {
		name        string
		awake       bool
		silentIn    uint64 // the ticks until the neighbour counts as silent, which wakes the group
		pause, want uint64
		saysAlive   bool
	}{
		{name: "awake, within a tick", awake: true, silentIn: silentAfter},
		{name: "awake, on time", awake: true, silentIn: silentAfter, pause: 1, want: 1},
		{name: "awake, late", awake: true, silentIn: silentAfter, pause: 2, want: 1, saysAlive: true},
		{name: "resting, on time", silentIn: silentAfter, pause: aliveTicks, want: aliveTicks},
		{name: "resting, late", silentIn: silentAfter, pause: 100, want: aliveTicks, saysAlive: true},
		{name: "a tick wakes the group", silentIn: 2, pause: aliveTicks, want: 2, saysAlive: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m, tick := newLeaderAtRest(t)
			e := m.engine
			for e.now%aliveTicks != 0 { // so that the next tick sends no regular sign of life
				tick()
			}
			e.neighbour[2].heard = e.now + tt.silentIn - silentAfter
			if tt.awake {
				m.g.wake()
			}
			h, before := newClockHost(e), e.now
			h.started = h.started.Add(-time.Duration(tt.pause) * clockTick)
			var in input
			h.workers[0].catchUp(&in)
			assert.Equal(t, tt.want, e.now-before+oneIf(in.ticked))
			sent := 0
			for _, f := range e.step(&input{events: in.events}).frames {
				sent += len(f.buf)
			}
			assert.Equal(t, tt.saysAlive, sent > 0)
		})
	}
}

// A slow task must be noticed after one tick, even if all groups rest.
func TestWorkerWithTasksNeedsTicks(t *testing.T) {
	h := newClockHost(testEngine())
	require.EqualValues(t, aliveTicks, h.nextTick(0))
	w := h.workers[0]
	w.own.all = []*runner{{}}
	w.noteIdle()
	assert.EqualValues(t, 1, h.nextTick(0))
	assert.Len(t, h.needsTicks, 1)
}
