package tunnel

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// maxData lets a Chunk fit into one frame of HTTP/2. The receiver sees no byte of a Chunk before the last one,
	// so on a slow link, a large one would look like silence.
	maxData = 16<<10 - 16
	// window limits the cost of the chunks that the receiver has not consumed. gRPC's own flow control is not
	// enough: grpc.Server.ServeHTTP has none, and buffers all that arrives.
	window = 4 << 20
	// overhead is about the memory of a Chunk besides its data.
	overhead = 64
	// linger is how long a dialled connection may take to deliver its last bytes after Close.
	linger = time.Second
)

var errOverrun = errors.New("raftgrpc: the peer has sent more than its flow control window allows")

func cost(data []byte) int { return len(data) + overhead }

// stream is either side of a gRPC stream.
type stream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// conn is a net.Conn over a stream. A Write that times out may break the connection, as with TLS.
type conn struct {
	local, remote net.Addr
	// abort ends the stream, and with it all calls of its methods. It does not block.
	abort func()

	mu     sync.Mutex
	stream stream // nil until run is called
	closed bool
	ended  error // why nothing more arrives: io.EOF after an orderly end

	reads    waiters
	arrived  [][]byte
	offset   int // the bytes of arrived[0] that were read
	unpaid   int // the cost of the chunks that have arrived, and were not credited yet
	consumed int // the part of unpaid that Read has finished with

	writes  waiters
	credit  int
	broken  bool // a Write has met the peer's close
	writing bool // a Write has begun
	sending bool // the stream is in use for sending, or not open yet
}

// waiters holds the calls of Read, or those of Write.
type waiters struct {
	sync.Cond
	deadline time.Time
	timer    *time.Timer
}

func (w *waiters) expired() bool { return !w.deadline.IsZero() && time.Until(w.deadline) <= 0 }

func newConn(local, remote net.Addr, abort func()) *conn {
	c := &conn{local: local, remote: remote, abort: abort, credit: window, sending: true}
	c.reads.L = &c.mu
	c.writes.L = &c.mu
	return c
}

// run receives from s until it ends. It never waits for Read, so credits pass unread data.
func (c *conn) run(s stream) {
	c.mu.Lock()
	c.stream = s
	c.sending = false
	c.writes.Broadcast()
	c.mu.Unlock()
	for {
		var chunk Chunk
		err := s.RecvMsg(&chunk)
		if err == nil {
			err = c.receive(&chunk)
		}
		if err != nil {
			c.end(err)
			return
		}
	}
}

func (c *conn) receive(chunk *Chunk) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if chunk.Credit > 0 {
		c.credit += int(min(chunk.Credit, uint32(window-c.credit)))
		c.writes.Broadcast()
	}
	if len(chunk.Data) == 0 || c.closed {
		return nil
	}
	if c.unpaid += cost(chunk.Data); c.unpaid > window {
		return errOverrun
	}
	c.arrived = append(c.arrived, chunk.Data)
	c.reads.Broadcast()
	return nil
}

// end ends the stream. Read returns what has arrived, and then the first cause.
func (c *conn) end(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(cause)
}

func (c *conn) endLocked(cause error) {
	c.ended = cmp.Or(c.ended, cause)
	c.abort()
	c.reads.Broadcast()
	c.writes.Broadcast()
}

func (c *conn) Read(b []byte) (n int, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case c.reads.expired():
			return 0, os.ErrDeadlineExceeded
		case len(c.arrived) > 0 || len(b) == 0:
			return c.consume(b), nil
		case c.ended != nil:
			return 0, c.ended
		}
		c.reads.Wait()
	}
}

func (c *conn) consume(b []byte) (n int) {
	for n < len(b) && len(c.arrived) > 0 {
		first := c.arrived[0]
		copied := copy(b[n:], first[c.offset:])
		n += copied
		if c.offset += copied; c.offset == len(first) {
			c.consumed += cost(first)
			c.arrived[0] = nil
			c.arrived = c.arrived[1:]
			c.offset = 0
		}
	}
	if c.consumed >= window/4 {
		go c.grant(c.consumed)
		c.consumed = 0
	}
	return n
}

// grant gives the peer credit.
func (c *conn) grant(credit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaitStream() && !c.closed {
		c.unpaid -= credit
		c.send(&Chunk{Credit: uint32(credit)})
	}
}

// awaitStream waits until the stream is free for sending. It returns false if the stream has ended.
func (c *conn) awaitStream() bool {
	for c.sending && c.ended == nil {
		c.writes.Wait()
	}
	return c.ended == nil
}

// send releases mu meanwhile. If it fails, the stream has ended, and run learns why.
func (c *conn) send(chunk *Chunk) (sent bool) {
	c.sending = true
	c.mu.Unlock()
	err := c.stream.SendMsg(chunk)
	c.mu.Lock()
	c.sending = err != nil
	c.writes.Broadcast()
	return err == nil
}

// Write succeeds once more after the peer has closed, as with TCP. So the caller goes on to read the peer's reason,
// such as an alert of TLS.
func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := c.write(b)
	if err == io.ErrClosedPipe && !c.broken {
		c.broken = true
		return len(b), nil
	}
	return n, err
}

func (c *conn) write(b []byte) (n int, _ error) {
	if err := c.awaitWrite(func() bool { return !c.writing }); err != nil {
		return 0, err
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.writes.Broadcast()
	}()
	for n < len(b) {
		data := b[n:min(len(b), n+maxData)]
		if err := c.awaitWrite(func() bool { return !c.sending && c.credit >= cost(data) }); err != nil {
			return n, err
		}
		c.credit -= cost(data)
		if sent := c.send(&Chunk{Data: data}); sent { // SendMsg encodes a copy before it returns
			n += len(data)
		}
	}
	return n, nil
}

func (c *conn) awaitWrite(ready func() bool) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case c.writes.expired():
			return os.ErrDeadlineExceeded
		case c.ended == io.EOF:
			return io.ErrClosedPipe
		case c.ended != nil:
			return c.ended
		case ready():
			return nil
		}
		c.writes.Wait()
	}
}

// Close does not wait. The peer still gets the bytes of finished writes, if the network works.
func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.closed = true
	c.arrived = nil
	c.reads.Broadcast()
	for _, w := range []*waiters{&c.reads, &c.writes} {
		if w.timer != nil {
			w.timer.Stop()
		}
	}
	// A server sends its queued data after the handler has returned. A client that cancels its stream does not.
	if client, ok := c.stream.(interface{ CloseSend() error }); ok && !c.writing && c.ended == nil {
		go c.finish(client.CloseSend)
	} else {
		c.endLocked(net.ErrClosed)
	}
	return nil
}

// finish lets the server end the stream, once it has received everything.
func (c *conn) finish(closeSend func() error) {
	limit := time.AfterFunc(linger, func() { c.end(net.ErrClosed) })
	defer limit.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaitStream() {
		c.mu.Unlock()
		_ = closeSend() // it never fails
		c.mu.Lock()
	}
	for c.ended == nil {
		c.writes.Wait()
	}
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadline(&c.reads, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.writes, t) }

func (c *conn) setDeadline(w *waiters, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	w.deadline = t
	switch {
	case t.IsZero(): // if the timer still fires, it finds nothing expired
	case w.timer == nil:
		w.timer = time.AfterFunc(time.Until(t), func() { c.expire(w) })
	default:
		w.timer.Reset(time.Until(t))
	}
	return nil
}

func (c *conn) expire(w *waiters) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed || w.deadline.IsZero():
	case !w.expired(): // the deadline has just moved, or the wall clock has
		w.timer.Reset(time.Until(w.deadline))
	case w == &c.writes && c.writing && c.sending: // nothing else interrupts SendMsg
		c.endLocked(os.ErrDeadlineExceeded)
	default:
		w.Broadcast()
	}
}
