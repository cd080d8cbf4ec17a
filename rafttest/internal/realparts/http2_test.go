package realparts

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"math/big"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
)

// newHTTP2 returns a Transport whose client holds a mutex during each write.
func newHTTP2(dial Dialer) Transport {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	t := NewHTTP(dial).(*httpTransport)
	t.server.Protocols = &protocols
	t.server.ErrorLog = log.New(io.Discard, "", 0)
	connections := t.client.Transport.(*http.Transport)
	connections.Protocols = &protocols
	// Unlike in HTTP/1, a request that times out does not close a silent connection. An unanswered ping does.
	connections.HTTP2 = &http.HTTP2Config{SendPingTimeout: sendTimeout, PingTimeout: sendTimeout}
	return t
}

// newTLS returns a configuration for both ends. Its certificate is valid for the next day.
func newTLS(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	now := time.Now()
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: now, NotAfter: now.AddDate(0, 0, 1), DNSNames: []string{"member"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, RootCAs: roots, ServerName: "member",
		CurvePreferences: []tls.CurveID{tls.X25519}, // the fastest one
	}
}

// overTLS lets a member encrypt all its connections.
func overTLS(config *tls.Config, s rafttest.Server) rafttest.Server {
	dial := s.Dial
	s.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		raw, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, config)
		if err := conn.HandshakeContext(ctx); err != nil {
			_ = raw.Close()
			return nil, err
		}
		return struct{ net.Conn }{conn}, nil
	}
	s.Listener = opaqueListener{tls.NewListener(s.Listener, config)}
	return s
}

// opaqueListener hides from net/http that its connections have TLS.
type opaqueListener struct{ net.Listener }

func (l opaqueListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return struct{ net.Conn }{conn}, err
}

// largeValues makes snapshots that exceed the buffer of a connection with one writer.
func largeValues() *rafttest.Workload {
	key := func(r *mathrand.Rand, number uint64) []byte { return fmt.Appendf(nil, "k%d-%d", r.IntN(3), number/64) }
	command := func(r *mathrand.Rand, number uint64) []byte {
		return fmt.Appendf(key(r, number), "=%d%s", number, strings.Repeat(".", 16<<10))
	}
	return &rafttest.Workload{Command: command, Question: key, Model: rafttest.RegisterModel()}
}

// Only even seeds block writes during a partition.
func TestProgramPassesHTTP2(t *testing.T) {
	start, secure := parts{newHTTP2, pebbleOnFS}.start, newTLS(t)
	for name, p := range map[string]rafttest.Program{
		"plain":        {Start: start},
		"TLS":          {Start: func(s rafttest.Server) (rafttest.Process, error) { return start(overTLS(secure, s)) }},
		"large values": {Start: start, Workload: largeValues()},
	} {
		t.Run(name, func(t *testing.T) {
			if p.Workload != nil {
				tier.Long(t)
			}
			seeds := tier.Seeds(tier.Size(1, 4))
			p.Seed = 2 * seeds[0]
			p.Check(t, len(seeds))
		})
	}
}
