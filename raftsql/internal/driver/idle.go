package driver

import (
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/replica"
)

const (
	mostIdleConns = 32
	// The conns that have been idle for restTime may have mostIdleBytes together. None stays for longer than mostIdleTime.
	restTime      = 2 * time.Second
	mostIdleBytes = 32 << 20
	mostIdleTime  = time.Minute
	sweepPause    = time.Second
)

// purpose says who may take an idle conn.
type purpose int

const (
	forAny     purpose = iota
	forWriter          // the last one that has written, whose cache is warm
	forSession         // it has the settings of one session, which can also give them to another conn
	purposes
)

type idleConn struct {
	conn  *conn
	since time.Time
	bytes int
}

// idleConns keeps conns between transactions. The zero value is ready for use.
type idleConns struct {
	mu      sync.Mutex
	lists   [purposes][]idleConn // the oldest first
	sweeper *time.Timer          // nil unless a sweep is due
	closed  bool
}

// put takes over a conn, and may close it at any time.
func (p *idleConns) put(c *conn, use purpose) {
	e := idleConn{conn: c, since: time.Now(), bytes: c.memory.size()}
	if spent := c.reviewMemory(e.since); spent {
		c.close()
	} else if added := p.add(e, use); !added {
		c.close()
	}
}

func (p *idleConns) add(e idleConn, use purpose) (added bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if use == forWriter && len(p.lists[forWriter]) > 0 {
		use = forAny
	}
	full := use == forAny && len(p.lists[forAny]) >= mostIdleConns
	if p.closed || full {
		return false
	}
	p.lists[use] = append(p.lists[use], e)
	if p.sweeper == nil {
		p.sweeper = time.AfterFunc(sweepPause, p.sweep)
	}
	return true
}

// pop returns the conn that was used last, or nil.
func (p *idleConns) pop(write bool) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if write && len(p.lists[forWriter]) > 0 {
		return p.remove(forWriter, 0)
	}
	return p.remove(forAny, len(p.lists[forAny])-1)
}

// reclaim returns a conn that a session has put here, or nil if it has been closed.
func (p *idleConns) reclaim(c *conn) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.remove(forSession, slices.IndexFunc(p.lists[forSession], func(e idleConn) bool { return e.conn == c }))
}

func (p *idleConns) remove(use purpose, i int) *conn {
	if i < 0 {
		return nil
	}
	c := p.lists[use][i].conn
	p.lists[use] = slices.Delete(p.lists[use], i, i+1)
	return c
}

func (p *idleConns) sweep() {
	for _, c := range p.removeExcess() {
		c.close()
	}
}

// removeExcess returns the conns that exceed a limit, and plans the next sweep.
func (p *idleConns) removeExcess() (excess []*conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	room, left := mostIdleBytes, 0
	for _, use := range [...]purpose{forWriter, forSession, forAny} {
		for i, e := range slices.Backward(p.lists[use]) {
			switch age := time.Since(e.since); {
			case p.closed, age >= mostIdleTime, age >= restTime && e.bytes > room:
				excess = append(excess, p.remove(use, i))
			case age >= restTime:
				room -= e.bytes
			}
		}
		left += len(p.lists[use])
	}
	if left > 0 {
		p.sweeper.Reset(sweepPause)
	} else if p.sweeper != nil {
		p.sweeper.Stop()
		p.sweeper = nil
	}
	return excess
}

// close closes all conns, and those that are put later.
func (p *idleConns) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.sweep()
}

func (p *idleConns) errClosed() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return replica.ErrClosed
	}
	return nil
}
