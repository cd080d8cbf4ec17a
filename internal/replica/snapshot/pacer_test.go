package snapshot

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// Two writers with the same pacer share its rate. A writer stops waiting if the pacer's context is
// cancelled, or if the writer's member ends.
func TestSnapshotRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := pacedWriter{Writer: io.Discard, pacer: NewPacer(ctx, 1<<20)}
		start := time.Now()
		var writers sync.WaitGroup
		for range 2 {
			writers.Go(func() {
				for range 50 {
					_, err := w.Write(make([]byte, 100<<10))
					require.NoError(t, err)
				}
			})
		}
		writers.Wait()
		require.InDelta(t, (10_000<<10)/float64(1<<20), time.Since(start).Seconds(), 0.01)
		time.AfterFunc(time.Second, cancel)
		start = time.Now()
		_, err := w.Write(make([]byte, 100<<20))
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, time.Second, time.Since(start))

		ended := make(chan struct{})
		w.pacer, w.ended = NewPacer(t.Context(), 1<<20), ended
		time.AfterFunc(time.Second, func() { close(ended) })
		start = time.Now()
		_, err = w.Write(make([]byte, 100<<20))
		require.ErrorIs(t, err, base.ErrClosed)
		require.Equal(t, time.Second, time.Since(start))
	})
}

// When many transfers share the snapshot rate, no transfer may pause so long that its receiver
// gives up. Many groups send their snapshots at once when a host is replaced, for example.
func TestSnapshotRateIsSharedByManyTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer(t.Context(), MinRate)
		var users sync.WaitGroup
		for range 1000 {
			users.Go(func() {
				for left := 10_000; left > 0; {
					start, n := time.Now(), p.piece(copyPiece)
					require.NoError(t, p.wait(n, nil))
					require.Less(t, time.Since(start), wire.SilenceTimeout/2)
					left -= n
				}
			})
		}
		users.Wait()
	})
}
