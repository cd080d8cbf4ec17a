//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// wiretap keeps what the connections of one member deliver to it.
type wiretap struct {
	mu       sync.Mutex
	received bytes.Buffer
}

type tappedConn struct {
	net.Conn
	tap *wiretap
}

func (c tappedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.tap.mu.Lock()
	defer c.tap.mu.Unlock()
	c.tap.received.Write(b[:n])
	return n, err
}

type tappedListener struct {
	net.Listener
	tap *wiretap
}

func (l tappedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return tappedConn{conn, l.tap}, err
}

func (w *wiretap) install(cfg *replica.Config) {
	dial := cfg.Dial
	cfg.Listener = tappedListener{cfg.Listener, w}
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return tappedConn{conn, w}, err
	}
}

func (w *wiretap) has(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Contains(w.received.Bytes(), []byte(text))
}

func TestPeersLetAnUnlistedServerWaitForAdd(t *testing.T) {
	t.Parallel()
	const secret = "correct-horse-battery"
	for name, configure := range map[string]func(*replica.Config){
		"a longer list":      rafttest.Peers(4),
		"the same list":      rafttest.Peers(3),
		"a longer list+Join": func(cfg *replica.Config) { rafttest.Peers(4)(cfg); cfg.Join = true },
		"only one member":    lists("member-2", "member-4"),
	} {
		runInBubble(t, name, func(t *testing.T) {
			var leaders, own logText
			var tap wiretap
			c := newPeers(t, 3, leaders.collects)
			_, err := c.Member(1).Do(within(t, time.Minute), Add{secret, 1})
			require.NoError(t, err)

			c.Start(4, configure, own.collects, tap.install)
			c.waits(4, "raftctl members add member-4", "raftctl members replace")
			require.Error(t, c.Member(4).Read(within(t, 50*tick), func(Counters) { t.Error("it serves a read") }))
			c.whole(1, 2, 3)
			require.False(t, tap.has(secret))
			require.Contains(t, own.String(), "raftctl members add member-4")
			require.Contains(t, leaders.String(), "an address that the leader does not list")

			c.admit(4)
			c.whole(1, 2, 3, 4)
			require.True(t, tap.has(secret))
		})
	}
}

// Server 3 lists a member of another cluster by mistake, and its own cluster is down for longer than it waits.
func TestPeersJoinNoOtherClusterWhileTheirOwnIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 2)
		require.NoError(t, c.Start(4, lists("member-4")).Bootstrap(t.Context()))
		add(t, c.Member(4), 1)
		c.Crash(1)
		c.Crash(2)
		c.Start(3, rafttest.Peers(4))
		c.waits(3, "does not list this address")
		require.Len(t, statusOf(c.Member(4)).Members, 1)

		c.Start(1)
		c.Start(2)
		c.admit(3)
		c.whole(1, 2, 3)
	})
}

func TestPeersAddAServerThatTheLeaderLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.id(1)))
		require.NoError(t, c.Stop(2))
		c.Start(2, rafttest.Peers(4))
		c.Start(4, rafttest.Peers(4))
		c.waits(4, "does not list this address")
		require.NoError(t, c.Member(2).Lead(within(t, time.Minute), c.id(2)))
		c.whole(1, 2, 3, 4)
	})
}

// The initial members never learn the longer list.
func TestPeersKeepWhatAddHasNamed(t *testing.T) {
	t.Parallel()
	for _, founders := range []int{1, 3} {
		runInBubble(t, fmt.Sprint(founders), func(t *testing.T) {
			c := newPeers(t, founders)
			for _, server := range servers(5)[founders:] {
				c.Start(server, rafttest.Peers(5))
			}
			c.admit(servers(5)[founders:]...)
			c.whole(servers(5)...)
			require.NoError(t, c.Stop(1))
			c.Start(1)
			require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.id(1)))

			require.NoError(t, c.Stop(5))
			time.Sleep(1000 * tick)
			c.Start(5, rafttest.Peers(5))
			c.whole(servers(5)...)
			c.Wipe(5)
			c.Start(5, rafttest.Peers(5))
			c.whole(servers(5)...)

			require.NoError(t, c.Member(1).Remove(within(t, time.Minute), c.id(5)))
			c.Wipe(5)
			c.Start(5, rafttest.Peers(5))
			c.waits(5, "raftctl members add member-5")
			c.admit(5)
			c.whole(servers(5)...)
		})
	}
}

func TestPeersAddAndReplaceAcrossAChangeOfLeader(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		call func(ctx context.Context, c *peers) error
		want []uint64
	}{
		"Add":     {func(ctx context.Context, c *peers) error { return c.Member(2).Add(ctx, 0, c.Address(4)) }, []uint64{1, 2, 3, 4}},
		"Replace": {func(ctx context.Context, c *peers) error { return c.Member(2).Replace(ctx, c.id(3), 0, c.Address(4)) }, []uint64{1, 2, 4}},
	} {
		for delay := time.Duration(0); delay < 12*tick; delay += tick {
			runInBubble(t, fmt.Sprint(name, " ", delay), func(t *testing.T) {
				c := newPeers(t, 3)
				require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.id(1)))
				for _, server := range servers(3) {
					c.SlowDisk(server, tick) // so that each step takes time
				}
				c.Start(4, rafttest.Peers(4))
				done := make(chan error)
				go func() { done <- tt.call(within(t, time.Minute), c) }()
				time.Sleep(delay)
				c.Crash(1)
				time.Sleep(40 * tick)
				c.Start(1)
				err := <-done
				if errors.Is(err, replica.ErrUnknownOutcome) {
					err = tt.call(within(t, time.Minute), c)
				}
				require.NoError(t, err)
				c.whole(tt.want...)
			})
		}
	}
}

func TestPeersReplaceADeadServerWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		former := c.id(3)
		c.Wipe(3)
		c.Start(4, lists("member-1", "member-2", "member-4"))
		c.waits(4, "raftctl members replace")
		require.NoError(t, c.Member(1).Replace(within(t, time.Minute), former, 0, c.Address(4)))
		time.Sleep(1000 * tick)
		c.whole(1, 2, 4)
	})
}

func TestPeersKeepTheAddressThatMoveHasNamed(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]uint64{"a follower": 1, "the leader": 3} {
		runInBubble(t, name, func(t *testing.T) {
			c := newPeers(t, 3)
			require.NoError(t, c.Member(leader).Lead(within(t, time.Minute), c.id(leader)))
			moved := map[string]string{"member-1": "voter", "member-2": "voter", "new-3": "voter"}
			require.NoError(t, c.Member(1).Move(within(t, time.Minute), c.id(3), "new-3"))
			time.Sleep(300 * tick)
			c.hasRoles(moved, 1, 2)

			require.NoError(t, c.Stop(3))
			c.Start(3, lists("member-1", "member-2", "new-3"), func(cfg *replica.Config) { cfg.Address = "new-3" })
			time.Sleep(300 * tick)
			c.hasRoles(moved, 1, 2, 3)

			require.NoError(t, c.Stop(3))
			c.Start(3) // the operator goes back
			c.hasRoles(map[string]string{"member-1": "voter", "member-2": "voter", "member-3": "voter"}, 1, 2, 3)
		})
	}
}

// The members refuse the certificate of a new server until a call names its address.
func TestPeersWithOwnCertificatesFollowTheRecipes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newCompany(t)
		c := newPeers(t, 3, ca.each)
		c.Start(4, rafttest.Peers(4), func(cfg *replica.Config) { cfg.NonVoter = true })
		c.waits(4, "raftctl members add")
		require.ErrorContains(t, c.Member(1).Add(within(t, time.Minute), 0, c.Address(4)), "has Config.NonVoter")
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 0, c.Address(4), replica.NonVoter))

		former := c.id(3)
		c.Wipe(3)
		c.Start(5, lists("member-1", "member-2", "member-4", "member-5"))
		require.NoError(t, c.Member(2).Replace(within(t, time.Minute), former, 0, c.Address(5)))
		want := map[string]string{"member-1": "voter", "member-2": "voter", "member-4": "non-voter", "member-5": "voter"}
		c.hasRoles(want, 1, 2, 4, 5)

		require.NoError(t, c.Member(5).Lead(within(t, time.Minute), c.id(5)))
		c.loseDisks(2) // its list lacks the leader
		c.hasRoles(want, 2, 1)

		require.NoError(t, c.Stop(5))
		require.NoError(t, c.Member(1).Move(within(t, time.Minute), c.id(5), "new-5"))
		c.Start(5, lists("member-1", "member-2", "member-4", "new-5"), func(cfg *replica.Config) { cfg.Address = "new-5" }, ca.each)
		delete(want, "member-5")
		want["new-5"] = "voter"
		c.hasRoles(want, 5, 1, 2, 4)
	})
}
