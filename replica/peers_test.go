//go:build slow

package replica_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// peers is a cluster whose members have Config.Peers. Its methods take the numbers of servers.
type peers struct {
	*rafttest.Cluster[Counters, Add, int]
	t     *testing.T
	count int
}

// planPeers starts no member. Each will list the servers 1 to n.
func planPeers(t *testing.T, n int, configure ...func(*replica.Config)) *peers {
	fast := func(cfg *replica.Config) { cfg.Tick = tick }
	return &peers{t: t, Cluster: rafttest.NewCluster(t, 0, newCounters, slices.Insert(configure, 0, rafttest.Peers(n), fast)...)}
}

func newPeers(t *testing.T, n int, configure ...func(*replica.Config)) *peers {
	c := planPeers(t, n, configure...)
	for server := range uint64(n) {
		c.Start(server + 1)
	}
	c.whole(servers(n)...)
	return c
}

func servers(n int) (all []uint64) {
	for server := range uint64(n) {
		all = append(all, server+1)
	}
	return all
}

func (c *peers) id(server uint64) uint64 { return c.Member(server).Status().ID }

// whole waits until the members on these servers are the only ones, and vote. Then it checks that they
// have one cluster with all commands so far.
func (c *peers) whole(on ...uint64) {
	c.t.Helper()
	want := map[uint64]bool{}
	for _, server := range on {
		want[c.id(server)] = true
	}
	for _, server := range on {
		require.EventuallyWithT(c.t, func(soon *assert.CollectT) {
			s, votes := c.Member(server).Status(), map[uint64]bool{}
			for _, m := range s.Members {
				votes[m.ID] = m.Voter
			}
			assert.Equal(soon, want, votes, "server %d: %s", server, s.Waiting)
		}, 20*time.Second, tick)
		c.count++
		add(c.t, c.Member(server), c.count)
		require.Equal(c.t, statusOf(c.Member(on[0])).Cluster, statusOf(c.Member(server)).Cluster)
	}
}

// loseDisks wipes all these servers, and then starts them again.
func (c *peers) loseDisks(on ...uint64) {
	for _, server := range on {
		c.Wipe(server)
	}
	for _, server := range on {
		c.Start(server)
	}
}

// waits checks that a member does not take part for a long time, and that it gives these reasons.
func (c *peers) waits(server uint64, reasons ...string) {
	c.t.Helper()
	_, err := c.Member(server).Do(within(c.t, 300*tick), Add{"visits", 1})
	require.ErrorIs(c.t, err, replica.ErrNoEffect)
	s := statusOf(c.Member(server))
	require.Empty(c.t, s.Cluster)
	for _, reason := range reasons {
		require.ErrorContains(c.t, err, reason)
		require.Contains(c.t, s.Waiting, reason)
	}
}

// admit adds the members on these servers, through server 1.
func (c *peers) admit(on ...uint64) {
	c.t.Helper()
	for _, server := range on {
		require.NoError(c.t, c.Member(1).Add(within(c.t, time.Minute), 0, c.Address(server)))
	}
}

func lists(addresses ...string) func(*replica.Config) {
	return func(cfg *replica.Config) { cfg.Peers = addresses }
}

func TestPeersLoseTheirDisksInTurn(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*replica.Config){
		"plain":     func(*replica.Config) {},
		"resting":   func(cfg *replica.Config) { cfg.Quiesce = true },
		"snapshots": func(cfg *replica.Config) { cfg.SnapshotBytes = 1 },
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := newPeers(t, 3, configure, log.collects)
			cluster := statusOf(c.Member(1)).Cluster
			for _, server := range []uint64{1, 2, 3, 0, 0} {
				if server == 0 {
					server = c.Leader()
				}
				time.Sleep(100 * tick) // a group with Quiesce rests
				former, began := c.id(server), time.Now()
				c.loseDisks(server)
				c.whole(1, 2, 3)
				require.Less(t, time.Since(began), 120*tick)
				require.NotEqual(t, former, c.id(server))
				require.Less(t, c.id(server), uint64(1)<<53)
			}
			require.Equal(t, cluster, statusOf(c.Member(1)).Cluster)
			for _, misleading := range []string{"own ID", "two clusters", "another cluster", "split brain", "connection refused", "refusing a connection"} {
				require.NotContains(t, log.String(), misleading)
			}
		})
	}
}

func TestPeersMayLoseTheNextDiskOnceAMemberAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		for round := range 9 {
			server := uint64(round%3 + 1)
			c.loseDisks(server)
			add(t, c.Member(server), c.count+1)
			c.count++
		}
	})
}

func TestPeersFollowNewAddresses(t *testing.T) {
	t.Parallel()
	for name, addresses := range map[string][]string{
		"one moves": {"member-1", "member-2", "new-3"}, "all move": {"new-1", "new-2", "new-3"}, "two swap": {"member-2", "member-1", "member-3"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newPeers(t, 3)
			for _, server := range servers(3) {
				require.NoError(t, c.Stop(server))
			}
			start := func(server uint64) {
				c.Start(server, lists(addresses...), func(cfg *replica.Config) { cfg.Address = addresses[server-1] })
			}
			for _, server := range servers(3) {
				start(server)
			}
			c.whole(1, 2, 3)
			time.Sleep(50 * tick)
			for _, m := range statusOf(c.Member(1)).Members {
				assert.Equal(t, m.ID, c.id(uint64(slices.Index(addresses, m.Address)+1)))
			}
			c.Wipe(3)
			start(3)
			c.whole(1, 2, 3)
		})
	}
}

func TestPeersKeepTheirIDsInRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		ids := []uint64{c.id(1), c.id(2), c.id(3)}
		for _, server := range servers(3) {
			c.Crash(server)
		}
		for _, server := range servers(3) {
			c.Start(server)
		}
		c.whole(1, 2, 3)
		require.Equal(t, ids, []uint64{c.id(1), c.id(2), c.id(3)})
	})
}

func TestPeersLoseTwoDisksAtOnce(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	runInBubble(t, "of five", func(t *testing.T) {
		c := newPeers(t, 5)
		leader := c.Leader()
		c.loseDisks(leader, leader%5+1)
		c.whole(servers(5)...)
	})
	for _, survivor := range servers(3) { // one of them leads
		runInBubble(t, "of three", func(t *testing.T) {
			c := newPeers(t, 3)
			require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.id(1)))
			require.NoError(t, c.Member(survivor).Read(within(t, time.Minute), func(Counters) {})) // now it has each answered write
			lost := slices.DeleteFunc(servers(3), func(server uint64) bool { return server == survivor })
			c.loseDisks(lost...)
			advice := []string{"no majority", "call Recover", "even if they were acknowledged"}
			for _, server := range lost {
				c.waits(server, advice...)
			}
			_, err := c.Member(survivor).Do(within(t, 10*tick), Add{"visits", 1})
			for _, reason := range advice {
				require.ErrorContains(t, err, reason)
			}

			require.NoError(t, c.Stop(survivor))
			c.waits(lost[0], "no response from "+c.Address(survivor))
			_, err = replica.Recover(c.Dir(survivor))
			require.NoError(t, err)
			c.Start(survivor)
			c.whole(1, 2, 3)
		})
	}
}

func TestPeersLoseADiskDuringFounding(t *testing.T) {
	runInBubble(t, "before the last one starts", func(t *testing.T) {
		c := planPeers(t, 3)
		c.Start(1)
		c.Start(2)
		c.waits(1, "no response from member-3", "needs all its Peers")
		c.loseDisks(2)
		c.Start(3)
		c.whole(1, 2, 3)
	})
	for delay := range 4 {
		runInBubble(t, "before the first command", func(t *testing.T) {
			c := planPeers(t, 3)
			for _, server := range servers(3) {
				c.Start(server)
			}
			time.Sleep(time.Duration(delay) * tick)
			c.loseDisks(2)
			c.whole(1, 2, 3)
		})
	}
}

func TestPeersLoseADiskDuringHealing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		c.loseDisks(3)
		first := c.id(3)
		require.Eventually(t, func() bool {
			return slices.ContainsFunc(c.Member(1).Status().Members, func(m replica.MemberStatus) bool { return m.ID == first && !m.Voter })
		}, 20*time.Second, tick/10)
		c.loseDisks(3)
		c.whole(1, 2, 3)
	})
}

func TestPeersKeepANonVoterWithoutAVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 4, func(cfg *replica.Config) { cfg.Quiesce = true })
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), c.id(4), c.Address(4), replica.NonVoter))
		c.loseDisks(4)
		time.Sleep(300 * tick)
		add(t, c.Member(4), c.count+1)
		members := statusOf(c.Member(4)).Members
		require.Len(t, members, 4)
		for _, m := range members {
			require.Equal(t, m.ID == c.id(4), m.NonVoter)
		}
	})
}

func TestPeersLoneFounderNoticesThatItHasLostItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 1)
		c.Start(2, rafttest.Peers(3))
		c.Start(3, rafttest.Peers(3))
		c.admit(2, 3)
		c.whole(1, 2, 3)
		c.loseDisks(1)
		require.ErrorIs(t, ended(t, c.Member(1)), replica.ErrIdentity)
		c.Wipe(1)
		c.Start(1, rafttest.Peers(3))
		c.whole(1, 2, 3)
	})
}

// The others reach the founder only under its new name. The twin has another address, so that name only resolves wrongly.
func TestPeersLoneFounderThatHasMovedNoticesThatItHasLostItsDisk(t *testing.T) {
	for address, stops := range map[string]bool{"member-1": true, "unrelated": false} {
		runInBubble(t, address, func(t *testing.T) {
			var resolved atomic.Pointer[string]
			resolves := func(cfg *replica.Config) {
				dial := cfg.Dial
				cfg.Dial = func(ctx context.Context, name string) (net.Conn, error) {
					switch to := resolved.Load(); {
					case to != nil && name == "moved":
						name = *to
					case to != nil && name == "member-1":
						return nil, &net.DNSError{Name: name, Err: "no such host"}
					}
					return dial(ctx, name)
				}
			}
			c := newPeers(t, 1)
			c.Start(2, rafttest.Peers(3), resolves)
			c.Start(3, rafttest.Peers(3), resolves)
			c.admit(2, 3)
			c.whole(1, 2, 3)
			require.NoError(t, c.Stop(1))
			c.Start(1, lists("moved", "member-2", "member-3"), func(cfg *replica.Config) { cfg.Address = "moved" })
			c.whole(1, 2, 3)
			time.Sleep(50 * tick)

			resolved.Store(&address)
			c.Wipe(1)
			c.Start(1, lists(address), func(cfg *replica.Config) { cfg.Address = address })
			_ = c.Member(1).Bootstrap(within(t, time.Minute)) // it may have stopped
			time.Sleep(time.Minute)
			if stops {
				require.ErrorIs(t, c.Member(1).Err(), replica.ErrIdentity)
			} else {
				add(t, c.Member(1), 1)
			}
		})
	}
}

func TestPeersThatCannotFound(t *testing.T) {
	withIDs := func(cfg *replica.Config) {
		cfg.ID, cfg.Address, cfg.Peers, cfg.Members = 2, "", nil, map[uint64]string{1: "member-1", 2: "member-2"}
	}
	join := func(cfg *replica.Config) { cfg.Join = true }
	for name, c := range map[string]struct {
		first, second func(*replica.Config)
		why           string
	}{
		"the lists differ":        {second: rafttest.Peers(3), why: "has different Peers in its Config: [member-1 member-2 member-3] instead of [member-1 member-2]"},
		"one is not in its list":  {first: lists("member-2"), why: "the Address member-1 is not in Peers"},
		"the other one is not":    {second: lists("member-1"), why: "has different Peers"},
		"the other one has an ID": {second: withIDs, why: "the member at member-2 has ID and Members"},
		"both have Join":          {first: join, second: join, why: "Join is set"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			cluster := planPeers(t, 2)
			for i, configure := range []func(*replica.Config){c.first, c.second} {
				if configure == nil {
					configure = rafttest.Peers(2)
				}
				cluster.Start(uint64(i+1), configure)
			}
			cluster.waits(1, c.why)
			cluster.waits(2)
		})
	}
}

func TestPeersAsPeopleTypeThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planPeers(t, 3)
		c.Start(1, lists(strings.Split("member-3, member-2, member-1,", ",")...))
		c.Start(2, lists("member-2", "member-1", "member-2", "member-3\n"), func(cfg *replica.Config) { cfg.Address += " " })
		c.Start(3, func(cfg *replica.Config) { cfg.Join = true })
		c.whole(1, 2, 3)
	})
}

func TestPeersAddAMemberThatIsInNoList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planPeers(t, 3)
		c.Start(4, lists("member-1"))
		c.waits(4, "the Address member-4 is not in Peers", "no response from member-1")
		for _, server := range servers(3) {
			c.Start(server)
		}
		c.waits(4, "raftctl members add member-4")
		c.admit(4)
		c.whole(1, 2, 3, 4)
	})
}

func TestPeersReplaceNoMemberThatAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.id(1)))
		require.NoError(t, c.Stop(3))
		c.Start(3, func(cfg *replica.Config) { cfg.Address = "elsewhere" })
		add(t, c.Member(3), c.count+1)
		c.count++
		c.Start(4, func(cfg *replica.Config) { cfg.Address = "member-3" })
		c.waits(4, "has the address member-3, and was recently active", "Move")
		require.Len(t, statusOf(c.Member(1)).Members, 3)

		require.NoError(t, c.Member(1).Move(within(t, time.Minute), c.id(3), "elsewhere"))
		c.whole(1, 2, 3, 4)
	})
}

func TestPeersAndIDsShareADirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &peers{t: t, Cluster: rafttest.NewCluster(t, 3, newCounters, func(cfg *replica.Config) { cfg.Tick = tick })}
		c.whole(1, 2, 3)
		c.Wipe(3)
		c.Start(3, rafttest.Peers(3))
		c.waits(3, "its leader has no Peers", "call Replace", "the address member-3")
		restart := func(server uint64, configure ...func(*replica.Config)) {
			require.NoError(t, c.Stop(server))
			c.Start(server, configure...)
			require.Equal(t, server, c.id(server))
		}
		restart(1, rafttest.Peers(3))
		restart(2, rafttest.Peers(3))
		c.whole(1, 2, 3)

		restart(1)
		restart(2)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
		c.Start(4, rafttest.Peers(4))
		c.waits(4, "its leader has no Peers", "call Add", "the address member-4")
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), c.id(4), c.Address(4)))
		c.whole(1, 2, 3, 4)
	})
}

func TestPeersWithPersistentMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, testmachine.OpenDisk, rafttest.Peers(3), func(cfg *replica.Config) { cfg.SnapshotBytes = 100 })
		for round := range 4 {
			server := uint64(round%3 + 1)
			for i := range 20 {
				place, err := c.Member(server).Do(within(t, time.Minute), testmachine.Note{Number: 1})
				require.NoError(t, err)
				require.Equal(t, 20*round+i+1, place.At)
			}
			c.Wipe(server)
			id := c.Start(server).Status().ID
			require.Eventually(t, func() bool {
				members := c.Member(c.Leader()).Status().Members
				return len(members) == 3 && slices.ContainsFunc(members, func(m replica.MemberStatus) bool { return m.ID == id && m.Voter })
			}, time.Minute, tick)
		}
	})
}

func TestPeersOnRealSockets(t *testing.T) {
	t.Parallel()
	list, dir, secret := []string{ports.Reserve(t), ports.Reserve(t), ports.Reserve(t)}, t.TempDir(), newTLS(t)
	members := make([]*counterMember, len(list))
	start := func(i int) {
		cfg := replica.Config{
			Dir: filepath.Join(dir, fmt.Sprint(i)), Address: list[i], Peers: list, TLS: secret,
			Tick: tick, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		}
		m, err := replica.Open(t.Context(), cfg, Counters{})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, m.Close()) })
		members[i] = m
	}
	for i := range members {
		start(i)
	}
	for i := range members {
		for j := range members {
			add(t, members[j], 3*i+j+1)
		}
		require.NoError(t, members[i].Close())
		require.NoError(t, os.RemoveAll(filepath.Join(dir, fmt.Sprint(i))))
		start(i)
		require.Eventually(t, func() bool {
			now := members[i].Status()
			return len(now.Members) == 3 && slices.ContainsFunc(now.Members, func(m replica.MemberStatus) bool { return m.ID == now.ID && m.Voter })
		}, 20*time.Second, tick)
	}
	add(t, members[2], 10)
}

func TestPeersVerifyTheMemberThatTheyFind(t *testing.T) {
	for name, refuses := range map[string]uint64{"the one that asks": 1, "the one that answers": 2} {
		runInBubble(t, name, func(t *testing.T) {
			secret := newTLS(t)
			c := planPeers(t, 2, func(cfg *replica.Config) { cfg.TLS, cfg.Plaintext = secret, false })
			c.Start(refuses, func(cfg *replica.Config) {
				cfg.VerifyMember = func(uint64, *x509.Certificate) error { return errors.New("it is revoked") }
			})
			other := c.Start(3 - refuses)
			c.waits(1, fmt.Sprintf("the certificate is not that of member %d: it is revoked", other.Status().ID))
		})
	}
}

func TestPeersNameAnotherSpellingOfAnAddress(t *testing.T) {
	s := newRealServers(t, 2)
	byName := func(server uint64) string { return strings.Replace(s.address(server), "127.0.0.1", "localhost", 1) }
	start := func(server uint64, list ...string) *counterMember {
		return s.start(server, func(cfg *replica.Config) {
			cfg.ID, cfg.Members, cfg.Address, cfg.Peers = 0, nil, s.address(server), list
		})
	}
	for m, why := range map[*counterMember]string{
		start(1, byName(1)):               byName(1) + " in Peers leads to this member itself",
		start(2, byName(1), s.address(2)): "the member at " + byName(1) + " has the Address " + s.address(1),
	} {
		require.EventuallyWithT(t, func(soon *assert.CollectT) { assert.Contains(soon, m.Status().Waiting, why) }, 20*time.Second, tick)
	}
}

func TestPeersInAWrongConfig(t *testing.T) {
	const own = "127.0.0.1:7000"
	for why, cfg := range map[string]replica.Config{
		"cannot be combined with ID and Members":               {Address: own, Peers: []string{own}, ID: 1},
		"set only one of the two pairs":                        {Peers: []string{own}, Members: map[uint64]string{1: own}},
		"Address: not set":                                     {Peers: []string{own}},
		"Peers: the list is empty":                             {Address: own, Peers: []string{" ", ""}},
		"is a list: put each address in its own slice element": {Address: own, Peers: []string{own + ",127.0.0.1:7001"}},
		`Peers: "http://127.0.0.1:7001" is a URL`:              {Address: own, Peers: []string{own, "http://127.0.0.1:7001"}},
		"Peers: missing port":                                  {Address: own, Peers: []string{own, "localhost"}},
		"Peers: app-1:7000 is not a loopback":                  {Address: own, Peers: []string{own, "app-1:7000"}},
		"Address: :7000 does not specify a host":               {Address: ":7000", Peers: []string{own}, Plaintext: true},
		"choose a port":                                        {Address: "127.0.0.1:0", Peers: []string{own}},
		"or set Join, and call Add":                            {Address: own},
		"NonVoter: this setting works only with Open, and requires Address and Peers": {Address: own, Join: true, NonVoter: true},
		"call Add with the option NonVoter":                                           {ID: 1, Members: map[uint64]string{1: own}, NonVoter: true},
		"Peers lists only this member":                                                {Address: own, Peers: []string{own, " " + own}, NonVoter: true},
		"set either Address and Peers, or ID and Members":                             {},
	} {
		cfg.Dir = t.TempDir()
		_, err := replica.Open(t.Context(), cfg, Counters{})
		require.ErrorIs(t, err, replica.ErrConfig)
		require.ErrorContains(t, err, why)
	}
	_, err := replica.NewHost(replica.Config{Dir: t.TempDir(), Address: own, Peers: []string{own}})
	require.ErrorIs(t, err, replica.ErrConfig)
	require.ErrorContains(t, err, "only with Open")
	_, err = replica.NewHost(replica.Config{Dir: t.TempDir(), Address: own, Peers: []string{own}, NonVoter: true})
	require.ErrorIs(t, err, replica.ErrConfig)
	require.ErrorContains(t, err, "call Add with the option NonVoter")
}

func TestPeersGiveUpACandidateWhosePredecessorIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		require.NoError(t, c.Stop(3))
		revert := imageOf(t, c.Network, 3)
		c.loseDisks(3)
		require.Eventually(t, func() bool { return len(c.Member(1).Status().Members) == 4 }, 20*time.Second, tick/10)
		revert()
		c.Start(3)
		require.Eventually(t, func() bool { return len(c.Member(1).Status().Members) == 3 }, 100*tick, tick, "any displaced member goes after 200 ticks")
		c.whole(1, 2, 3)
	})
}

// bootstrapOnly starts three servers, of which only the last one can store the bootstrap. Then it kills all.
func (c *peers) bootstrapOnly(a, b, last uint64) {
	// Rarely, a failed write stops a server before the last one has heard from it.
	for range 10 {
		if c.tryBootstrapOnly(a, b, last) {
			return
		}
	}
	c.t.Fatalf("server %d does not bootstrap", last)
}

func (c *peers) tryBootstrapOnly(a, b, last uint64) (stored bool) {
	var fails atomic.Bool
	for _, server := range []uint64{a, b} {
		c.Disk(server).Fault = func(op memfs.Op) error {
			if fails.Load() && op.Kind == memfs.Write && strings.HasSuffix(op.Name, ".log") {
				return syscall.EIO
			}
			return nil
		}
		c.Start(server)
	}
	synctest.Wait()
	revertA, revertB := imageOf(c.t, c.Network, a), imageOf(c.t, c.Network, b) // a failed write may store a part
	fails.Store(true)
	require.NoError(c.t, c.Start(last).Bootstrap(c.t.Context()))
	time.Sleep(50 * tick)
	stored = statusOf(c.Member(last)).Cluster != ""
	for _, server := range []uint64{a, b, last} {
		c.Kill(server)
	}
	revertA()
	revertB()
	return stored
}

// Servers 3 and 2 each complete a bootstrap of their own. Server 1 is an initial member of both, and decides which goes on.
func TestPeersGiveUpNoBootstrapThatMayGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planPeers(t, 3)
		c.bootstrapOnly(1, 2, 3)
		mount := imageOf(t, c.Network, 3)
		c.Wipe(3)
		c.bootstrapOnly(1, 3, 2)
		mount()
		c.Start(2)
		c.Start(3)
		time.Sleep(100 * tick)
		require.Empty(t, statusOf(c.Member(2)).Waiting)
		require.Empty(t, statusOf(c.Member(3)).Waiting)

		c.Kill(2)
		c.Start(1)
		add(t, c.Member(3), 1)
		c.Start(2)
		time.Sleep(100 * tick)
		require.Empty(t, statusOf(c.Member(3)).Waiting)
		require.Contains(t, statusOf(c.Member(2)).Waiting, "move its data directory aside")
	})
}

// Only server 3 completes a bootstrap. Its volume is then away while the servers bootstrap again.
func TestPeersExplainBootstrapThatOthersHaveGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planPeers(t, 3)
		c.bootstrapOnly(1, 2, 3)
		mount := imageOf(t, c.Network, 3)
		c.Wipe(3)
		for _, server := range servers(3) {
			c.Start(server)
		}
		require.NoError(t, c.Member(1).Bootstrap(t.Context()))
		c.whole(1, 2, 3)
		replaced := c.id(3)

		mount()
		c.Start(3)
		time.Sleep(100 * tick)
		stray := statusOf(c.Member(3))
		require.Contains(t, stray.Waiting, "move its data directory aside")
		require.Equal(t, stray.Waiting, stray.Unready)
		members := statusOf(c.Member(1)).Members
		at := slices.IndexFunc(members, func(m replica.MemberStatus) bool { return m.ID == replaced })
		require.Contains(t, members[at].LastError, "belongs to another cluster")

		c.loseDisks(3)
		c.whole(1, 2, 3)
	})
}
