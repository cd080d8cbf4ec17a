//go:build slow

package replica_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// issue returns a configuration with a certificate that the one in authority has signed.
func issue(t *testing.T, authority *tls.Config, change func(*x509.Certificate)) *tls.Config {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	signer := authority.Certificates[0]
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), NotAfter: signer.Leaf.NotAfter, DNSNames: signer.Leaf.DNSNames, IPAddresses: signer.Leaf.IPAddresses,
	}
	change(template)
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, &key.PublicKey, signer.PrivateKey)
	require.NoError(t, err)
	c := authority.Clone()
	c.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
	return c
}

func expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }

// lastError returns what a member says about its connection to another one.
func lastError(m *counterMember, of uint64) string {
	for _, other := range m.Status().Members {
		if other.ID == of {
			return other.LastError
		}
	}
	return "no such member"
}

// In each case, member 2 has a mistake. The cause must be in the error of a call, in the Status, and in
// one warning, both while the cluster is founded and after a restart.
func TestUnreachableMemberIsExplained(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	type mistake = func(t *testing.T, cfg *replica.Config)
	certificate := func(change func(*x509.Certificate)) mistake {
		return func(t *testing.T, cfg *replica.Config) { cfg.TLS = issue(t, cfg.TLS, change) }
	}
	dialFails := func(err error) mistake {
		return func(_ *testing.T, cfg *replica.Config) {
			cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, err }
		}
	}
	for name, tt := range map[string]struct {
		mistake mistake
		on      uint64 // the member that is asked
		want    string
	}{
		"expired":                 {certificate(expired), 1, "expired.*renew the certificate"},
		"its own has expired":     {certificate(expired), 2, "expired certificate; that member rejects the certificate of this one"},
		"another name":            {certificate(func(c *x509.Certificate) { c.DNSNames = []string{"other"} }), 1, "not member-2; the certificate of that member must name the host"},
		"only for clients":        {certificate(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }), 1, "both server and client"},
		"only for servers":        {certificate(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }), 2, "allow client authentication"},
		"another authority":       {func(t *testing.T, cfg *replica.Config) { cfg.TLS = newTLS(t) }, 1, "unknown authority.*RootCAs"},
		"the other has no TLS":    {func(_ *testing.T, cfg *replica.Config) { cfg.TLS = nil }, 1, "has no TLS: set TLS on all members"},
		"this one has no TLS":     {func(_ *testing.T, cfg *replica.Config) { cfg.TLS = nil }, 2, "set TLS on all members"},
		"an unknown name":         {dialFails(&net.DNSError{Err: "no such host", Name: "member-1", IsNotFound: true}), 2, "no such host; the name does not resolve"},
		"no descriptors":          {dialFails(os.NewSyscallError("socket", syscall.EMFILE)), 2, "needs more file descriptors"},
		"an error of Config.Dial": {dialFails(errors.New("the mesh is down")), 2, "the mesh is down"},
	} {
		for when, restart := range map[string]bool{"founding": false, "restart": true} {
			runInBubble(t, name+"/"+when, func(t *testing.T) {
				var log logText
				secret, other := newTLS(t), 3-tt.on
				c := planCluster(t, 2, func(cfg *replica.Config) {
					if cfg.TLS = secret; cfg.ID == tt.on {
						log.collects(cfg)
					}
				})
				c.Start(1)
				if restart {
					c.Start(2)
					c.add(2, 1)
					c.stop(2)
				}
				c.Start(2, func(cfg *replica.Config) { tt.mistake(t, cfg) })
				m := c.Member(tt.on)
				time.Sleep(time.Second)
				err := m.Read(within(t, 2*time.Second), func(Counters) {})
				assert.Regexp(t, tt.want, err)
				if restart {
					assert.Regexp(t, tt.want, lastError(m, other))
				} else {
					assert.Regexp(t, tt.want, m.Status().Waiting)
				}
				assert.Regexp(t, `WARN msg="a member cannot be reached".*`+tt.want, log.String())
				before := log.count(`msg="a member cannot be reached"`)
				time.Sleep(10 * time.Second)
				assert.Equal(t, before, log.count(`msg="a member cannot be reached"`), log.String())
				assert.NotContains(t, err.Error(), "Move")

				c.stop(2)
				c.Start(2)
				require.NoError(t, c.Member(tt.on).Read(within(t, 3*time.Second), func(Counters) {}))
				assert.Empty(t, lastError(c.Member(tt.on), other)+statusOf(c.Member(tt.on)).Waiting)
			})
		}
	}
}

func TestUnreachableHostIsLoggedOnceForAllGroups(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		leave, back func(*hosts)
		want        string
	}{
		"it stops":      {func(h *hosts) { h.close(3) }, func(h *hosts) { h.open(3) }, "connection refused"},
		"it is cut off": {func(h *hosts) { h.CutOff(3) }, func(h *hosts) { h.Heal() }, "silent for 5s"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			h := newHosts(t, 3, log.collects)
			h.startEach(10, 1, 2, 3)
			h.addEach(10, 1, 1)
			require.NotContains(t, log.String(), "cannot be reached")
			tt.leave(h)
			time.Sleep(time.Minute)
			assert.NotEmpty(t, lastError(h.members[1][7], 3))
			assert.Empty(t, lastError(h.members[1][7], 2))
			tt.back(h)
			time.Sleep(3 * time.Second)
			assert.Empty(t, lastError(h.members[1][7], 3))
			assert.Regexp(t, `cannot be reached" member=1 peer=3 .*`+tt.want, log.String())
			assert.Equal(t, 1, log.count(`cannot be reached" member=1 `))
			assert.Equal(t, 1, log.count(`reachable again" member=1 `))
		})
	}
}

// Each dial takes as long as with name servers that are down.
func TestDialMayTakeLong(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct{ delay, tick time.Duration }{
		"one name server":  {5020 * time.Millisecond, tick},
		"two name servers": {10020 * time.Millisecond, tick},
		"a long tick":      {5020 * time.Millisecond, time.Second},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *replica.Config) {
				dial := cfg.Dial
				cfg.Tick, cfg.SnapshotBytes = tt.tick, 400
				cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					select {
					case <-ctx.Done():
					case <-time.After(tt.delay):
					}
					return dial(ctx, address)
				}
			})
			require.NoError(t, c.Member(3).Read(within(t, 3*tt.delay+40*tt.tick), func(Counters) {}))
			c.stop(3)
			time.Sleep(20 * tt.tick) // until the leader keeps no log for it
			for i := range 60 {
				c.addAndSettle(1, 1+i)
			}
			c.Start(3)
			require.NoError(t, c.Member(3).Read(within(t, 4*tt.delay+40*tt.tick), func(Counters) {}))
			assert.Positive(t, c.Member(3).Metrics().SnapshotsReceived)
		})
	}
}

// A client that dials an IP address names no server.
func TestTLSRenewalWithoutServerName(t *testing.T) {
	valid := func(*x509.Certificate) {}
	for name, tt := range map[string]struct {
		first, renewed func(*x509.Certificate)
		err            error
	}{
		"the first has expired":         {first: expired, renewed: valid},
		"the callback needs a name":     {first: valid, renewed: expired, err: errors.New("missing server name")},
		"it is for another host's name": {first: valid, renewed: func(c *x509.Certificate) { c.IPAddresses = nil }},
	} {
		runInBubble(t, name, func(t *testing.T) {
			authority := newTLS(t)
			secret, renewed := issue(t, authority, tt.first), &issue(t, authority, tt.renewed).Certificates[0]
			secret.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return renewed, tt.err }
			secret.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &authority.Certificates[0], nil }
			newCluster(t, 2, func(cfg *replica.Config) {
				cfg.TLS, cfg.Members = secret, map[uint64]string{1: "127.0.0.1:1", 2: "127.0.0.1:2"}
			}).add(1, 1)
		})
	}
}

// exhausted is a listener whose process has no descriptors while full is set.
type exhausted struct {
	net.Listener
	full    atomic.Bool
	accepts atomic.Int64
}

func (l *exhausted) Accept() (net.Conn, error) {
	if l.accepts.Add(1); l.full.Load() {
		return nil, os.NewSyscallError("accept", syscall.EMFILE)
	}
	return l.Listener.Accept()
}

func TestListenerThatFailsIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		l := &exhausted{}
		l.full.Store(true)
		c := planCluster(t, 2, log.collects)
		c.Start(1, func(cfg *replica.Config) { l.Listener, cfg.Listener = cfg.Listener, l })
		c.Start(2)
		time.Sleep(30 * time.Second)
		assert.Equal(t, 1, log.count("accepting a connection failed"))
		assert.Less(t, l.accepts.Load(), int64(50))
		l.full.Store(false)
		c.add(2, 1)
	})
}
