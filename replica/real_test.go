package replica_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// realServers has a real directory and a loopback port for each member. It is for tests about sockets
// and file systems. All other tests run in memory: see harness_test.go.
type realServers struct {
	t        testing.TB
	founders uint64
	dir      string
	ports    map[uint64]*net.TCPListener // open until the test ends, so no other process can take them
}

func newRealServers(t testing.TB, founders uint64) *realServers {
	s := &realServers{t: t, founders: founders, dir: t.TempDir(), ports: map[uint64]*net.TCPListener{}}
	t.Cleanup(func() {
		for _, port := range s.ports {
			assert.NoError(t, port.Close())
		}
	})
	return s
}

func (s *realServers) address(id uint64) string {
	if s.ports[id] == nil {
		port, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(s.t, err)
		s.ports[id] = port
	}
	return s.ports[id].Addr().String()
}

func (s *realServers) dirOf(id uint64) string { return filepath.Join(s.dir, fmt.Sprint(id)) }

// config returns the Config for one start of a member. It names the founders and the member itself.
func (s *realServers) config(id uint64, configure ...func(*replica.Config)) replica.Config {
	members := map[uint64]string{id: s.address(id)}
	for founder := range s.founders {
		members[founder+1] = s.address(founder + 1)
	}
	require.NoError(s.t, s.ports[id].SetDeadline(time.Time{}))
	cfg := replica.Config{
		ID: id, Dir: s.dirOf(id), Members: members, Listener: &sharedListener{TCPListener: s.ports[id]}, Plaintext: true,
		Tick: tick, Logger: slog.New(slog.NewTextHandler(s.t.Output(), nil)),
	}
	for _, adjust := range configure {
		adjust(&cfg)
	}
	return cfg
}

// start starts a member. It ends with the test, and only its removal may end it with an error.
func (s *realServers) start(id uint64, configure ...func(*replica.Config)) *counterMember {
	m, err := replica.Open(s.t.Context(), s.config(id, configure...), Counters{})
	require.NoError(s.t, err)
	s.t.Cleanup(func() {
		if err := m.Close(); !errors.Is(err, replica.ErrRemoved) {
			assert.NoError(s.t, err)
		}
	})
	return m
}

func (s *realServers) startFounders(configure ...func(*replica.Config)) map[uint64]*counterMember {
	members := map[uint64]*counterMember{}
	for id := range s.founders {
		members[id+1] = s.start(id+1, configure...)
	}
	return members
}

// sharedListener is a listener whose Close ends Accept, but keeps the port for the member's next start.
type sharedListener struct {
	*net.TCPListener
	closed atomic.Bool
}

func (l *sharedListener) Accept() (net.Conn, error) {
	conn, err := l.TCPListener.Accept()
	if err != nil && l.closed.Load() {
		err = net.ErrClosed
	}
	return conn, err
}

func (l *sharedListener) Close() error {
	l.closed.Store(true)
	return l.SetDeadline(time.Unix(1, 0))
}

// Three members write, restart, catch up through a snapshot and replace one of them.
func TestRealSocketsAndDirectories(t *testing.T) {
	t.Parallel()
	for name, secret := range map[string]*tls.Config{"plain": nil, "TLS": newTLS(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configure := func(cfg *replica.Config) { cfg.TLS, cfg.Plaintext, cfg.SnapshotBytes = secret, secret == nil, 400 }
			s, ctx := newRealServers(t, 3), within(t, time.Minute)
			members := s.startFounders(configure)
			for id := range uint64(3) {
				add(t, members[id+1], int(id)+1)
			}

			visits, missed := 3, members[3].Status().LastIndex+10
			require.NoError(t, members[3].Close())
			for min(members[1].Status().FirstIndex, members[2].Status().FirstIndex) <= missed {
				visits++
				add(t, members[1], visits)
			}
			// All members restart, so member 3 cannot get the missed entries from a queue of messages.
			require.NoError(t, errors.Join(members[1].Close(), members[2].Close()))
			members = s.startFounders(configure)
			require.NoError(t, members[3].Read(ctx, func(c Counters) { assert.Equal(t, visits, c["visits"]) }))
			add(t, members[3], visits+1)
			assert.NotZero(t, members[3].Metrics().SnapshotsReceived)
			if runtime.GOOS != "windows" { // its clock may be too coarse for a fast disk
				assert.NotZero(t, members[3].Metrics().LogTime)
			}

			members[4] = s.start(4, configure, joins)
			require.NoError(t, members[2].Replace(ctx, 1, 4, s.address(4)))
			require.ErrorIs(t, ended(t, members[1]), replica.ErrRemoved)
			require.NoError(t, members[2].Close())
			add(t, members[4], visits+2)
		})
	}
}

// The ports of these servers stay open after their members have stopped, as those of proxies do.
func TestRecoverLooksForRunningMembers(t *testing.T) {
	s := newRealServers(t, 3)
	members := s.startFounders()
	add(t, members[1], 1)
	add(t, members[2], 2)
	require.NoError(t, members[1].Close())
	_, err := replica.Recover(s.dirOf(1))
	require.ErrorContains(t, err, "accepts connections at "+s.address(2))
	require.ErrorContains(t, replica.RecoverBefore(s.dirOf(1), 1), "accepts connections")
	members[1] = s.start(1)
	add(t, members[1], 3)

	for _, m := range members {
		require.NoError(t, m.Close())
	}
	_, err = replica.Recover(s.dirOf(1), replica.Force)
	require.NoError(t, err)
	_, err = replica.Recover(s.dirOf(1))
	require.NoError(t, err, "its own port does not count")
	add(t, s.start(1), 4)
}
