package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
)

const (
	// listenPause is the time between attempts to listen at an address that does not exist yet.
	listenPause = 500 * time.Millisecond
	// listenLogPause is the time between log lines about failed attempts.
	listenLogPause = 10 * time.Second
)

// listen opens the listeners for peers and clients.
func (m *Member) listen(ctx context.Context) (err error) {
	if m.peerListener == nil {
		if m.peerListener, err = m.listenAt(ctx, m.cfg.PeerAddr, "--listen-peer"); err != nil {
			return fmt.Errorf("cannot listen on the address for peers: %w", err)
		}
		m.warnIfHidden()
	}
	if m.clientListener == nil {
		if m.clientListener, err = m.listenAt(ctx, m.cfg.ClientAddr, "--listen-client"); err != nil {
			return fmt.Errorf("cannot listen on the address for clients: %w", err)
		}
	}
	if !m.cfg.Insecure {
		if err := m.security.checkReach(m.peerListener.Addr(), m.clientListener.Addr(), m.cfg.ClientTLS.CA); err != nil {
			return err
		}
	}
	m.peerListener, m.clientListener = m.security.overTLS(m.peerListener, m.clientListener)
	return nil
}

// warnIfHidden warns if this member has peers on other machines, but listens only at a loopback
// address. This happens if PeerAddr is the name of the machine, because some systems, such as
// Debian, map that name to a loopback address in /etc/hosts.
func (m *Member) warnIfHidden() {
	at, ok := m.peerListener.Addr().(*net.TCPAddr)
	own := hostOf(m.cfg.self())
	elsewhere := func(other api.Member) bool { return hostOf(other) != own }
	if ok && at.IP.IsLoopback() && net.ParseIP(own) == nil && slices.ContainsFunc(m.cfg.others(), elsewhere) {
		m.log.Warn("other servers cannot reach this member: its host name resolves to a loopback address on this server; give"+
			" --listen-peer with an address that they can reach",
			"name", own, "address", at.String(), "listen-peer", fmt.Sprintf(":%d", at.Port))
	}
}

// hostOf returns the host in the URL of a member, without the port.
func hostOf(m api.Member) string {
	u, err := url.Parse(m.URL)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// listenAt listens at addr. If a machine or pod has just started, the name or address in addr may
// not exist yet. In that case, listenAt retries until ctx ends. flag is the command-line flag that
// sets addr; the log lines mention it.
func (m *Member) listenAt(ctx context.Context, addr, flag string) (net.Listener, error) {
	var told time.Time
	for {
		listener, err := net.Listen("tcp", addr)
		if err == nil || !mayStillCome(err) {
			return listener, err
		}
		if time.Since(told) >= listenLogPause {
			told = time.Now()
			m.log.Warn("cannot listen on this member's address yet, retrying: if the address does not belong to this server, set"+
				" a local one with "+flag,
				"address", addr, "why", err)
		}
		if notify.Sleep(ctx, listenPause) != nil {
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// mayStillCome reports whether a later attempt to listen may succeed: the name is not known yet,
// or this machine does not have the address yet.
func mayStillCome(err error) bool {
	_, lookup := errors.AsType[*net.DNSError](err)
	return lookup || errors.Is(err, syscall.EADDRNOTAVAIL)
}
