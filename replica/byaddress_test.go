//go:build slow

package replica_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// drawsAndJoins gives a member Address and Join, and neither an id nor Peers.
func drawsAndJoins(cfg *replica.Config) {
	cfg.Address = cfg.Members[cfg.ID]
	cfg.ID, cfg.Members, cfg.Join = 0, nil, true
}

// rolesByAddress returns the role of each member.
func rolesByAddress(m *counterMember) map[string]string {
	all := map[string]string{}
	for _, member := range m.Status().Members {
		switch {
		case member.Voter:
			all[member.Address] += "voter"
		case member.NonVoter:
			all[member.Address] += "non-voter"
		default:
			all[member.Address] += "candidate"
		}
	}
	return all
}

func TestAddByAddress(t *testing.T) {
	for name, configure := range map[string]func(*replica.Config){"own id": joins, "drawn id": drawsAndJoins} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(1, 1)
			added := make(chan error)
			go func() { added <- c.Member(1).Add(within(t, time.Minute), 0, c.Address(4)) }()
			time.Sleep(50 * tick)
			c.Start(4, configure)
			require.NoError(t, <-added)
			for _, server := range []uint64{1, 2, 4} { // member 4 asks itself
				require.NoError(t, c.Member(server).Add(within(t, time.Minute), 0, c.Address(4)))
			}
			require.Equal(t, "voter", rolesByAddress(c.Member(1))[c.Address(4)])
			before := statusOf(c.Member(4))
			require.False(t, before.HasPeers)
			c.stop(4)
			c.Start(4, configure)
			c.add(4, 2)
			require.Equal(t, before.ID, c.Member(4).Status().ID)
		})
	}
}

func TestAddByAddressIsAwaitedByAMemberWithJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		id := c.Start(2, drawsAndJoins).Status().ID
		_, err := c.Member(2).Do(within(t, 100*tick), Add{"visits", 1})
		require.ErrorIs(t, err, replica.ErrNoEffect)
		c.stop(2)
		require.Equal(t, id, c.Start(2, drawsAndJoins).Status().ID)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 0, c.Address(2), replica.NonVoter))
		require.Equal(t, "non-voter", rolesByAddress(c.Member(1))[c.Address(2)])
	})
}

func TestReplaceByAddressWaitsForTheNewMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.addAndSettle(1, 1)
		replace := func(d time.Duration) error { return c.Member(1).Replace(within(t, d), 3, 0, c.Address(3)) }
		err := replace(50 * tick)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "is still member 3")

		c.Wipe(3)
		err = replace(50 * tick)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "no host at "+c.Address(3)+" has responded with its member id")

		c.Start(3, drawsAndJoins)
		require.NoError(t, replace(time.Minute))
		require.NoError(t, replace(time.Minute))
		require.Equal(t, map[string]string{"member-1": "voter", "member-2": "voter", "member-3": "voter"}, rolesByAddress(c.Member(1)))
		c.add(3, 2)
		require.ErrorContains(t, c.Member(1).Replace(t.Context(), 9, 0, c.Address(4)), "no such member")
	})
}

func TestReplaceByAddressIsRepeatedOnTheFormerMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.addAndSettle(1, 1)
		former, address := c.Member(c.Leader()), c.join(4, joins)
		id := former.Status().ID
		require.NoError(t, former.Replace(within(t, time.Minute), id, 0, address))
		require.ErrorIs(t, c.ended(id), replica.ErrRemoved)
		require.NoError(t, former.Replace(within(t, time.Minute), id, 0, address))
	})
}

func TestAddByAddressEndsWithItsMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m, added := c.Member(1), make(chan error)
		go func() { added <- m.Add(t.Context(), 0, c.Address(2)) }()
		time.Sleep(5 * tick)
		c.stop(1)
		err := <-added
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorIs(t, err, replica.ErrClosed)
	})
}

func TestAddByAddressTrustsNoName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stale atomic.Bool
		c := newCluster(t, 1, func(cfg *replica.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if stale.Load() && address == "member-2" {
					address = "member-3"
				}
				return dial(ctx, address)
			}
		})
		c.Start(2, joins)
		c.Start(3, joins)
		stale.Store(true)
		err := c.Member(1).Add(within(t, 30*tick), 0, "member-2")
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "member-2 leads to a host with the address member-3")

		time.AfterFunc(10*tick, func() { stale.Store(false) })
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 0, "member-2"))
		require.Equal(t, map[string]string{"member-1": "voter", "member-2": "voter"}, rolesByAddress(c.Member(1)))
		c.add(2, 1)
	})
}

func TestAddByAddressAcceptsAHostThatNamesOnlyItsPort(t *testing.T) {
	s := newRealServers(t, 2)
	m := s.start(1, onlyItself)
	s.start(2, joins, func(cfg *replica.Config) {
		cfg.Members[2], cfg.Plaintext = strings.TrimPrefix(s.address(2), "127.0.0.1"), true
	})
	require.NoError(t, m.Add(within(t, 20*time.Second), 0, s.address(2)))
	require.Equal(t, "voter", rolesByAddress(m)[s.address(2)])
}

func TestHostReplaceByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.startEach(2, 1, 2, 3)
		h.addEach(2, 1, 1)
		h.close(3)
		err := h.hosts[1].Replace(within(t, 50*tick), 3, 0, h.Address(3))
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "in 2 of 2 groups")
		h.startOn(4, replica.Group{ID: 1})
		h.startOn(4, replica.Group{ID: 2})
		for range 2 {
			require.NoError(t, h.hosts[1].Replace(within(t, time.Minute), 3, 0, h.Address(4)))
		}
		h.close(2)
		h.addEach(2, 4, 2)
	})
}

func TestNewAddressHasALimit(t *testing.T) {
	for _, size := range []int{1025, 20 << 20} {
		long := strings.Repeat("a", size)
		refusal := fmt.Sprintf("has %d bytes, more than the limit of 1024", size)
		requireRefused := func(t *testing.T, err, kind error, entrance string) {
			require.ErrorIs(t, err, kind, entrance)
			require.ErrorContains(t, err, refusal, entrance)
			require.Less(t, len(err.Error()), 400, entrance)
		}
		runInBubble(t, fmt.Sprint("calls/", size), func(t *testing.T) {
			m, ctx := newCluster(t, 3).Member(1), within(t, time.Minute)
			h := newHosts(t, 3)
			h.startEach(1, 1, 2, 3)
			for name, err := range map[string]error{
				"Add": m.Add(ctx, 4, long), "Replace": m.Replace(ctx, 3, 4, long), "Move": m.Move(ctx, 3, long),
				"Add without an id": m.Add(ctx, 0, long), "Replace without an id": m.Replace(ctx, 3, 0, long),
				"Host.Replace": h.hosts[1].Replace(ctx, 3, 4, long), "the same without an id": h.hosts[1].Replace(ctx, 3, 0, long),
			} {
				requireRefused(t, err, replica.ErrNoEffect, name)
			}
			require.NoError(t, m.Move(ctx, 3, long[:1024]))
		})
		dial := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
		for name, cfg := range map[string]replica.Config{
			"Members": {ID: 1, Members: map[uint64]string{1: "a", 2: long}, Dial: dial},
			"Address": {Address: long, Join: true, Dial: dial},
			"Peers":   {Address: "a", Peers: []string{"a", long}, Dial: dial},
			"for TCP": {ID: 1, Members: map[uint64]string{1: long}},
			"Listen":  {ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}, Listen: long},
		} {
			cfg.Dir, cfg.Plaintext = t.TempDir(), true
			cfg.Listen = cmp.Or(cfg.Listen, "127.0.0.1:0")
			_, err := replica.Open(t.Context(), cfg, Counters{})
			requireRefused(t, err, replica.ErrConfig, name)
		}
	}
}

// hasRoles waits until the members on these servers see exactly these roles.
func (c *peers) hasRoles(want map[string]string, on ...uint64) {
	c.t.Helper()
	for _, server := range on {
		require.EventuallyWithT(c.t, func(soon *assert.CollectT) {
			assert.Equal(soon, want, rolesByAddress(c.Member(server)), "server %d: %s", server, c.Member(server).Status().Waiting)
		}, 20*time.Second, tick)
		c.count++
		add(c.t, c.Member(server), c.count)
	}
}

func TestPeersReplaceANonVoterByANonVoter(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]time.Duration{"at once": 0, "while it joins": tick, "when it votes": 100 * tick} {
		runInBubble(t, name, func(t *testing.T) {
			c := newPeers(t, 3)
			former := c.id(3)
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), 0, c.Address(3), replica.NonVoter))
			for _, server := range servers(2) { // so the new member joins by itself
				require.NoError(t, c.Stop(server))
				c.Start(server, rafttest.Peers(4))
			}
			c.Leader()
			c.Start(4, lists("member-1", "member-2", "member-4"))
			time.Sleep(delay)
			for range 2 {
				require.NoError(t, c.Member(1).Replace(within(t, time.Minute), former, 0, c.Address(4)))
			}
			time.Sleep(100 * tick)
			c.hasRoles(map[string]string{"member-1": "voter", "member-2": "voter", "member-4": "non-voter"}, 1, 4)
		})
	}
}

func TestPeersWithNonVoterJoinWithoutAVote(t *testing.T) {
	nonVoter := func(cfg *replica.Config) { cfg.NonVoter = true }
	want := map[string]string{"member-1": "voter", "member-2": "voter", "member-3": "non-voter"}
	found := func(t *testing.T) *peers {
		c := planPeers(t, 3)
		c.Start(1)
		c.Start(2)
		c.Start(3, nonVoter)
		c.hasRoles(want, 1, 2, 3)
		return c
	}
	runInBubble(t, "founding", func(t *testing.T) { found(t) })
	runInBubble(t, "joining later", func(t *testing.T) {
		c := newPeers(t, 2)
		c.Start(3, lists("member-1", "member-2", "member-3"), nonVoter)
		c.waits(3, "raftctl members add member-3 --non-voter")
		err := c.Member(1).Add(within(t, time.Minute), 0, c.Address(3))
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "has Config.NonVoter")
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 0, c.Address(3), replica.NonVoter))
		c.hasRoles(want, 1, 2, 3)
	})
	runInBubble(t, "healing", func(t *testing.T) {
		c := found(t)
		c.Wipe(3)
		c.Start(3, nonVoter)
		c.hasRoles(want, 3, 1, 2)
	})
	runInBubble(t, "a restart keeps a vote", func(t *testing.T) {
		c := newPeers(t, 3)
		require.NoError(t, c.Stop(3))
		c.Start(3, nonVoter)
		time.Sleep(100 * tick)
		c.whole(1, 2, 3)
	})
}
