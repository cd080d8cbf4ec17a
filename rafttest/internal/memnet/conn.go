package memnet

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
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
	local   addr
	changed sync.Cond
	dialed  bool // this end has opened the connection
	flow    Flow // of the incoming packets; only with Net.Shape

	// incoming are the packets that this end has not read yet. They have `queued` bytes.
	// A closed end keeps no packets, but still counts their bytes.
	incoming []packet
	queued   int
	// delay is added to each new incoming packet. None arrives before heldUntil.
	delay     time.Duration
	heldUntil time.Time
	reset     reset
	// silence is nil while the connection delivers.
	silence     *silence
	userTimeout time.Duration

	readDeadline, writeDeadline time.Time

	writers writers
	// writing is set while a Write waits for room. Later ones wait for that one, so that their bytes do not mix.
	writing bool

	// writeShut is set if this end has sent the end of its stream.
	writeShut bool
	// closed is set by Close, or by the death of the process. released is set only by Close.
	closed, released bool
	// vanished: this end was closed by a power failure, which the peer has not noticed.
	vanished bool
	broken   bool // Read and Write fail
}

// reset is the answer of a closed peer to bytes that it will never read. As in Linux, only one call fails
// with ECONNRESET. After that, Read returns io.EOF, and Write fails with EPIPE.
type reset struct {
	arrives  time.Time // zero if none was sent
	reported bool
}

// packet holds the bytes of one Write. A packet without bytes is the end of the stream.
type packet struct {
	data     []byte
	arrives  time.Time
	dropped  bool // it does not arrive before Heal
	endsRead bool // see Delivery.Split
}

func (p packet) isDropped() bool { return p.dropped }

func (n *Net) newConn(owner *Process, local addr) *Conn {
	c := &Conn{owner: owner, local: local}
	c.changed.L = &n.mu
	n.conns[c] = struct{}{}
	return c
}

func (c *Conn) lock() (unlock func()) {
	c.changed.L.Lock()
	return c.changed.L.Unlock
}

func (c *Conn) linked() bool { return c.owner.net.linked(c.owner.server, c.peer.owner.server) }

// opError wraps an error as package net does.
func (c *Conn) opError(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.peer.local, Err: err}
}

// failure returns why this end can neither read nor write now, or nil.
func (c *Conn) failure(op string, deadline time.Time) error {
	switch {
	case c.released:
		return net.ErrClosed
	case c.closed:
		return killedConnError(op)
	case hasPassed(deadline):
		return os.ErrDeadlineExceeded
	case c.broken:
		return os.NewSyscallError(op, syscall.ECONNRESET)
	}
	return nil
}

// nextArrival returns when the first incoming packet can be read. It returns the zero time if there
// is no packet, or a fault holds it back.
func (c *Conn) nextArrival() time.Time {
	if len(c.incoming) == 0 || c.incoming[0].dropped || !c.linked() {
		return time.Time{}
	}
	return later(c.incoming[0].arrives, c.heldUntil)
}

// resetArrival is like nextArrival, for the reset. The timeout of a silent connection acts like a reset.
func (c *Conn) resetArrival() time.Time {
	if c.silence != nil {
		return c.timesOut()
	}
	if c.reset.arrives.IsZero() || !c.linked() {
		return time.Time{}
	}
	return later(c.reset.arrives, c.heldUntil)
}

func (c *Conn) isReset() bool { return c.reset.reported || hasPassed(c.resetArrival()) }

// takeReset returns the error of the reset to the first call, and after that the given one. No call gets ECONNRESET after
// the end of the stream.
func (c *Conn) takeReset(op string, otherwise error) error {
	first := !c.reset.reported
	c.reset.reported = true
	ended := c.peer.writeShut && !slices.ContainsFunc(c.incoming, packet.isDropped)
	switch {
	case first && c.silence != nil:
		return os.NewSyscallError(op, syscall.ETIMEDOUT)
	case first && !ended:
		return os.NewSyscallError(op, syscall.ECONNRESET)
	}
	return otherwise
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
	if len(b) == 0 && !c.released {
		return 0, nil
	}
	if err := c.awaitData(); err != nil {
		return 0, c.opError("read", err)
	}
	for n < len(b) && c.hasData() {
		first := &c.incoming[0]
		copied := copy(b[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		endsRead := first.endsRead
		if len(first.data) == 0 {
			*first = packet{}
			c.incoming = c.incoming[1:]
		}
		if endsRead {
			break
		}
	}
	c.queued -= n
	if c.peer.writing {
		c.peer.changed.Broadcast()
	}
	return n, nil
}

func (c *Conn) hasData() bool { return hasPassed(c.nextArrival()) && c.incoming[0].data != nil }

// awaitData returns nil when bytes can be read.
func (c *Conn) awaitData() error {
	for {
		if err := c.failure("read", c.readDeadline); err != nil {
			return err
		}
		next := c.nextArrival()
		switch {
		case hasPassed(next) && c.incoming[0].data == nil:
			return io.EOF
		case c.hasData():
			return nil
		case c.isReset():
			return c.takeReset("read", io.EOF)
		}
		waitUntil(&c.changed, c.readDeadline, next, c.resetArrival())
	}
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (n int, err error) {
	defer c.lock()()
	if c.owner.net.SpareMutexes {
		c.writers.addCaller(c.isChoked() || len(b) > c.room())
	}
	for c.writing {
		c.changed.Wait()
	}
	if c.isChoked() && c.writers.several {
		c.broken = true
		c.changed.Broadcast()
	}
	for {
		if err := c.writeFailure(); err != nil {
			return n, c.opError("write", err)
		}
		if size := min(len(b)-n, c.room()); size > 0 {
			c.send(slices.Clone(b[n : n+size]))
			n += size
		}
		if n == len(b) {
			return n, nil
		}
		if !c.writing {
			c.writing = true
			defer c.admitNextWriter()
		}
		waitUntil(&c.changed, c.writeDeadline, c.resetArrival())
	}
}

func (c *Conn) admitNextWriter() {
	c.writing = false
	c.changed.Broadcast()
}

func (c *Conn) writeFailure() error {
	if err := c.failure("write", c.writeDeadline); err != nil {
		return err
	}
	switch {
	case c.isReset():
		return c.takeReset("write", errWriteAfterReset)
	case c.writeShut:
		return os.NewSyscallError("write", syscall.EPIPE)
	}
	return nil
}

func (c *Conn) isChoked() bool { return c.owner.net.choked && !c.linked() }

// room returns the number of bytes that Write may send now.
func (c *Conn) room() int {
	switch {
	case c.writers.several || c.silence != nil:
		return sharedWindow - c.peer.queued
	case c.writers.repeats && c.isChoked():
		return 0
	}
	return window - c.peer.queued
}

// way returns how a packet travels that is sent to this end now.
func (c *Conn) way() Delivery {
	way := c.owner.net.shape(c.flow)
	way.Delay += c.delay
	return way
}

// inOrder returns the time at which a packet that is due at t arrives at this end.
func (c *Conn) inOrder(t time.Time) time.Time {
	if len(c.incoming) == 0 {
		return t
	}
	return later(t, c.incoming[len(c.incoming)-1].arrives)
}

func (c *Conn) send(data []byte) {
	to, narrow := c.peer, c.owner.net.narrow
	dropped := len(data) > mtu && (slices.Contains(narrow, c.Server()) || slices.Contains(narrow, to.Server()))
	to.queued += len(data)
	if data != nil {
		c.silenceIfChosen()
	}
	if c.silence != nil {
		c.noteLoss()
		return
	}
	way := to.way()
	arrives := time.Now().Add(way.Delay)
	if to.closed {
		if data != nil && !to.vanished {
			to.sendReset(later(arrives, to.heldUntil))
		}
		return
	}
	arrives = to.inOrder(arrives)
	if way.Split && len(data) >= 3 {
		for _, size := range []int{1, len(data) / 2} {
			to.incoming = append(to.incoming, packet{data: data[:size], arrives: arrives, dropped: dropped, endsRead: true})
			data = data[size:]
		}
	}
	to.incoming = append(to.incoming, packet{data: data, arrives: arrives, dropped: dropped})
	to.changed.Broadcast()
}

// sendReset resets the connection with a packet that leaves at the given time.
func (c *Conn) sendReset(leaves time.Time) {
	if to := c.peer; to.reset.arrives.IsZero() {
		to.reset.arrives = to.inOrder(leaves.Add(to.way().Delay))
		to.changed.Broadcast()
	}
}

// retransmit lets the dropped packets arrive at the next retransmission of the first one.
func (c *Conn) retransmit() {
	first := slices.IndexFunc(c.incoming, packet.isDropped)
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
func (c *Conn) finish() {
	if !c.writeShut {
		c.writeShut = true
		c.send(nil)
	}
}

// Close implements net.Conn. The peer still gets the data that were written before. If this end has unread
// data, the peer then gets a reset instead of the end of the stream.
func (c *Conn) Close() error {
	defer c.lock()()
	if c.released {
		return c.opError("close", net.ErrClosed)
	}
	c.released = true
	c.close(c.hasData())
	return nil
}

func (c *Conn) close(abort bool) {
	if c.closed {
		return
	}
	switch {
	case c.vanished:
	case abort:
		c.sendReset(time.Now())
	default:
		c.hangUp()
	}
	c.closed, c.incoming = true, nil
	delete(c.owner.net.conns, c)
	c.changed.Broadcast()
}

// hangUp ends the stream, and answers the bytes that are still under way with a reset.
func (c *Conn) hangUp() {
	c.finish()
	if c.queued > 0 {
		c.sendReset(later(time.Now(), c.nextArrival()))
	}
}

// CloseWrite ends the stream to the peer, like the method of net.TCPConn.
func (c *Conn) CloseWrite() error {
	defer c.lock()()
	bothEnded := c.writeShut && c.peer.writeShut
	switch {
	case c.released:
		return c.opError("close", net.ErrClosed)
	case c.closed || c.broken || c.isReset() || bothEnded:
		return c.opError("close", os.NewSyscallError("shutdown", syscall.ENOTCONN))
	}
	c.finish()
	c.changed.Broadcast()
	return nil
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.local }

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
	if c.released {
		return c.opError("set", net.ErrClosed)
	}
	change()
	c.changed.Broadcast()
	return nil
}

// The following methods make faults. They do nothing after Close.

// Peer returns the other end.
func (c *Conn) Peer() *Conn { return c.peer }

// Server returns the number of the server at this end.
func (c *Conn) Server() uint64 { return c.owner.server }

// IsOpen reports whether this end is not closed.
func (c *Conn) IsOpen() bool {
	defer c.lock()()
	return !c.closed
}

// Delay makes everything that is sent to this end from now on take d to arrive.
func (c *Conn) Delay(d time.Duration) { _ = c.set(func() { c.delay = d }) }

// Hold lets nothing arrive at this end for d. It does not shorten an earlier Hold.
func (c *Conn) Hold(d time.Duration) {
	_ = c.set(func() { c.heldUntil = later(c.heldUntil, time.Now().Add(d)) })
}

// Break makes Read and Write fail at this end. The peer notices nothing until this end is closed.
func (c *Conn) Break() { _ = c.set(func() { c.broken = true }) }
