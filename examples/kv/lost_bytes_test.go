package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Without a majority, no later term reveals that the forwarded proposal is lost.
func TestLostWriteFreesItsBytes(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.put(2, "first")
		b.stop(3, 1)
		follower := b.node(2)
		require.Equal(t, errUnknown, follower.write(b.request(), command{Key: "lost"}))
		time.Sleep(requestTimeout)
		require.NoError(t, follower.inFlight.acquire(b.request(), maxInFlight))
	})
}
