package remote

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/wire"
)

var errRaftPort = errors.New("this is a member's Raft port, which does not speak HTTP: " +
	"use the URL at which your application serves admin.Handler, such as https://host:8000/raft/")

// A Raft port closes the connection of an HTTP client without an answer, as many other servers do. But if a connection
// makes the wrong choice about TLS, the port sends a refusal in its own protocol. That needs no certificate, and
// changes nothing in the member. The probes are the first bytes of such connections.
var probes = []string{
	"\x16\x03\x01\x01\x00\x01", // a TLS handshake, for a member without TLS
	"\x02\x00\x00\x00{}",       // a greeting, for a member with TLS
}

// probeTimeout limits how long the probes delay an error.
const probeTimeout = 2 * time.Second

// wentToRaftPort reports whether a request has failed with err because its server is the Raft port of a member.
// The probes take the same way as the request, so there are none through a proxy.
func (e *Endpoint) wentToRaftPort(request *http.Request, err error) bool {
	if failed, is := errors.AsType[*net.OpError](err); is && failed.Op == "dial" {
		return false
	}
	transport, is := e.Client.Transport.(*http.Transport)
	if !is || transport.DialContext == nil || usesProxy(transport, request) {
		return false
	}
	ctx, cancel := context.WithTimeout(request.Context(), probeTimeout)
	defer cancel()
	address := net.JoinHostPort(e.URL.Hostname(), cmp.Or(e.URL.Port(), e.URL.Scheme))
	return slices.ContainsFunc(probes, func(probe string) bool { return refusesAsMember(ctx, transport, address, probe) })
}

// UsesProxy reports whether requests go through a proxy that the environment names.
func (e *Endpoint) UsesProxy() bool {
	transport, is := e.Client.Transport.(*http.Transport)
	return is && usesProxy(transport, &http.Request{URL: e.URL})
}

func usesProxy(transport *http.Transport, request *http.Request) bool {
	if transport.Proxy == nil {
		return false
	}
	proxy, err := transport.Proxy(request)
	return proxy != nil || err != nil
}

func refusesAsMember(ctx context.Context, transport *http.Transport, address, probe string) bool {
	conn, err := transport.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, probe); err != nil {
		return false
	}
	if tcp, is := conn.(*net.TCPConn); is {
		_ = tcp.CloseWrite() // otherwise some servers wait for more
	}
	var answer wire.Answer
	return wire.ReadGreeting(conn, &answer) == nil && answer.Refused != ""
}
