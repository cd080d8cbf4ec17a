package rafttest

import (
	"sync"
	"time"
)

// SlowDisk makes each sync on the disk of a member take d, including a sync that is already in
// progress. With a long d, such as time.Hour, the disk hangs. With 0, or after Wipe, it is fast again.
// Kill and Crash do not wait for the disk, but starting a member and Stop do. A sync does not cover
// the changes that are made while it runs.
func (n *Network) SlowDisk(id uint64, d time.Duration) {
	n.t.Helper()
	n.server(id).syncs.set(d)
}

// DropLarge drops the large packets to and from a member until Heal is called, as a link with a wrong
// MTU does. A connection stalls at its first write of more than 1,400 bytes. Other connections work,
// so heartbeats still arrive. As with TCP, a stalled connection resumes after Heal only at its next
// retransmission, and the interval between retransmissions doubles up to two minutes.
func (n *Network) DropLarge(id uint64) {
	n.t.Helper()
	n.mustKnow(id)
	n.net.DropLarge(id)
}

// latency is the time that a sync takes. A waiting sync holds no lock of the disk.
type latency struct {
	mu      sync.Mutex
	takes   time.Duration
	changed chan struct{} // closed by the next call of set
}

func (l *latency) set(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed != nil {
		close(l.changed)
	}
	l.takes = d
	l.changed = make(chan struct{})
}

// wait returns when a sync that begins now is due, or its process was killed.
func (l *latency) wait(killed <-chan struct{}) {
	for began := time.Now(); ; {
		l.mu.Lock()
		left := l.takes - time.Since(began)
		changed := l.changed
		l.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-killed:
			return
		case <-changed:
		case <-time.After(left):
		}
	}
}
