package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

// Members share the port of the clients. A member sends an HTTP request, and after the answer, the
// connection belongs to Raft.
const (
	upgradeRequest = "GET /peer HTTP/1.1\r\nHost: locks\r\nConnection: Upgrade\r\nUpgrade: raft\r\n\r\n"
	upgradeAnswer  = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: raft\r\n\r\n"
)

// tunnel is the handler for such requests, and the Listener and Dial of a replica.Config.
type tunnel struct {
	addr   net.Addr
	tls    *tls.Config // nil without -tls
	gate   *gate
	conns  chan net.Conn
	closed <-chan struct{}
	close  func()
}

func newTunnel(addr net.Addr, config *tls.Config, members *gate) *tunnel {
	open, cancel := context.WithCancel(context.Background())
	return &tunnel{addr: addr, tls: config, gate: members, conns: make(chan net.Conn), closed: open.Done(), close: cancel}
}

func (t *tunnel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "raft" {
		http.Error(w, "this path is only for Raft connections between members", http.StatusBadRequest)
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack() // nothing is buffered: Dial waits for the answer
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = io.WriteString(conn, upgradeAnswer) // the member notices a broken connection
	select {
	case t.conns <- conn:
	case <-t.closed:
		_ = conn.Close()
	}
}

func (t *tunnel) Accept() (net.Conn, error) {
	select {
	case conn := <-t.conns:
		return conn, nil
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

func (t *tunnel) Close() error { t.close(); return nil }

func (t *tunnel) Addr() net.Addr { return t.addr }

func (t *tunnel) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := t.connect(ctx, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer := make([]byte, len(upgradeAnswer))
	if _, err = io.WriteString(conn, upgradeRequest); err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	if string(answer) == upgradeAnswer {
		return conn, nil
	}
	_ = conn.Close()
	if bytes.HasPrefix(answer, []byte("HTTP/1.1 403 ")) {
		return nil, fmt.Errorf("%s takes this member for a client: its certificate must name the host in -address, "+
			"and that address must be in the other's -peers, or be added by \"raftctl members add\"", address)
	}
	return nil, errors.Join(fmt.Errorf("%s is not a cluster member, or its -tls differs from this member's: "+
		"the handshake response was %q", address, bytes.TrimRight(answer, "\x00")), err)
}

// connect opens a connection, and checks the certificate of its other end.
func (t *tunnel) connect(ctx context.Context, address string) (net.Conn, error) {
	if t.tls == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	conn, err := (&tls.Dialer{Config: t.tls}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if err := t.gate.checkDialed(address, conn.(*tls.Conn)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
