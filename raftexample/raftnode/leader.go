package raftnode

import (
	"sync"

	"github.com/raft/raft"
)

// leadership is what this member knows of the leader.
type leadership struct {
	id, term uint64
	// changed is closed when id or term changes.
	changed chan struct{}
	// lastKnownID is the last known leader. Unlike id, it is not reset while no leader is known.
	// The field changes is the number of times that lastKnownID has changed.
	lastKnownID, changes uint64
	// lastLedTerm is the last term in which this member was the leader.
	lastLedTerm uint64
}

type leaderWatch struct {
	self    uint64
	mu      sync.Mutex
	current leadership
}

func newLeaderWatch(self uint64) *leaderWatch {
	return &leaderWatch{self: self, current: leadership{id: raft.None, changed: make(chan struct{})}}
}

func (w *leaderWatch) set(id, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := &w.current
	if id == l.id && term == l.term {
		return
	}
	l.id, l.term = id, term
	if id == w.self {
		l.lastLedTerm = term
	}
	if id != raft.None && id != l.lastKnownID {
		l.lastKnownID = id
		l.changes++
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

func (w *leaderWatch) now() leadership {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current
}
