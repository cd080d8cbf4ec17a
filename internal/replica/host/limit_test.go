package host

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCallLimitAdmitsNextWhenOneLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimit(1)
		require.True(t, l.Enter(t.Context(), nil))
		entered := make(chan bool, 1)
		go func() { entered <- l.Enter(t.Context(), nil) }()
		synctest.Wait()
		require.Empty(t, entered)
		l.Leave()
		require.True(t, <-entered)
		l.Leave()
	})
}

func TestCallLimitFreesPlaceOfAbandonedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimit(1)
		require.True(t, l.Enter(t.Context(), nil))
		ended := make(chan struct{})
		close(ended)
		require.False(t, l.Enter(t.Context(), ended))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.False(t, l.Enter(ctx, nil))
		l.Leave()
		require.True(t, l.Enter(t.Context(), nil))
	})
}

// A limit must not lose a place, or give one place to two callers, while callers enter, leave and
// give up concurrently.
func TestCallLimitCountsPlaces(t *testing.T) {
	const places = 3
	l := NewLimit(places)
	var inside atomic.Int64
	var callers sync.WaitGroup
	for caller := range 20 {
		callers.Go(func() {
			for round := range 2000 {
				ctx, cancel := context.WithCancel(t.Context())
				if (caller+round)%3 == 0 {
					go cancel()
				}
				if l.Enter(ctx, nil) {
					if n := inside.Add(1); n > places {
						t.Errorf("%d callers have %d places", n, places)
					}
					inside.Add(-1)
					l.Leave()
				}
				cancel()
			}
		})
	}
	callers.Wait()
	require.Zero(t, l.wanted.Load())
	require.Empty(t, l.granted)
}
