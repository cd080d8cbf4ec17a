// Package notify lets goroutines wait for a signal, a time or a lock, and wakes them.
package notify

import (
	"context"
	"time"
)

// Send puts a signal into a channel with room for one, unless a signal waits there already.
func Send(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether c is closed. The channel must carry no values.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Sleep waits until d has passed or ctx ends, and returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Every calls f once per interval, until done is closed. The first call comes after one interval.
func Every(done <-chan struct{}, interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			f()
		}
	}
}
