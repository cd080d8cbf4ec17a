//go:build slow

package replica_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// tlsForNames returns a configuration with a self-signed certificate for these host names and IP addresses.
func tlsForNames(t *testing.T, names ...string) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(nil, template, template, public, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

func TestDialTakesAnyAddress(t *testing.T) {
	t.Parallel()
	odd := map[uint64]string{1: "unix:///run/a b.sock", 2: "größe:0", 3: "::"}
	names := map[uint64]string{1: "alpha", 2: "beta", 3: "mesh://gamma"}
	zoned := map[uint64]string{1: "[fe80::1%eth0]:7000", 2: "[fe80::1%eth0]:7001", 3: "[fe80::1%eth0]:7002"}
	for _, tt := range []struct {
		name        string
		members     map[uint64]string
		certified   []string // nil for no TLS
		skipNames   bool
		unreachable bool
	}{
		{name: "without TLS", members: odd},
		{name: "TLS checks the address as a host name", members: names, certified: []string{"alpha", "beta", "gamma"}},
		{name: "TLS refuses another name", members: names, certified: []string{"delta"}, unreachable: true},
		{name: "TLS names an address without its zone", members: zoned, certified: []string{"fe80::1"}},
		{name: "TLS refuses an address with its zone as a DNS name", members: zoned, certified: []string{"fe80::1%eth0"}, unreachable: true},
		{name: "TLS refuses another zone or address", members: zoned, certified: []string{"fe80::1%eth1", "fe80::2"}, unreachable: true},
		{name: "TLS without names", members: odd, certified: []string{"delta"}, skipNames: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var secure *tls.Config
				if tt.certified != nil {
					secure = tlsForNames(t, tt.certified...)
					secure.InsecureSkipVerify = tt.skipNames
				}
				c := rafttest.NewCluster(t, 3, func(string) Counters { return Counters{} }, func(cfg *replica.Config) {
					cfg.Members, cfg.TLS, cfg.Plaintext = tt.members, secure, secure == nil
				})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				_, err := c.Member(2).Do(ctx, Add{Key: "visits", By: 1})
				if tt.unreachable {
					require.ErrorIs(t, err, replica.ErrNoEffect)
					return
				}
				require.NoError(t, err)
				for _, m := range statusOf(c.Member(2)).Members {
					assert.Equal(t, tt.members[m.ID], m.Address)
				}
			})
		})
	}
}

// invertingConn inverts all bits, so a byte that bypasses it arrives as garbage. Like many wrappers,
// it has all methods of the connection that it embeds.
type invertingConn struct{ *net.TCPConn }

func invert(b []byte) []byte {
	for i := range b {
		b[i] = ^b[i]
	}
	return b
}

func (c invertingConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	invert(b[:n])
	return n, err
}

func (c invertingConn) Write(b []byte) (int, error) { return c.TCPConn.Write(invert(slices.Clone(b))) }

type invertingListener struct {
	*net.TCPListener
	accepted *atomic.Int64
}

func (l invertingListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	l.accepted.Add(1)
	return invertingConn{conn}, nil
}

// This test needs real sockets, because a member writes to those directly if it can.
func TestDialWrapperSeesAllBytes(t *testing.T) {
	t.Parallel()
	var accepted atomic.Int64
	listeners, addresses := map[uint64]net.Listener{}, map[uint64]string{}
	for id := uint64(1); id <= 2; id++ {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		listeners[id], addresses[id] = invertingListener{TCPListener: l, accepted: &accepted}, l.Addr().String()
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return invertingConn{conn.(*net.TCPConn)}, nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var members []*replica.Member[Counters, Add, int]
	for id, l := range listeners {
		m, err := replica.Open(ctx, replica.Config{
			ID: id, Dir: t.TempDir(), Members: addresses, Listener: l, Dial: dial, Plaintext: true, Logger: slog.New(slog.DiscardHandler),
		}, Counters{})
		require.NoError(t, err)
		defer m.Close()
		members = append(members, m)
	}
	for i := range 10 {
		sum, err := members[i%2].Do(ctx, Add{Key: "visits", By: 1})
		require.NoError(t, err)
		require.Equal(t, i+1, sum)
	}
	assert.LessOrEqual(t, accepted.Load(), int64(4), "two lanes in each direction: garbage would end a connection")
}

func TestDialExplainsWhyAddTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dialed sync.Map
		c := rafttest.NewCluster(t, 1, func(string) Counters { return Counters{} }, func(cfg *replica.Config) {
			cfg.Dial = func(_ context.Context, address string) (net.Conn, error) {
				dialed.Store(address, true)
				return nil, errors.New("the mesh has no such node")
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		err := c.Member(1).Add(ctx, 2, "node two")
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		assert.ErrorContains(t, err, "nothing answers at that address (the mesh has no such node)")
		for address := range dialed.Range {
			assert.Equal(t, "node two", address)
		}
	})
}

// watchedListener records whether it was closed.
type watchedListener struct {
	net.Listener
	closed atomic.Bool
}

func (l *watchedListener) Close() error {
	l.closed.Store(true)
	return l.Listener.Close()
}

func (l *watchedListener) wrap(cfg *replica.Config) { l.Listener, cfg.Listener = cfg.Listener, l }

func TestListenerAndDialNeedTLSOrPlaintext(t *testing.T) {
	for name, change := range map[string]func(*replica.Config){
		"both":     func(*replica.Config) {},
		"Listener": func(cfg *replica.Config) { cfg.Dial = nil },
		"Dial":     func(cfg *replica.Config) { cfg.Listener = nil },
	} {
		t.Run(name, func(t *testing.T) {
			err := rafttest.NewNetwork(t, 1).Run(1, func(cfg replica.Config) (io.Closer, error) {
				cfg.Members, cfg.Plaintext = map[uint64]string{1: "127.0.0.1:0"}, false // not even loopback is an excuse
				return replica.Open(t.Context(), cfg, Counters{})
			}, change)
			require.ErrorIs(t, err, replica.ErrConfig)
			assert.ErrorContains(t, err, "set TLS, or Plaintext")
		})
	}
}

func TestListenerIsClosedWithItsMember(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*rafttest.Network, *replica.Config)
		fails  bool
	}{
		{name: "Close", change: func(*rafttest.Network, *replica.Config) {}},
		{name: "a bad Config", fails: true, change: func(_ *rafttest.Network, cfg *replica.Config) { cfg.Tick = 1 }},
		{name: "Listen is set, too", fails: true, change: func(_ *rafttest.Network, cfg *replica.Config) { cfg.Listen = "127.0.0.1:0" }},
		{name: "a full disk", fails: true, change: func(n *rafttest.Network, _ *replica.Config) { n.Disk(1).Capacity = 1 }},
	} {
		for kind, open := range map[string]func(replica.Config) (io.Closer, error){
			"Open": func(cfg replica.Config) (io.Closer, error) {
				return replica.Open(context.Background(), cfg, Counters{})
			},
			"NewHost": func(cfg replica.Config) (io.Closer, error) { return replica.NewHost(cfg) },
		} {
			t.Run(kind+"/"+tt.name, func(t *testing.T) {
				n, l := rafttest.NewNetwork(t, 1), &watchedListener{}
				err := n.Run(1, open, l.wrap, func(cfg *replica.Config) { tt.change(n, cfg) })
				require.Equal(t, tt.fails, err != nil, "%v", err)
				if err == nil {
					require.False(t, l.closed.Load())
					require.NoError(t, n.Stop(1))
				}
				assert.True(t, l.closed.Load())
			})
		}
	}
}

// unreadableCounters cannot say what it has applied, so Open fails after it has begun to listen.
type unreadableCounters struct {
	Counters
	replica.Persistent
}

func (unreadableCounters) Applied() (uint64, error) { return 0, io.ErrUnexpectedEOF }

func TestListenerIsClosedIfTheMachineFails(t *testing.T) {
	l := &watchedListener{}
	err := rafttest.NewNetwork(t, 1).Run(1, func(cfg replica.Config) (io.Closer, error) {
		return replica.Open(t.Context(), cfg, unreadableCounters{})
	}, l.wrap)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	assert.True(t, l.closed.Load())
}

func TestListenerClosedFromOutsideEndsTheMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &watchedListener{}
		c := rafttest.NewCluster(t, 1, func(string) Counters { return Counters{} }, l.wrap)
		m := c.Member(c.Leader())
		require.NoError(t, l.Close())
		<-m.Done()
		require.ErrorIs(t, m.Err(), net.ErrClosed)
		assert.ErrorContains(t, m.Err(), "Config.Listener")
		_, err := m.Do(t.Context(), Add{Key: "visits", By: 1})
		assert.ErrorIs(t, err, replica.ErrNoEffect)
	})
}

func TestListenerClosedFromOutsideEndsAllGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &watchedListener{}
		host := rafttest.NewNetwork(t, 1).StartHost(1, l.wrap)
		var members []*replica.Member[Counters, Add, int]
		for group := range uint64(3) {
			m, err := replica.Start(t.Context(), host, replica.Group{ID: group}, Counters{})
			require.NoError(t, err)
			members = append(members, m)
		}
		require.NoError(t, l.Close())
		for _, m := range members {
			<-m.Done()
			assert.ErrorIs(t, m.Err(), net.ErrClosed)
		}
		_, err := replica.Start(t.Context(), host, replica.Group{ID: 7}, Counters{})
		assert.ErrorIs(t, err, net.ErrClosed)
	})
}
