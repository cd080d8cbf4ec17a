// Package notify wakes goroutines that wait on a channel, or for a lock.
package notify

// Send puts a signal into a channel with room for one, unless a signal waits there already.
func Send(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
