package replica_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
)

// newTLS returns a configuration with a self-signed certificate. It is valid for 127.0.0.1, and for
// members 1 to 3 of a rafttest.Network.
func newTLS(t *testing.T) *tls.Config {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		DNSNames:    []string{"member-1", "member-2", "member-3"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: cert}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

func TestTLSBetweenMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := newTLS(t)
		c := newCluster(t, 3, func(cfg *replica.Config) {
			cfg.TLS, cfg.Plaintext, cfg.SnapshotBytes = secret, false, 400
		})
		for i := range 50 {
			c.addAndSettle(1, i+1)
			if i == 0 {
				c.stop(3)
				time.Sleep(time.Second) // the leader keeps its log for a member that it has just heard
			}
		}
		c.Start(3) // member 3 needs a snapshot
		ctx := within(t, 20*time.Second)
		require.NoError(t, c.Member(3).Read(ctx, func(c Counters) { assert.Equal(t, 50, c["visits"]) }))
		assert.NotZero(t, c.Member(3).Metrics().SnapshotsReceived)

		// A member with another certificate cannot connect.
		c.stop(3)
		c.Start(3, func(cfg *replica.Config) { cfg.TLS = newTLS(t) })
		require.Error(t, c.Member(3).Read(within(t, 500*time.Millisecond), func(Counters) {}))
	})
}

// In each case, member 1 has the given configuration. A member of its own authority must get in, and
// one of another authority must get neither in nor be dialed, although it trusts member 1.
func TestTLSChecksEachConnection(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *tls.Config)
		unsafe bool
	}{
		"a pool":   {change: func(*tls.Config) {}},
		"no names": {change: func(c *tls.Config) { c.InsecureSkipVerify = true }},
		"a callback": {change: func(c *tls.Config) {
			pool := c.RootCAs
			c.RootCAs, c.ClientCAs, c.ClientAuth, c.InsecureSkipVerify = nil, nil, tls.RequireAnyClientCert, true
			c.VerifyConnection = func(s tls.ConnectionState) error {
				_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool})
				return err
			}
		}},
		"a configuration for each client": {change: func(c *tls.Config) {
			each := c.Clone()
			c.ClientAuth, c.GetConfigForClient = tls.NoClientCert, func(*tls.ClientHelloInfo) (*tls.Config, error) { return each, nil }
		}},
		"an unsafe one": {unsafe: true, change: func(c *tls.Config) {
			each := &tls.Config{Certificates: c.Certificates}
			c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return each, nil }
		}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			own, other := newTLS(t), newTLS(t)
			var log logText
			c := planCluster(t, 2, func(cfg *replica.Config) {
				cfg.TLS, cfg.Plaintext = own.Clone(), false
				cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			})
			c.Start(1, func(cfg *replica.Config) { tt.change(cfg.TLS) })
			c.Start(2, func(cfg *replica.Config) { cfg.TLS.Certificates = other.Certificates })
			c.waitsFor(1, "no response from member 2")
			c.waitsFor(2, "no response from member 1")
			require.False(t, log.has("msg=connected"))
			require.Equal(t, tt.unsafe, log.has("GetConfigForClient is not safe"))
			if !tt.unsafe {
				c.stop(2)
				c.Start(2)
				c.add(1, 1)
			}
		})
	}
}

// Member 2 has an accepted certificate, but not its own.
func TestTLSTiesCertificatesToMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secrets, pool := map[uint64]*tls.Config{1: newTLS(t), 2: newTLS(t), 3: newTLS(t)}, x509.NewCertPool()
		var log logText
		c := planCluster(t, 2, func(cfg *replica.Config) {
			cfg.TLS, cfg.Plaintext = secrets[cfg.ID].Clone(), false
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			cfg.TLS.RootCAs, cfg.TLS.ClientCAs = pool, pool
			cfg.VerifyMember = func(id uint64, certificate *x509.Certificate) error {
				if !certificate.Equal(secrets[id].Certificates[0].Leaf) {
					return errors.New("it is somebody else's")
				}
				return nil
			}
		})
		for _, secret := range secrets {
			pool.AddCert(secret.Certificates[0].Leaf)
		}
		c.Start(1)
		c.Start(2, func(cfg *replica.Config) { cfg.TLS.Certificates = secrets[3].Certificates })
		c.waitsFor(1, "no response from member 2")
		require.Eventually(t, func() bool { return log.has(`why="the certificate is not that of member 2: it is somebody else's"`) }, 20*time.Second, time.Millisecond)
		require.False(t, log.has("msg=connected"))
		c.stop(2)
		c.Start(2)
		c.add(1, 1)
	})
}

// A program may set options of the socket in its callbacks.
func TestTLSCallbacksGetTheAcceptedConnection(t *testing.T) {
	secret, conns := newTLS(t), make(chan net.Conn, 100)
	secret.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.Conn != nil {
			conns <- hello.Conn
		}
		return nil, nil
	}
	address := ports.Reserve(t)
	m, err := replica.Open(t.Context(), replica.Config{Dir: t.TempDir(), ID: 1, Members: map[uint64]string{1: address}, TLS: secret}, Counters{})
	require.NoError(t, err)
	defer m.Close()
	conn, err := tls.Dial("tcp", address, secret)
	require.NoError(t, err)
	defer conn.Close()
	require.IsType(t, &net.TCPConn{}, <-conns)
}

// Open connections outlast their certificates. So the connections decide whether a member may stop, and no date does.
func TestStopWithExpiredCertificates(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		age             time.Duration
		breaks, mayStop bool
	}{
		"all connections last":        {age: 61 * time.Minute, mayStop: true},
		"an idle one breaks":          {age: 61 * time.Minute, breaks: true},
		"it breaks before the expiry": {age: time.Minute, breaks: true, mayStop: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			secure := newTLS(t)
			time.Sleep(tt.age - min(tt.age, 2*time.Minute))
			var bulk atomic.Value // the last connection from member 2 to member 3
			c := newCluster(t, 3, slowTicks, func(cfg *replica.Config) {
				cfg.TLS, cfg.Plaintext = secure, false
				wrapsDialed(func(conn net.Conn) net.Conn {
					if cfg.ID == 2 && strings.HasPrefix(conn.RemoteAddr().String(), "member-3") {
						bulk.Store(conn)
					}
					return conn
				})(cfg)
			})
			require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
			time.Sleep(2 * time.Minute)
			if tt.breaks {
				require.NoError(t, bulk.Load().(net.Conn).Close())
				time.Sleep(time.Second)
			}
			all := c.Member(1).Survey(within(t, time.Minute))
			require.Equal(t, tt.mayStop, all[0].MustStay == "", all[0].MustStay)
			if !tt.mayStop {
				require.Regexp(t, "connection for commands to member 3.*certificate", all[1].Warnings)
				return
			}
			c.stop(1)
			c.add(2, 1)
			c.add(3, 2)
		})
	}
}
