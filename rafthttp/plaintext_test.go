package rafthttp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func refuseToDial(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("connection refused")
}

func TestURLBeyondLoopbackNeedsCertificateOrPlaintext(t *testing.T) {
	for _, tt := range []struct {
		url     string
		cfg     Config
		refused bool
	}{
		{"http://two.example", Config{}, true},
		{"http://192.0.2.2:1", Config{}, true},
		{"http://0.0.0.0:1", Config{}, true},
		{"http://localhost.example", Config{}, true},
		{"https://two.example", Config{TLS: &tls.Config{}}, true},
		{"https://two.example", Config{TLS: &tls.Config{}, VerifyPeer: verifyName}, true},
		{"https://two.example", Config{TLS: &tls.Config{}, Plaintext: true}, false},
		{"https://two.example", Config{TLS: newPKI(t).client(1)}, false},
		{"http://two.example", Config{Plaintext: true}, false},
		{"http://two.example", Config{DialContext: refuseToDial}, false},
		{"http://LocalHost:1", Config{}, false},
		{"http://127.0.0.2:1", Config{}, false},
		{"http://[::1]:1", Config{}, false},
	} {
		cfg := tt.cfg
		cfg.ID, cfg.ClusterID, cfg.Raft = 1, testCluster, &fakeRaft{}
		stopped, err := New(cfg)
		require.NoError(t, err)
		stopped.Stop() // so that it dials nothing
		cfg.AdvertiseURL = tt.url
		_, err = cfg.withDefaults()
		for _, err := range []error{err, stopped.AddPeer(2, tt.url), stopped.UpdatePeer(2, tt.url)} {
			require.Equal(t, tt.refused, errors.Is(err, ErrURL) && strings.Contains(err.Error(), "Config.Plaintext"), "%s: %v", tt.url, err)
		}
	}
}

// addressedConn is a pipe that claims to lead to an address.
type addressedConn struct {
	net.Conn
	remote net.Addr
}

func (c addressedConn) RemoteAddr() net.Addr { return c.remote }

func tcpAddr(address string) net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))
}

func TestSenderWritesNothingInTheClearToOtherServers(t *testing.T) {
	for _, tt := range []struct {
		remote           net.Addr
		plaintext, flows bool
	}{
		{tcpAddr("192.0.2.2:1"), false, false},
		{tcpAddr("[fe80::2%eth0]:1"), false, false},
		{tcpAddr("192.0.2.2:1"), true, true},
		{tcpAddr("127.0.0.1:1"), false, true},
		{&net.UnixAddr{Name: "/run/two.sock"}, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &pipeNet{}
			a, b := n.member(t, 1, func(cfg *Config, _ *fakeRaft) {
				cfg.Plaintext = tt.plaintext
				cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
					c, err := n.dial(ctx, network, addr)
					return addressedConn{c, tt.remote}, err
				}
			}), n.member(t, 2)
			require.NoError(t, a.AddPeer(2, b.url))
			require.NoError(t, b.AddPeer(1, a.url))
			require.Equal(t, tt.flows, delivered(a, b) > 0, tt.remote)
			if !tt.flows {
				require.ErrorContains(t, a.peer(2).Bulk.LastError, "Config.Plaintext")
				require.True(t, isWrongSetup(a.peer(2).Bulk.LastError), "it is logged as a warning")
			}
		})
	}
}

// dialerTo returns a DialContext whose connections claim to lead to an address, and are closed.
func dialerTo(remote net.Addr, overTLS bool) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		if overTLS {
			return tls.Client(addressedConn{near, remote}, &tls.Config{ServerName: "proxy"}), far.Close()
		}
		return addressedConn{near, remote}, far.Close()
	}
}

func TestReceiverWithoutCertificatesServesOnlyItsOwnServer(t *testing.T) {
	const local, named = "http://127.0.0.1:1", "http://one.example"
	loopback, distant, unix := tcpAddr("127.0.0.1:1"), tcpAddr("192.0.2.1:1"), &net.UnixAddr{Name: "@"}
	toProxy := dialerTo(distant, true)
	for _, tt := range []struct {
		name     string
		cfg      Config
		peer     string // the URL that the receiver has for the sender
		from     net.Addr
		header   string
		accepted bool
	}{
		{"loopback", Config{}, local, loopback, "", true},
		{"another server", Config{}, local, distant, "", false},
		{"another server, with Plaintext", Config{Plaintext: true}, local, distant, "", true},
		{"another server, with TLS but no client certificate", Config{TLS: &tls.Config{}}, "https://127.0.0.1:1", distant, "", false},
		{"another server that bypasses the proxy", Config{DialContext: toProxy}, named, distant, "", false},
		{"a local proxy for a local sender", Config{}, local, loopback, "X-Forwarded-For: 127.0.0.1", true},
		{"a proxy that names its client", Config{}, local, loopback, "X-Forwarded-For: 127.0.0.1, 192.0.2.9", false},
		{"a proxy that follows RFC 7239", Config{}, local, loopback, `Forwarded: proto=http; For="[2001:db8::9]:1"`, false},
		{"a proxy, with Plaintext", Config{Plaintext: true}, local, loopback, "X-Real-Ip: 192.0.2.9", true},
		{"a proxy that ends TLS", Config{DialContext: toProxy}, named, loopback, "X-Real-Ip: 192.0.2.9", true},
		{"a proxy that ends TLS, before a new member", Config{DialContext: toProxy, AdvertiseURL: named}, "", loopback, "", true},
		{"Unix sockets", Config{DialContext: dialerTo(unix, false)}, named, unix, "", true},
		{"names for ports on loopback", Config{DialContext: dialerTo(loopback, false)}, named, loopback, "", true},
		{"a network in memory", Config{DialContext: refuseToDial}, named, pipeAddr("one:1"), "", true},
	} {
		for kind := range streamKinds {
			t.Run(tt.name+"/"+kind.String(), func(t *testing.T) {
				tt.cfg.ID, tt.cfg.AdmitPeer = 2, func(uint64, string) bool { return true }
				m := newMember(t, tt.cfg, nil)
				defer m.stop()
				if tt.peer != "" {
					require.NoError(t, m.AddPeer(1, tt.peer))
				}
				r := httptest.NewRequest("GET", local+Path, nil)
				r.Header, r.RemoteAddr, r.TLS = completed(hello{from: 1, kind: kind, url: local}, 2).header(), tt.from.String(), &tls.ConnectionState{}
				if name, value, found := strings.Cut(tt.header, ": "); found {
					r.Header.Set(name, value)
				}
				in, err := m.accept(r)
				if tt.accepted {
					require.NoError(t, err)
					m.release(in)
					return
				}
				requireRefused(t, ReasonUnverified, err)
				require.ErrorContains(t, err, "Config.Plaintext")
			})
		}
	}
}
