package main

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

func TestLimiterServesNewestFirstOnlyAfterATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l limiter
		order := func(patience time.Duration) (served []int) {
			require.NoError(t, l.acquire(t.Context(), maxInFlight))
			var clients sync.WaitGroup
			for i, patience := range []time.Duration{patience, time.Hour, time.Hour} {
				clients.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					if l.acquire(ctx, maxInFlight) == nil {
						served = append(served, i)
						l.release(maxInFlight)
					}
				})
				synctest.Wait()
			}
			time.Sleep(time.Minute)
			l.release(maxInFlight)
			clients.Wait()
			return served
		}
		assert.Equal(t, []int{2, 1}, order(time.Second))
		assert.Equal(t, []int{0, 1, 2}, order(time.Hour), "a long queue is no overload, and the last one is over")
	})
}

func TestAbandonedWriteStaysInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		for _, l := range b.launches {
			l.syncTime.Store(int64(time.Second))
		}
		used := func() (bytes int) {
			leader.inFlight.update(func() { bytes = leader.inFlight.used })
			return bytes
		}
		ctx, cancel := context.WithTimeout(t.Context(), tick)
		defer cancel()
		require.Equal(t, errUnknown, leader.write(ctx, command{Key: "key"}))
		assert.Positive(t, used())
		time.Sleep(time.Second)
		assert.Zero(t, used())
	})
}

func TestWritesSucceedUnderOverload(t *testing.T) {
	tier.Long(t)
	successes := func(clients int, patience time.Duration) int64 {
		var count atomic.Int64
		inBubble(t, func(t *testing.T, b *bubble) {
			b.launch(1, false, 1)
			b.put(1, "first")
			b.launches[1].syncTime.Store(int64(400 * time.Millisecond))
			n := b.node(1)
			large := command{Key: "key", Value: make([]byte, maxBody)}
			from := time.Now().Add(10 * time.Second)
			end := from.Add(20 * time.Second)
			var all sync.WaitGroup
			for range clients {
				all.Go(func() {
					for time.Now().Before(end) {
						ctx, cancel := context.WithTimeout(t.Context(), patience)
						if n.write(ctx, large) == nil && time.Now().After(from) && time.Now().Before(end) {
							count.Add(1)
						}
						cancel()
					}
				})
				time.Sleep(tick)
			}
			all.Wait()
		})
		return count.Load()
	}
	usual := successes(5, requestTimeout)
	for _, patience := range []time.Duration{requestTimeout, 3 * time.Second} {
		got := successes(80, patience)
		t.Logf("5 clients get %d successes, and 80 that wait for %v get %d", usual, patience, got)
		assert.Greater(t, got, usual*3/4)
	}
}
