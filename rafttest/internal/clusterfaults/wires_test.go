package clusterfaults

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/testing/garble"
	"github.com/raft/raft/rafttest/internal/memnet"
)

// wires knows all connections, and makes their faults.
type wires struct {
	latency time.Duration
	padding int // of each snapshot

	mu     sync.Mutex
	random *rand.Rand
	// dialed holds the end of each open connection that has dialed. That end sends the frames.
	dialed []*memnet.Conn
	links  []slowLink
	// New connections from the server `swallowed` fall silent for ever, until swallowUntil.
	swallowed    uint64
	swallowUntil time.Time
	// transfers holds the fault of the snapshot transfers to each member.
	transfers map[uint64]transferFault
	// garbling holds the fault of some writes of each server.
	garbling map[uint64]garble.Fault
}

// slowLink slows all bytes from one server to another, until a time. The id 0 stands for all servers.
type slowLink struct {
	from, to uint64
	until    time.Time
	// delay is added to the latency. 0 means that nothing arrives.
	delay time.Duration
}

type transferFault string

const (
	transferBreaks transferFault = "break"
	transferHangs  transferFault = "hang"
	transferFlips  transferFault = "flip a bit"
)

type dialFunc = func(context.Context, string) (net.Conn, error)

func (w *wires) dialer(dial dialFunc) dialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		c := &faultyConn{Conn: conn.(*memnet.Conn)}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.dialed = append(w.dialed, c.Conn)
		w.shape(c.Conn)
		if c.Server() == w.swallowed && time.Now().Before(w.swallowUntil) {
			silence(c.Conn)
		}
		if w.random.IntN(3) > 0 {
			c.fault, c.left = w.transfers[c.Server()], sizeBytes+1+w.random.IntN(pick(w.random, 500, w.padding+500))
		}
		return &garble.Conn{Conn: c, Change: w.garbler(c.Server())}, nil
	}
}

// shape applies the slow links to both directions of a connection.
func (w *wires) shape(conn *memnet.Conn) {
	for _, to := range []*memnet.Conn{conn, conn.Peer()} {
		delay := w.latency
		for _, l := range w.links {
			if l.from != 0 && l.from != to.Peer().Server() || l.to != 0 && l.to != to.Server() {
				continue
			}
			if delay += l.delay; l.delay == 0 {
				to.Hold(time.Until(l.until))
			}
		}
		to.Delay(delay)
	}
}

// update adds slow links, and ends those whose time is over.
func (w *wires) update(added ...slowLink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(w.links)
	w.links = slices.DeleteFunc(w.links, func(l slowLink) bool { return time.Now().After(l.until) })
	if len(w.links) < before || len(added) > 0 {
		w.links = append(w.links, added...)
		for _, c := range w.dialed {
			w.shape(c)
		}
	}
}

// from returns the open connections that a server has dialed.
func (w *wires) from(server uint64) []*memnet.Conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dialed = slices.DeleteFunc(w.dialed, func(c *memnet.Conn) bool { return !c.IsOpen() })
	return slices.DeleteFunc(slices.Clone(w.dialed), func(c *memnet.Conn) bool { return c.Server() != server })
}

// silence lets a connection lose everything from now on, without an error at either end.
func silence(c *memnet.Conn) {
	c.Hold(forever)
	c.Peer().Hold(forever)
}

func (w *wires) swallow(server uint64, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.swallowed, w.swallowUntil = server, time.Now().Add(d)
}

func (w *wires) spoilTransfers(to uint64, fault transferFault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.transfers[to] = fault
}

func (w *wires) garble(from uint64, fault garble.Fault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.garbling[from] = fault
}

func (w *wires) garbler(from uint64) func([]byte) []byte {
	return func(b []byte) []byte {
		w.mu.Lock()
		defer w.mu.Unlock()
		if fault := w.garbling[from]; fault != nil && w.random.IntN(10) == 0 {
			return fault(w.random, b)
		}
		return b
	}
}

// repair lets new connections work. Half-open ones stay as they are: the members must notice them.
func (w *wires) repair() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.transfers)
	clear(w.garbling)
}

const (
	// sizeBytes precede the answer to a greeting, and give its size. Only the receiver of a
	// snapshot reads much more than that answer from a connection that it has dialed.
	sizeBytes = 4
	// readPiece limits one Read, so that a large snapshot is stored in several writes.
	readPiece = 20 << 10
	forever   = 24 * time.Hour
)

// faultyConn has a fault after it has read `left` more bytes. The answer to the greeting does not count.
type faultyConn struct {
	*memnet.Conn
	fault transferFault
	left  int
	size  []byte
}

func (c *faultyConn) Read(b []byte) (int, error) {
	b = b[:min(len(b), readPiece)]
	if c.fault == "" {
		return c.Conn.Read(b)
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	if missing := sizeBytes - len(c.size); missing > 0 {
		c.size = append(c.size, b[:min(n, missing)]...)
		if len(c.size) == sizeBytes {
			c.left += int(binary.LittleEndian.Uint32(c.size))
		}
	}
	if c.left -= n; c.left > 0 {
		return n, err
	}
	switch c.fault {
	case transferBreaks:
		c.Break()
	case transferHangs:
		c.Hold(forever)
	case transferFlips:
		b[n-1] ^= 1
	}
	c.fault = ""
	return n, err
}
