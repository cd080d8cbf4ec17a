package engine

import (
	"context"
	"sync/atomic"

	"github.com/raft/raft/internal/sys/notify"
)

// A member that follows closely syncs each entry at once, and hears of each commit at once. Its own callers gain a round
// trip by that, but the leader pays with messages. So a member without callers stands by while others write steadily: each
// entry then tells it of the commit before.

const (
	// Writes are steady with steadyCommits in a tick.
	steadyCommits = 8
	// A member has no callers after unusedTicks.
	unusedTicks = 20
)

// following decides whether a member stands by.
type following struct {
	standsBy atomic.Bool
	used     atomic.Bool // since the last tick
	resumed  chan struct{}

	// Only following.tick uses these.
	commits uint64
	unused  int
}

// noteUse may be called by any goroutine.
func (f *following) noteUse() {
	if !f.used.Load() {
		f.used.Store(true)
	}
	f.resume()
}

func (f *following) resume() {
	if f.standsBy.Load() {
		f.standsBy.Store(false)
		notify.Send(f.resumed)
	}
}

// tick takes Outline.Commits, and whether a caller waits for changes.
func (f *following) tick(commits uint64, watched bool) {
	steady := commits >= f.commits+steadyCommits
	f.commits = commits
	f.unused = min(f.unused+1, unusedTicks)
	if used := f.used.Swap(false); used || watched {
		f.unused = 0
	}
	if steady && f.unused == unusedTicks {
		f.standsBy.Store(true)
	} else {
		f.resume()
	}
}

// hasLongCall reports whether a call of Changes or Alone runs. These may wait while others write for a long time.
func (e *Engine) hasLongCall() bool { return e.machine.changes.feed.HasReaders() || len(e.alone) > 0 }

// follow works until ctx ends. A member follows closely while any call waits for a change of its state.
func (e *Engine) follow(ctx context.Context) {
	f := &e.following
	for ctx.Err() == nil {
		if err := e.Await(ctx, f.standsBy.Load); err != nil {
			_ = notify.Sleep(ctx, e.tick) // a lack of room may pass
			continue
		}
		notify.Receive(ctx, f.resumed)
	}
}
