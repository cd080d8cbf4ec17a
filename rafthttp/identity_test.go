package rafthttp

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
)

// tlsNet runs members that admit each other, with certificates of one CA.
type tlsNet struct {
	pipeNet
	t   *testing.T
	pki *pki
	// setup changes the Config of each member, and that of its server.
	setup func(n *tlsNet, cfg *Config, server *tls.Config)
}

// start takes the certificate as a common name, followed by its other names.
func (n *tlsNet) start(id uint64, host, certificate string) *member {
	names := strings.Fields(certificate)
	certs := []tls.Certificate{n.pki.issueTo(names[0], names[1:]...)}
	cfg := Config{
		ID: id, DialContext: n.dial, AdvertiseURL: "https://" + host, AdmitPeer: func(uint64, string) bool { return true },
		TLS: &tls.Config{Certificates: certs, RootCAs: n.pki.pool}, Snapshots: &fakeSink{},
		BackoffMin: 2 * time.Second, BackoffMax: 5 * time.Second, // each refused attempt costs a handshake
	}
	server := &tls.Config{Certificates: certs, ClientCAs: n.pki.pool, ClientAuth: tls.RequireAndVerifyClientCert}
	if n.setup != nil {
		n.setup(n, &cfg, server)
	}
	m := newMember(n.t, cfg, nil)
	l := &pipeListener{name: host + ":443", conns: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	n.listeners[l.name] = l
	n.mu.Unlock()
	m.url = cfg.AdvertiseURL
	go func() { _ = m.server.Serve(tls.NewListener(l, server)) }()
	n.t.Cleanup(m.stop)
	return m
}

func withTLSNet(t *testing.T, test func(*testing.T, *tlsNet)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { wait(time.Minute) }) // on a pipe, an alert waits for a reader
		test(t, &tlsNet{pipeNet: pipeNet{listeners: map[string]*pipeListener{}}, t: t, pki: newPKI(t)})
	})
}

// delivered returns the number of streams that carry a message from one member to another.
func delivered(from, to *member) (streams int) {
	wait(20 * time.Second)
	all := []*raftpb.Message{heartbeat(1), appendOf(1, 1), snapshotOf(1)}
	for _, m := range all {
		m.From, m.To = from.id, to.id
		before := len(to.raft.got(m.Type))
		from.Send([]*raftpb.Message{m})
		wait(20 * time.Second)
		streams += len(to.raft.got(m.Type)) - before
	}
	return streams
}

func requireTraffic(t *testing.T, flows bool, a, b *member) {
	t.Helper()
	want := map[bool]int{true: int(streamKinds)}[flows]
	require.Equal(t, want, delivered(a, b), "from member %d", a.id)
	require.Equal(t, want, delivered(b, a), "from member %d", b.id)
}

func (p *pki) verifyChain(raw []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(raw)
	if err == nil {
		_, err = cert.Verify(x509.VerifyOptions{Roots: p.pool})
	}
	return cert, err
}

func withVerifyPeer(_ *tlsNet, cfg *Config, _ *tls.Config) { cfg.VerifyPeer = verifyName }

func withServerName(_ *tlsNet, cfg *Config, _ *tls.Config) { cfg.TLS.ServerName = "cluster" }

// withCACheck verifies as replica/certs does for an IP address.
func withCACheck(n *tlsNet, cfg *Config, _ *tls.Config) {
	own := cfg.TLS.Certificates[0]
	cfg.TLS = &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil },
		InsecureSkipVerify:   true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			cert, err := n.pki.verifyChain(cs.PeerCertificates[0].Raw)
			if err == nil && cs.ServerName != "" && !strings.HasSuffix(cs.ServerName, ".example") {
				err = cert.VerifyHostname(cs.ServerName)
			}
			return err
		},
	}
}

func withSPIFFE(n *tlsNet, cfg *Config, server *tls.Config) {
	server.ClientAuth = tls.RequireAnyClientCert // and no callback, so that only the Transport checks
	cfg.TLS.InsecureSkipVerify = true
	cfg.TLS.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) error {
		cert, err := n.pki.verifyChain(raw[0])
		if err == nil && (len(cert.URIs) == 0 || !strings.HasPrefix(cert.URIs[0].Path, "/db/")) {
			err = errors.New("not a database")
		}
		return err
	}
}

// Member 1 runs on one.example. A process on two.example claims to be member 2.
func TestCertificateMustBeThatOfTheMember(t *testing.T) {
	tier.LongWithRace(t)
	const one, two = "member-1 one.example", "member-2 two.example"
	for _, tt := range []struct {
		name, one, two string
		setup          func(*tlsNet, *Config, *tls.Config)
		// Whether they connect if member 1 has the right URL, an old one, or none.
		known, moved, unknown bool
	}{
		{"one for all", "db one.example two.example", "db one.example two.example", nil, true, true, true},
		{"one for all, renewed for a new host", "db one.example", "db one.example two.example", nil, true, true, true},
		{"one for all, without host names", "db", "db", withCACheck, true, true, true},
		{"a shared wildcard", "member-1 *.example", "member-2 *.example", nil, true, true, true},
		{"one each, with VerifyPeer", one, two, withVerifyPeer, true, true, true},
		{"one each, with a server name", "member-1 cluster", "member-2 cluster", withServerName, true, true, true},
		{"one each, with SPIFFE", "- spiffe://x/db/1", "- spiffe://x/db/2", withSPIFFE, true, true, true},
		{"one each, with the old host too", one, two + " old.example", nil, true, true, false},
		{"one each, which looks like another service unless its host is known", one, two, nil, true, false, false},
		{"another service", one, "web web.example", withCACheck, false, false, false},
		{"another service with a wildcard", one, "web *.example", nil, false, false, false},
		{"another service, with VerifyPeer", one, "web two.example", withVerifyPeer, false, false, false},
		{"another service, with a server name", "member-1 cluster", "web two.example", withServerName, false, false, false},
		{"another service, with SPIFFE", "- spiffe://x/db/1", "- spiffe://x/web", withSPIFFE, false, false, false},
		{"another SPIFFE ID, if only the CA is checked", "- spiffe://x/db/1", "- spiffe://x/web", withCACheck, false, false, false},
		{"another member", one, "member-3 three.example", withCACheck, false, false, false},
	} {
		for url, flows := range map[string]bool{"https://two.example": tt.known, "https://old.example": tt.moved, "": tt.unknown} {
			t.Run(tt.name+"/"+url, func(t *testing.T) {
				withTLSNet(t, func(t *testing.T, n *tlsNet) {
					n.setup = tt.setup
					a := n.start(1, "one.example", tt.one)
					n.setup = func(n *tlsNet, cfg *Config, server *tls.Config) { // so that only member 1 refuses
						cfg.TLS.InsecureSkipVerify, cfg.VerifyPeer = true, func(uint64, tls.ConnectionState) error { return nil }
					}
					b := n.start(2, "two.example", tt.two)
					require.NoError(t, a.AddPeer(3, "https://three.example"))
					require.NoError(t, a.AddPeer(4, "https://127.0.0.1"))
					if url != "" {
						require.NoError(t, a.AddPeer(2, url))
					}
					require.NoError(t, b.AddPeer(1, a.url))
					requireTraffic(t, flows, a, b)
					require.Equal(t, flows, a.Stats().Refused[ReasonUnverified] == 0)
					require.Equal(t, flows || url != "", a.peer(2).ID == 2, "member 2 is a peer")
				})
			})
		}
	}
}

func TestSPIFFEIDNeedsTheCA(t *testing.T) {
	withTLSNet(t, func(t *testing.T, n *tlsNet) {
		n.setup = withSPIFFE
		a := n.start(1, "one.example", "- spiffe://x/db/1")
		trusted := n.pki
		n.pki = newPKI(t)
		b := n.start(2, "two.example", "- spiffe://x/db/1")
		n.pki = trusted
		require.NoError(t, b.AddPeer(1, a.url))
		requireTraffic(t, false, a, b)
	})
}

func TestMemberWithOwnCertificateJoinsMovesAndLeaves(t *testing.T) {
	withTLSNet(t, func(t *testing.T, n *tlsNet) {
		a, b := n.start(1, "one.example", "member-1 one.example"), n.start(2, "two.example", "member-2 two.example")
		require.NoError(t, b.AddPeer(1, a.url))
		requireTraffic(t, false, a, b)
		require.ErrorContains(t, b.peer(1).Control.LastError, "call AddPeer or set Config.VerifyPeer on member 1")
		require.NoError(t, a.AddPeer(2, b.url))
		requireTraffic(t, true, a, b)

		require.NoError(t, a.UpdatePeer(2, "https://former.example"), "as a replay of the log does")
		requireTraffic(t, true, a, b)

		b.stop()
		moved := n.start(2, "new.example", "member-2 new.example")
		require.NoError(t, moved.AddPeer(1, a.url))
		require.NoError(t, a.UpdatePeer(2, moved.url))
		requireTraffic(t, true, a, moved)

		a.raft.remove(2)
		a.RemovePeer(2)
		requireTraffic(t, false, a, moved)
		requireRefused(t, ReasonRemoved, moved.peer(1).Control.LastError)
	})
}

// All certificates of raftctl name 127.0.0.1, also those of other services.
func TestLoopbackNameCountsOnlyOnLoopback(t *testing.T) {
	ca := newPKI(t)
	own, other := ca.issueTo("member-2"), ca.issueTo("web")
	for _, tt := range []struct {
		cert             tls.Certificate
		from, serverName string
		accepted         bool
	}{
		{other, "127.0.0.1:1", "", true},
		{other, "192.0.2.9:1", "", false},
		{other, "192.0.2.9:1", "127.0.0.1", false},
		{own, "192.0.2.9:1", "", true},
	} {
		m := newMember(t, Config{ID: 2, DialContext: refuseToDial, TLS: &tls.Config{Certificates: []tls.Certificate{own}, ServerName: tt.serverName}}, nil)
		defer m.stop()
		require.NoError(t, m.AddPeer(1, "https://127.0.0.1:1"))
		leaf, err := ca.verifyChain(tt.cert.Certificate[0])
		require.NoError(t, err)
		chain := []*x509.Certificate{leaf}
		r := httptest.NewRequest("GET", Path, nil)
		r.Header, r.RemoteAddr = completed(hello{from: 1, kind: kindBulk}, 2).header(), tt.from
		r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
		in, err := m.accept(r)
		if tt.accepted {
			require.NoError(t, err)
			m.release(in)
		} else {
			requireRefused(t, ReasonUnverified, err)
		}
	}
}
