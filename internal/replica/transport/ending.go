package transport

import (
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A program may bring a listener, a Dial and connections that ignore their context or Close. Nothing in this
// package waits for them without a limit.
const (
	// closePatience limits the wait for the Close of a connection.
	closePatience = time.Second
	// endPatience limits the wait for all goroutines, when the host ends.
	endPatience = 3 * time.Second
)

// crew counts goroutines by what they do.
type crew struct {
	mu      sync.Mutex
	running map[string]int
	idle    chan struct{} // closed when the last one has ended; nil if no caller waits
}

// The jobs of a crew, as a warning names them.
const (
	jobAccept     = "Accept of Config.Listener"
	jobUnlisten   = "Close of Config.Listener"
	jobDial       = "Config.Dial"
	jobConnection = "a connection"
)

// start calls f in a new goroutine.
func (c *crew) start(job string, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		c.running = map[string]int{}
	}
	c.running[job]++
	go func() {
		defer c.ended(job)
		f()
	}()
}

func (c *crew) ended(job string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running[job]--
	if c.running[job] == 0 {
		delete(c.running, job)
	}
	if len(c.running) == 0 && c.idle != nil {
		close(c.idle)
		c.idle = nil
	}
}

// wait waits until all goroutines have ended, but at most for endPatience. It returns the jobs that are left.
func (c *crew) wait() (left []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.running) == 0 {
		return nil
	}
	idle := make(chan struct{})
	c.idle = idle
	c.mu.Unlock()
	select {
	case <-idle:
	case <-time.After(endPatience):
	}
	c.mu.Lock()
	return slices.Sorted(maps.Keys(c.running))
}

// hangUp closes a connection. If Close hangs or does nothing, a deadline ends the reads and writes.
func hangUp(conn net.Conn) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = conn.Close()
	}()
	select {
	case <-closed:
	case <-time.After(closePatience):
	}
	_ = conn.SetDeadline(time.Now()) // fails if Close has worked
}

// closable is a connection whose Close always ends its use, also in a loop that sets new deadlines.
type closable struct {
	net.Conn
	// closes is Conn, or the connection below its TLS.
	closes net.Conn
	closed atomic.Bool
	done   chan struct{} // closed when the first Close has ended
}

func newClosable(conn, closes net.Conn) *closable {
	return &closable{Conn: conn, closes: closes, done: make(chan struct{})}
}

func (c *closable) Close() error {
	if again := c.closed.Swap(true); !again {
		hangUp(c.closes)
		close(c.done)
	}
	<-c.done
	return nil
}

func (c *closable) Read(b []byte) (int, error) {
	if c.closed.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Read(b)
}

func (c *closable) Write(b []byte) (int, error) {
	if c.closed.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}
