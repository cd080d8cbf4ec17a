package replica

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
)

// An idle host wakes only for its signs of life. Its engine must still know the right tick whenever
// it gets input, and must get each tick on time while a group is awake.
func TestIdleHostSkipsWakeUpsButNoTicks(t *testing.T) {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		const tick = time.Second
		h := &host{cfg: Config{Tick: tick}, log: log, needsTicks: make(chan struct{}, 1)}
		h.ctx, h.cancel = context.WithCancel(t.Context())
		h.peers.Store(&map[route]*peer{})
		w := &worker{host: h, engine: newEngine(1), wake: make(chan struct{}, 1), own: &runners{}, tickedAt: time.Now()}
		w.idle.Store(true)
		h.workers = []*worker{w}
		h.running.Go(func() { w.run(h.ctx) })
		h.running.Go(h.tick)
		defer h.running.Wait()
		defer h.cancel()

		wake := func(e *engine) { e.awake = []awake{{due: math.MaxUint64}} }
		rest := func(e *engine) { e.awake = nil }
		began := time.Now()
		for _, step := range []struct {
			at    time.Duration // in ticks; the step happens half a tick later
			event func(*engine)
			want  uint64
		}{
			{at: 4, want: 0}, {at: 5, want: 5}, {at: 13, want: 10},
			{at: 13, event: wake, want: 13}, {at: 14, want: 14}, {at: 15, want: 15}, {at: 16, want: 16},
			{at: 16, event: rest, want: 16}, {at: 21, want: 17}, {at: 22, want: 22}, {at: 203, want: 202},
		} {
			time.Sleep(time.Until(began.Add(step.at*tick + tick/2)))
			if step.event != nil {
				w.event(step.event)
			}
			synctest.Wait()
			w.mu.Lock() // orders this read before the worker's next step
			now := w.engine.now
			w.mu.Unlock()
			require.Equal(t, step.want, now, "at tick %d", int(step.at))
		}
	})
}
