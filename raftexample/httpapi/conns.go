package httpapi

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// conns limits the number of connections of a server. To make room for a new connection, it closes
// the one on which the server has waited longest for the client. So stuck clients cannot lock out
// new clients.
type conns struct {
	max int
	// closing is called for each connection that is closed to make room.
	closing func(net.Conn)

	mu   sync.Mutex
	open map[net.Conn]*connEntry
	// This list has the connections on which the server waits for the client, longest wait first.
	// The server may wait for a TLS handshake, for a request or the rest of one, or for the client
	// to read an answer.
	waiting list.List
}

type connEntry struct {
	conn net.Conn
	// The connection's element in conns.waiting. It is nil while the store works on a request from
	// this connection.
	place *list.Element
	// used is true after the client has begun to send a request.
	used bool
}

// unusedGrace is how long a shutdown waits for the first request on a connection. HTTP clients
// often open connections that they never use. http.Server.Shutdown alone would wait five seconds
// for these.
const unusedGrace = 200 * time.Millisecond

// connKey is the key of the *connGuard in the context of requests.
type connKey struct{}

// connGuard can protect a connection, so that the server does not close it at Options.MaxConns.
type connGuard struct {
	conns *conns
	conn  net.Conn
}

// NewServer returns a server for h. The server limits the size of headers, the number of
// connections, and the time for transferring headers, bodies and answers.
func NewServer(h *Handler) *http.Server {
	server := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 5 * time.Second,
		// WriteTimeout covers the time from the request's headers to the answer's last byte.
		WriteTimeout: h.opts.BodyTimeout + h.opts.Timeout + 20*time.Second,
		IdleTimeout:  2 * time.Minute,
		// This is enough for a URL with the longest key, percent-encoded.
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       newServerLog(h.log, "clients"),
	}
	LimitConns(server, h.opts.MaxConns, h.opts.Closed)
	return server
}

// LimitConns limits the number of connections of a server. The server's ErrorLog must come from the
// function ServerLog. The callback, unless it is nil, is called for each connection that is closed
// to make room.
func LimitConns(server *http.Server, limit int, closed func()) {
	log := server.ErrorLog.Writer().(*serverLog)
	c := &conns{max: limit, open: map[net.Conn]*connEntry{}, closing: func(conn net.Conn) {
		log.closed.warn("closed a connection because the connection limit is reached", "from", conn.RemoteAddr().String(), "limit", limit)
		if closed != nil {
			closed()
		}
	}}
	server.ConnState = c.changed
	server.RegisterOnShutdown(func() { time.AfterFunc(unusedGrace, c.endUnused) })
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, &connGuard{conns: c, conn: conn})
	}
}

// changed is the ConnState callback of the server.
func (c *conns) changed(conn net.Conn, state http.ConnState) {
	if state == http.StateNew {
		if left := c.add(conn); left != nil {
			c.closing(left)
			hangUp(left)
		}
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateActive, http.StateIdle:
		e, ok := c.open[conn]
		if !ok {
			return
		}
		e.used = true
		if e.place != nil {
			c.waiting.MoveToBack(e.place)
		}
	case http.StateHijacked, http.StateClosed:
		c.drop(conn)
	}
}

// add registers conn, and returns a connection that the caller must close to stay within the limit:
//   - nil if there is room;
//   - otherwise, the connection that has waited longest for its client;
//   - conn itself if all other connections are waiting for the store.
//
// add does not close the connection, because it holds mu, and a close may take long.
func (c *conns) add(conn net.Conn) (left net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.open) >= c.max {
		front := c.waiting.Front()
		if front == nil {
			return conn
		}
		left = front.Value.(*connEntry).conn
		c.drop(left)
	}
	e := &connEntry{conn: conn}
	e.place = c.waiting.PushBack(e)
	c.open[conn] = e
	return left
}

// endUnused closes the connections on which no request has begun.
func (c *conns) endUnused() {
	c.mu.Lock()
	var unused []net.Conn
	for conn, e := range c.open {
		if !e.used {
			unused = append(unused, conn)
		}
	}
	c.mu.Unlock()
	for _, conn := range unused {
		hangUp(conn)
	}
}

// drop removes the connection from c, but does not close it. The caller holds mu.
func (c *conns) drop(conn net.Conn) {
	e, ok := c.open[conn]
	if !ok {
		return
	}
	delete(c.open, conn)
	if e.place != nil {
		c.waiting.Remove(e.place)
		e.place = nil
	}
}

// hangUp closes a connection at once. A normal close of a TLS connection first sends an alert,
// which takes long if the client does not read.
func hangUp(conn net.Conn) {
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	_ = conn.Close() // an error does not matter
}

// protectConn keeps the request's connection from being closed to make room, until done is called.
// This ensures that the client gets the store's answer.
//
// At most three quarters of MaxConns can be protected; beyond that, ok is false. So even if the
// store is stuck, a quarter of the connections stays available for health checks.
func protectConn(ctx context.Context) (done func(), ok bool) {
	g, ok := ctx.Value(connKey{}).(*connGuard)
	if !ok {
		return func() {}, true
	}
	if !g.conns.keep(g.conn) {
		return nil, false
	}
	return func() { g.conns.letGo(g.conn) }, true
}

// keep protects the connection from being closed to make room for a new one. It returns false if
// too many connections are protected already.
func (c *conns) keep(conn net.Conn) (kept bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.open[conn]
	if !ok || e.place == nil {
		return true // the connection is already closed, or already protected
	}
	if len(c.open)-c.waiting.Len() >= c.max-c.max/4 {
		return false
	}
	c.waiting.Remove(e.place)
	e.place = nil
	return true
}

func (c *conns) letGo(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.open[conn]; ok && e.place == nil {
		e.place = c.waiting.PushBack(e)
	}
}
