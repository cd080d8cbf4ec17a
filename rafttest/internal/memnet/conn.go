package memnet

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// window is the number of bytes that may be under way in each direction before Write waits.
const window = 256 << 10

// mtu is the size of the largest write that passes DropLarge.
const mtu = 1400

// The pause before a retransmission doubles from firstRetry to lastRetry, as in Linux.
const (
	firstRetry = 200 * time.Millisecond
	lastRetry  = 2 * time.Minute
)

// Conn is one end of a connection. It implements net.Conn.
type Conn struct {
	owner   *Process
	peer    *Conn
	changed sync.Cond
	flow    Flow // of the incoming packets; only with Net.Shape

	// incoming are the packets that this end has not read yet. They have `queued` bytes.
	incoming []packet
	queued   int
	// delay is added to each new incoming packet. None arrives before heldUntil.
	delay     time.Duration
	heldUntil time.Time

	readDeadline, writeDeadline time.Time

	closed bool
	// vanished: this end was closed by a power failure, which the peer has not noticed.
	vanished bool
	broken   bool // Read and Write fail
}

// packet holds the bytes of one Write. A packet without bytes is the end of the stream.
type packet struct {
	data     []byte
	arrives  time.Time
	dropped  bool // it does not arrive before Heal
	endsRead bool // see Delivery.Split
}

func (n *Net) newConn(owner *Process) *Conn {
	c := &Conn{owner: owner}
	c.changed.L = &n.mu
	n.conns[c] = struct{}{}
	return c
}

func (c *Conn) lock() (unlock func()) {
	c.changed.L.Lock()
	return c.changed.L.Unlock
}

func (c *Conn) linked() bool { return c.owner.net.linked(c.owner.server, c.peer.owner.server) }

// failure returns why this end cannot read or write now, or nil.
func (c *Conn) failure(op string, deadline time.Time) error {
	var err error
	switch {
	case c.closed:
		err = net.ErrClosed
	case c.broken:
		err = errReset
	case hasPassed(deadline):
		err = os.ErrDeadlineExceeded
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "memory", Addr: c.RemoteAddr(), Err: err}
}

// nextArrival returns when the first incoming packet can be read. It returns the zero time if there
// is no packet, or a fault holds it back.
func (c *Conn) nextArrival() time.Time {
	if len(c.incoming) == 0 || c.incoming[0].dropped || !c.linked() {
		return time.Time{}
	}
	return later(c.incoming[0].arrives, c.heldUntil)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func hasPassed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (n int, err error) {
	defer c.lock()()
	for {
		if err := c.failure("read", c.readDeadline); err != nil {
			return 0, err
		}
		next := c.nextArrival()
		if hasPassed(next) {
			break
		}
		waitUntil(&c.changed, c.readDeadline, next)
	}
	if c.incoming[0].data == nil {
		return 0, io.EOF
	}
	for n < len(b) && hasPassed(c.nextArrival()) && c.incoming[0].data != nil {
		first := &c.incoming[0]
		copied := copy(b[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		endsRead := first.endsRead
		if len(first.data) == 0 {
			c.incoming = slices.Delete(c.incoming, 0, 1)
		}
		if endsRead {
			break
		}
	}
	if c.queued >= window {
		c.peer.changed.Broadcast()
	}
	c.queued -= n
	return n, nil
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (n int, err error) {
	defer c.lock()()
	for {
		if err := c.failure("write", c.writeDeadline); err != nil || n == len(b) {
			return n, err
		}
		// The peer's close is known here as soon as its end of the stream has arrived.
		var endArrives time.Time
		if c.peer.closed && !c.peer.vanished && c.linked() {
			endArrives = later(c.incoming[len(c.incoming)-1].arrives, c.heldUntil)
		}
		room := window - c.peer.queued
		switch {
		case hasPassed(endArrives):
			return n, &net.OpError{Op: "write", Net: "memory", Addr: c.RemoteAddr(), Err: errReset}
		case room <= 0 || c.owner.net.choked && !c.linked():
			waitUntil(&c.changed, c.writeDeadline, endArrives)
		default:
			piece := b[n:min(len(b), n+room)]
			c.send(slices.Clone(piece))
			n += len(piece)
			if n == len(b) {
				return n, nil
			}
		}
	}
}

func (c *Conn) send(data []byte) {
	to, narrow := c.peer, c.owner.net.narrow
	dropped := len(data) > mtu && (slices.Contains(narrow, c.Server()) || slices.Contains(narrow, to.Server()))
	to.queued += len(data)
	var way Delivery
	if shape := c.owner.net.Shape; shape != nil {
		way = shape(to.flow)
	}
	arrives := time.Now().Add(to.delay + way.Delay)
	if way.Split && len(data) >= 3 {
		for _, size := range []int{1, len(data) / 2} {
			to.incoming = append(to.incoming, packet{data: data[:size], arrives: arrives, dropped: dropped, endsRead: true})
			data = data[size:]
		}
	}
	to.incoming = append(to.incoming, packet{data: data, arrives: arrives, dropped: dropped})
	to.changed.Broadcast()
}

// retransmit lets the dropped packets arrive at the next retransmission of the first one.
func (c *Conn) retransmit() {
	first := slices.IndexFunc(c.incoming, func(p packet) bool { return p.dropped })
	if first < 0 {
		return
	}
	for p, pause := &c.incoming[first], firstRetry; hasPassed(p.arrives); pause = min(2*pause, lastRetry) {
		p.arrives = p.arrives.Add(pause)
	}
	for i := range c.incoming {
		c.incoming[i].dropped = false
	}
}

// finish sends the end of the stream.
func (c *Conn) finish() { c.send(nil) }

// Close implements net.Conn. The peer still gets the data that were written before.
func (c *Conn) Close() error {
	defer c.lock()()
	c.close()
	return nil
}

func (c *Conn) close() {
	if c.closed {
		return
	}
	c.closed, c.incoming = true, nil
	delete(c.owner.net.conns, c)
	c.changed.Broadcast()
	if !c.vanished {
		c.finish()
	}
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.owner.Addr() }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.owner.Addr() }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return c.set(func() { c.readDeadline, c.writeDeadline = t, t })
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.set(func() { c.readDeadline = t }) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.set(func() { c.writeDeadline = t }) }

// set makes a change, and lets waiting calls check it.
func (c *Conn) set(change func()) error {
	defer c.lock()()
	if c.closed {
		return net.ErrClosed
	}
	change()
	c.changed.Broadcast()
	return nil
}

// The following methods make faults. They do nothing to an end that is closed.

// Peer returns the other end.
func (c *Conn) Peer() *Conn { return c.peer }

// Server returns the number of the server at this end.
func (c *Conn) Server() uint64 { return c.owner.server }

// IsOpen reports whether this end is not closed.
func (c *Conn) IsOpen() bool { return c.set(func() {}) == nil }

// Delay makes everything that is sent to this end from now on take d to arrive.
func (c *Conn) Delay(d time.Duration) { _ = c.set(func() { c.delay = d }) }

// Hold lets nothing arrive at this end for d. It does not shorten an earlier Hold.
func (c *Conn) Hold(d time.Duration) {
	_ = c.set(func() { c.heldUntil = later(c.heldUntil, time.Now().Add(d)) })
}

// Break makes Read and Write fail at this end. The peer notices nothing until this end is closed.
func (c *Conn) Break() { _ = c.set(func() { c.broken = true }) }
