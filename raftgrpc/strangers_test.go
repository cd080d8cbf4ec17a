package raftgrpc_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"regexp"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/replica"
)

// meeting is a caller that claims to be member 1, at the server of member 2. The caller's own checks are off.
type meeting struct {
	name string
	// The receiver. Without serverTLS, its gRPC server has no credentials.
	memberTLS, serverTLS *tls.Config
	plaintext            bool
	// The caller: the TLS inside its streams, and that of gRPC.
	inner, outer *tls.Config
	distant      bool
	// refusal matches the caller's error. It is empty if the caller counts as member 1.
	refusal string
}

const hostOne, hostTwo = "one.test", "two.test"

func meetings(t *testing.T) []meeting {
	issue := newCA(t)
	one, two, client := issue("one.test"), issue("two.test"), issue("client.test")
	foreign := one.Clone() // it trusts the members' CA
	foreign.GetClientCertificate = newCA(t)("one.test").GetClientCertificate
	foreign.Certificates = nil
	// The server of a public API, and a client of that.
	public, anonymous := &tls.Config{GetCertificate: two.GetCertificate}, &tls.Config{InsecureSkipVerify: true}
	withoutCertificate := one.Clone()
	withoutCertificate.Certificates = nil
	withoutCertificate.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tls.Certificate{}, nil }
	const (
		alert    = "remote error: tls"
		stranger = `certificate does not name (the host in )?\\?"one\.test` // and not the caller's warning about itself
	)
	return []meeting{
		{name: "member", memberTLS: two, serverTLS: two, inner: one, outer: one, distant: true},
		{name: "client of the same CA", memberTLS: two, serverTLS: two, inner: client, outer: client, distant: true, refusal: stranger},
		{name: "client of the same CA, through a local proxy", memberTLS: two, inner: client, refusal: stranger},
		{name: "member, through a local proxy", memberTLS: two, inner: one},
		{name: "member at a public API", memberTLS: two, serverTLS: public, inner: one, outer: anonymous, distant: true},
		{name: "no certificate", memberTLS: two, serverTLS: public, inner: withoutCertificate, outer: anonymous, distant: true, refusal: alert},
		{name: "another CA", memberTLS: two, serverTLS: public, inner: foreign, outer: anonymous, distant: true, refusal: alert},
		{name: "no TLS inside", memberTLS: two, serverTLS: two, outer: client, distant: true, refusal: "requires it|HTTP request to an HTTPS server"},
		{name: "another server, with Plaintext", plaintext: true, distant: true},
	}
}

func (m meeting) serve(server *grpc.Server, l net.Listener) {
	if m.distant {
		l = distant{l}
	}
	go server.Serve(l)
}

func (m meeting) dialOptions() []grpc.DialOption {
	security := insecure.NewCredentials()
	if m.outer != nil {
		security = credentials.NewTLS(m.outer)
	}
	return []grpc.DialOption{grpc.WithTransportCredentials(security)}
}

func (m meeting) check(t *testing.T, err error) {
	if m.refusal == "" {
		require.NoError(t, err)
	} else {
		require.Error(t, err)
		require.Regexp(t, m.refusal, err.Error())
	}
}

// introduce returns nil if a Transport with the receiver's Config accepts the caller.
func (m meeting) introduce(t *testing.T, receiver raftgrpc.Config) error {
	l := listen(t)
	receiver.ID, receiver.TLS, receiver.Plaintext = 2, m.memberTLS, m.plaintext
	receiver.ClusterID = cmp.Or(receiver.ClusterID, 7)
	receiver.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	two := newEndpoint(t, receiver, newServer(m.serverTLS))
	require.NoError(t, two.AddPeer(1, hostOne+":1"))
	m.serve(two.server, l)

	caller := raftgrpc.Config{ID: 1, ClusterID: 7, TLS: m.inner, Plaintext: true}
	caller.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dialLoopback(ctx, address) }
	one := newEndpoint(t, caller, grpc.NewServer(), m.dialOptions()...)
	require.NoError(t, one.AddPeer(2, addressOf(hostTwo, l)))
	one.Send(heartbeat())
	eventually(t, func() bool {
		_, err := one.control()
		return err != nil || len(two.messages) > 0
	})
	_, err := one.control()
	require.Equal(t, err == nil, len(two.messages) > 0)
	return err
}

func TestOnlyMembersReachTheCore(t *testing.T) {
	for _, m := range meetings(t) {
		t.Run(m.name, func(t *testing.T) { m.check(t, m.introduce(t, raftgrpc.Config{})) })
	}
}

// A proxy on loopback may add no header, so nothing tells its callers from local members.
func TestCoreNeedsTLSOrPlaintext(t *testing.T) {
	onlyForServers := &tls.Config{GetCertificate: newCA(t)("two.test").GetCertificate}
	for _, secure := range []*tls.Config{nil, onlyForServers} {
		server := grpc.NewServer()
		_, err := raftgrpc.New(server, raftgrpc.Config{ID: 1, ClusterID: 7, Raft: &endpoint{}, TLS: secure, AdvertiseURL: "localhost:1"})
		require.ErrorIs(t, err, rafthttp.ErrConfig)
		require.ErrorContains(t, err, "or Config.Plaintext")
		require.Empty(t, server.GetServiceInfo())
	}
}

func TestCoreRefusesAnotherCluster(t *testing.T) {
	require.ErrorContains(t, meeting{plaintext: true}.introduce(t, raftgrpc.Config{ClusterID: 8}), "wrong-cluster")
}

// The server and the Transport share a configuration that asks clients for no certificate.
func TestCoreDemandsCertificatesThatTheServerDoesNot(t *testing.T) {
	issue := newCA(t)
	files := issue("two.test")
	own, err := files.GetCertificate(&tls.ClientHelloInfo{})
	require.NoError(t, err)
	chosen, err := files.GetConfigForClient(&tls.ClientHelloInfo{})
	require.NoError(t, err)
	roots := chosen.ClientCAs
	shared := &tls.Config{Certificates: []tls.Certificate{*own}, RootCAs: roots}
	for _, m := range []meeting{{name: "one.test"}, {name: "client.test", refusal: "certificate does not name"}} {
		m.memberTLS, m.serverTLS, m.distant = shared, shared, true
		m.inner = issue(m.name)
		m.outer = m.inner
		m.check(t, m.introduce(t, raftgrpc.Config{}))
	}
}

// An accepted caller forms a cluster with member 2. A refused one logs why.
func TestOnlyMembersReachReplica(t *testing.T) {
	for _, m := range meetings(t) {
		t.Run(m.name, func(t *testing.T) {
			first, second := listen(t), listen(t)
			members := map[uint64]string{1: addressOf(hostOne, first), 2: addressOf(hostTwo, second)}

			receiver := replica.Config{ID: 2, Members: members, TLS: m.memberTLS, Plaintext: m.plaintext, Dial: dialLoopback}
			server := newServer(m.serverTLS)
			two := openMember(t, server, receiver, grpc.WithTransportCredentials(insecure.NewCredentials()))
			m.serve(server, second)

			refusals := &matches{pattern: regexp.MustCompile(m.refusal)}
			caller := replica.Config{ID: 1, Members: members, TLS: m.inner, Plaintext: m.inner == nil, Dial: dialLoopback}
			caller.Logger = slog.New(slog.NewTextHandler(refusals, &slog.HandlerOptions{Level: slog.LevelDebug}))
			server = grpc.NewServer()
			one := openMember(t, server, caller, m.dialOptions()...)
			if m.refusal != "" {
				eventually(t, refusals.found.Load)
				return
			}
			go server.Serve(first)
			require.NoError(t, errors.Join(one.Bootstrap(t.Context()), two.Bootstrap(t.Context())))
			add(t, one)
		})
	}
}

// matches notices a log line that matches a pattern.
type matches struct {
	pattern *regexp.Regexp
	found   atomic.Bool
}

func (m *matches) Write(line []byte) (int, error) {
	if m.pattern.Match(line) {
		m.found.Store(true)
	}
	return len(line), nil
}
