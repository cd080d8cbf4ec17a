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

// Receive waits for a signal, or until ctx ends.
func Receive(ctx context.Context, signal <-chan struct{}) (received bool) {
	select {
	case <-signal:
		return true
	case <-ctx.Done():
		return false
	}
}

// ReceiveWithin is like Receive, but waits for at most d.
func ReceiveWithin(ctx context.Context, signal <-chan struct{}, d time.Duration) (received bool) {
	select {
	case <-signal:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}

// Sleep waits until d has passed or ctx ends, and returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	ReceiveWithin(ctx, nil, d)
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
