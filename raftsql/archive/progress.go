package archive

import (
	"sync"
	"time"

	"github.com/raft/raft/raftsql/internal/history"
)

// position says how far the archive has come, and who works on it.
type position struct {
	// head is the object from which the pieces go on.
	head history.Object
	// active says that this member has uploaded it.
	active bool
	// work sums up all pieces. staged is what the last own one holds of an incomplete change.
	work, staged int64
	// Another member has last stored a piece at pieceAt, and was last seen to work on a base at baseAt.
	pieceAt, baseAt time.Time
	// suspect is the name of an object in which another member has found a flaw.
	suspect string
}

// progress shares a position between the loops of an uploader.
type progress struct {
	mu  sync.Mutex
	now position
}

func (p *progress) get() position {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now
}

func (p *progress) update(change func(*position)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.now)
}

func (p *progress) end() history.Place { return p.get().head.To }

// watches reports whether this member checks the store for the cluster. Without uploads, that falls to the leader.
func (a *archiver) watches(p position) bool {
	return p.active || time.Since(p.pieceAt) >= min(watchPause+a.Every, a.Keep/8) && a.rank() == 0
}
