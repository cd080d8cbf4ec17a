package host

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// clockTick is so long that no tick passes by itself in a test without virtual time.
const clockTick = time.Hour

func testEngine() *engine.Engine {
	return engine.New(engine.Config{Self: wire.Remote{ID: 1}, Dirs: func(uint64) string { return "" }, Load: &engine.Load{}})
}

// newClockHost returns a host that has one worker for each engine, and no network.
func newClockHost(engines ...*engine.Engine) *Host {
	h := &Host{Kernel: &Kernel{cfg: Config{Tick: clockTick}}, started: time.Now(), needsTicks: make(chan struct{}, 1)}
	h.groups, h.endings = map[uint64]*Member{}, map[uint64]error{}
	for i, e := range engines {
		l := &loop{host: h, Worker: &Worker{kernel: h.Kernel, index: i, engine: e, wake: make(chan struct{}, 1)}}
		l.idle.Store(true)
		h.workers, h.loops = append(h.workers, l.Worker), append(h.loops, l)
	}
	return h
}

// withRunningClock runs a host with two idle workers in virtual time. The function `at` lets the time
// pass until half a tick after the given tick.
func withRunningClock(t *testing.T, test func(t *testing.T, h *Host, at func(tick int))) {
	synctest.Test(t, func(t *testing.T) {
		log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer log.Close()
		h := newClockHost(testEngine(), testEngine())
		h.log, h.writer = log, raftlog.NewWriter(log)
		defer h.writer.Close()
		h.ctx, h.cancel = context.WithCancel(t.Context())
		h.transport = transport.New(h.ctx, transport.Config{Greeter: &wire.Greeter{Self: wire.Remote{ID: 1}}})
		h.driver, h.network, h.batches = driver{h}, h.transport, h.writer
		for _, l := range h.loops {
			h.running.Go(func() { l.run(h.ctx) })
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
func engineTick(w *Worker) uint64 {
	synctest.Wait()
	w.mu.Lock() // orders this read before the worker's next step
	defer w.mu.Unlock()
	return w.engine.Now()
}

// wakeAGroup returns two events. The first adds a member that waits to join, and so needs each tick. The
// second takes it away.
func wakeAGroup(t *testing.T, h *Host) (wake, rest func(*engine.Engine)) {
	quiet := slog.New(slog.DiscardHandler)
	g, err := openGroup(t.Context(), engine.GroupConfig{
		Self: 1, Log: h.log.Group(1), Random: rand.New(rand.NewPCG(1, 2)), Logger: quiet, CoreLogger: quiet,
	}, testFiles(t), marks{me: &Identity{fs: testFiles(t).FS()}}, typed(&sum{}))
	require.NoError(t, err)
	m := &Member{host: h, group: g, runner: RunnerOf(g), ended: make(chan struct{}), done: make(chan struct{}), release: func() {}}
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
		w := h.workers[0]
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
			h.workers[0].Event(wake)
			synctest.Wait()
			h.workers[0].Event(rest)
		},
		"the group rests again before the timer looks": func(t *testing.T, h *Host) { notify.Send(h.needsTicks) },
	} {
		t.Run(name, func(t *testing.T) {
			withRunningClock(t, func(t *testing.T, h *Host, at func(int)) {
				h.load.Waits(slow)
				for tick := 3; tick < ticks; tick += 4 {
					at(tick)
					wake(t, h)
				}
				at(ticks)
				assert.EqualValues(t, ticks, engineTick(h.workers[1]))
				assert.Equal(t, &want, &h.load)
			})
		})
	}
}
