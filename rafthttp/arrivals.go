package rafthttp

import (
	"sync"
	"time"
)

// arrivals tells a peer that is back from one that only repeats a failing attempt to connect. Only the
// first may end this member's backoff. Otherwise two members whose connections fail right after the
// handshake would wake each other without end.
type arrivals struct {
	cfg *Config

	mu       sync.Mutex
	instance uint64 // hello.instance of the last handshake
	// retryBy is the time by which the peer tries again if its last attempt has failed.
	retryBy time.Time
}

// connected records an accepted handshake. The peer is back if it has restarted, has been silent, or
// replaces a connection that worked.
func (a *arrivals) connected(instance uint64) (isBack bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	isBack = instance != a.instance || now.After(a.retryBy)
	a.instance = instance
	a.retryBy = now.Add(a.cfg.DialTimeout).Add(a.cfg.BackoffMax)
	return isBack
}

// disconnected records the end of a connection from the peer.
func (a *arrivals) disconnected(lasted time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if worked := lasted > min(a.cfg.BackoffMax, 2*a.cfg.IdleTimeout); worked {
		a.retryBy = time.Time{}
	}
}
