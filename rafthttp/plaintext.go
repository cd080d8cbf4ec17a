package rafthttp

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/raft/raft/internal/sys/certname"
)

// Without client certificates, and without Config.Plaintext, a cluster must stay on one server. A remote address on
// loopback does not prove that, because a proxy on this server makes every stranger look local. So the URLs count, too.

const plaintextAdvice = "set Config.TLS with a client certificate, or Config.Plaintext if only trusted servers can reach the members"

// isConfined reports whether neither certificates nor the user allow peers on other servers.
func (c *Config) isConfined() bool { return !c.Plaintext && !c.requireClientCert() }

// parsePeerURL also refuses a URL that is certainly out of bounds. Config.DialContext may give a host any meaning, so
// then only the connection tells.
func (c *Config) parsePeerURL(raw string) (*url.URL, error) {
	u, err := parseURL(raw, c.TLS != nil)
	if err == nil && c.isConfined() && c.DialContext == nil && !isLoopback(u.Hostname()) {
		return nil, fmt.Errorf("%w: %q is not a loopback address: %s", ErrURL, raw, plaintextAdvice)
	}
	return u, err
}

// connect dials a peer. It refuses a connection that would carry messages to another server in the clear.
func (t *Transport) connect(ctx context.Context, base *url.URL) (net.Conn, error) {
	dial := t.cfg.DialContext
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	c, err := dial(ctx, "tcp", dialAddress(base))
	if err != nil {
		return nil, err
	}
	_, isTLS := c.(interface{ ConnectionState() tls.ConnectionState })
	if t.cfg.isConfined() && !isTLS && isRemoteIP(fmt.Sprint(c.RemoteAddr())) {
		abort(c)
		return nil, handshakeError{fmt.Errorf("%w: %q leads to %v, which is not a loopback address: %s",
			ErrURL, base, c.RemoteAddr(), plaintextAdvice)}
	}
	return c, nil
}

// checkOrigin refuses a request that may come from a stranger on another server.
func (t *Transport) checkOrigin(r *http.Request) error {
	// With a dialer of its own, the program may end TLS at proxies, which check their clients.
	if t.cfg.isConfined() && (isRemoteIP(r.RemoteAddr) || t.cfg.DialContext == nil && isForwarded(r.Header)) {
		return refusalWithAdvice(ReasonUnverified, "the sender is not on a loopback address, and the receiver demands no certificate; "+
			"on the receiver, %s", plaintextAdvice)
	}
	return nil
}

// isForwarded reports whether a proxy says that the request comes from another server.
func isForwarded(header http.Header) bool {
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded"} {
		for field := range strings.FieldsFuncSeq(strings.Join(header.Values(name), ","), func(r rune) bool { return r == ',' || r == ';' }) {
			if isRemoteIP(strings.Trim(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(field)), "for="), `"`)) {
				return true
			}
		}
	}
	return false
}

func isLoopback(host string) bool {
	return certname.IsCommon(host) || net.ParseIP(host).IsLoopback()
}

// isRemoteIP takes an address with or without a port. It is false for that of a Unix socket, or of a network in memory.
func isRemoteIP(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(cmp.Or(host, strings.Trim(address, "[]")))
	return err == nil && !ip.IsLoopback()
}
