package driver

import (
	"context"
	"fmt"
	"sync"

	"github.com/raft/raft/raftsql/internal/turn"
)

// mostAbandoned is the number of abandoned statements at which new transactions wait. No limit of the program's pool
// counts such a statement, so a client that repeats it would fill the memory.
const mostAbandoned = 64

// abandoned counts the statements that still run although their callers have returned: see conn.call.
type abandoned struct {
	mu      sync.Mutex
	running int
	fewer   chan struct{} // is closed when one ends
}

// add counts a statement until its result arrives.
func (a *abandoned) add(result <-chan error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running++; a.fewer == nil {
		a.fewer = make(chan struct{})
	}
	go func() {
		<-result
		a.mu.Lock()
		defer a.mu.Unlock()
		a.running--
		close(a.fewer)
		a.fewer = make(chan struct{})
	}()
}

// atLeast returns nil if fewer than n statements are running, and otherwise a channel that is closed when one ends.
func (a *abandoned) atLeast(n int) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running < n {
		return nil
	}
	return a.fewer
}

// awaitRoom waits until a transaction may begin.
func (a *abandoned) awaitRoom(ctx context.Context) error {
	for fewer := a.atLeast(mostAbandoned); fewer != nil; fewer = a.atLeast(mostAbandoned) {
		select {
		case <-fewer:
		case <-ctx.Done():
			return turn.NoEffect(fmt.Errorf("raftsql: waiting for one of %d cancelled statements that cannot be interrupted "+
				"(to end them, restart this member): %w", mostAbandoned, ctx.Err()))
		}
	}
	return nil
}

// afterAll calls f once no statement is running. If none is, it does so before it returns.
func (a *abandoned) afterAll(f func()) {
	fewer := a.atLeast(1)
	if fewer == nil {
		f()
		return
	}
	go func() {
		<-fewer
		a.afterAll(f)
	}()
}
