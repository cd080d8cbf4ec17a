package host

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog/memfs"
)

// clockTick is so long that no tick passes by itself in a test without virtual time.
const clockTick = time.Hour

// withRunningClock runs a host with two idle workers in virtual time. The function `at` lets the time
// pass until half a tick after the given tick.
func withRunningClock(t *testing.T, test func(t *testing.T, h *Host, at func(tick int))) {
	synctest.Test(t, func(t *testing.T) {
		h := hostOn(t, memfs.New(), 2)
		for _, l := range h.loops {
			h.running.Go(func() { l.run(h.ctx) })
		}
		h.running.Go(h.tick)
		test(t, h, func(tick int) {
			time.Sleep(time.Until(h.started.Add(time.Duration(tick)*clockTick + clockTick/2)))
			synctest.Wait()
		})
	})
}

// engineTick returns the tick of a worker's engine, without waking the worker.
func engineTick(w *kernel.Worker) uint64 {
	synctest.Wait()
	defer w.WaitingCalls() // its lock orders this read before the worker's next step
	return w.Engine().Now()
}

// wakeAGroup returns two events. The first adds a member that waits to join, and so needs each tick. The
// second takes it away.
func wakeAGroup(t *testing.T, h *Host) (wake, rest func(*engine.Engine)) {
	_, g := openJoining(t, h)
	m := &Member{host: h, group: g, runner: runner.Of(g), ended: make(chan struct{}), done: make(chan struct{}), release: func() {}}
	wake = func(e *engine.Engine) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.groups[0] = m
		e.Admit(g, belonging.Entrance{Members: map[uint64]string{1: "a:1"}, Join: true})
	}
	return wake, func(e *engine.Engine) { e.Remove(g, base.ErrClosed) }
}

// An idle host wakes only for its signs of life. Its engine must still know the right tick whenever
// it gets input, and must get each tick on time while a group is awake.
func TestIdleHostSkipsWakeUpsButNoTicks(t *testing.T) {
	withRunningClock(t, func(t *testing.T, h *Host, at func(int)) {
		w := h.loops[0].Worker
		wake, rest := wakeAGroup(t, h)
		for _, step := range []struct {
			at    int
			event func(*engine.Engine)
			want  uint64
		}{
			{at: 4, want: 0}, {at: 5, want: 5}, {at: 13, want: 10},
			{at: 13, event: wake, want: 13}, {at: 14, want: 14}, {at: 15, want: 15}, {at: 16, want: 16},
			{at: 16, event: rest, want: 16}, {at: 19, want: 17}, {at: 20, want: 20}, {at: 203, want: 200},
		} {
			at(step.at)
			if step.event != nil {
				w.Event(step.event)
			}
			require.Equal(t, step.want, engineTick(w), "at tick %d", step.at)
		}
	})
}

// A worker that wakes now and then must not cost the host or another worker any ticks.
func TestShortWakeUpsCostNoTicks(t *testing.T) {
	const ticks, slow = 120, time.Second
	var want engine.Load
	want.Waits(slow)
	for range ticks {
		want.Measured(0, 0)
	}
	for name, wake := range map[string]func(t *testing.T, h *Host){
		"the timer sees the awake group": func(t *testing.T, h *Host) {
			wake, rest := wakeAGroup(t, h)
			h.loops[0].Event(wake)
			synctest.Wait()
			h.loops[0].Event(rest)
		},
		"the group rests again before the timer looks": func(t *testing.T, h *Host) { notify.Send(h.needsTicks) },
	} {
		t.Run(name, func(t *testing.T) {
			withRunningClock(t, func(t *testing.T, h *Host, at func(int)) {
				h.Load().Waits(slow)
				for tick := 3; tick < ticks; tick += 4 {
					at(tick)
					wake(t, h)
				}
				at(ticks)
				assert.EqualValues(t, ticks, engineTick(h.loops[1].Worker))
				assert.Equal(t, &want, h.Load())
			})
		})
	}
}
