package replica_test

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func onlyFirstAlone(cfg *replica.Config) {
	if cfg.ID == 1 {
		onlyItself(cfg)
	}
}

// bridge joins the networks of two clusters, whose members have the same ids. It returns a function for
// the Configs of both. A member that cannot reach an address itself dials through the other members.
func bridge() func(*replica.Config) {
	var mu sync.Mutex
	var dials []func(context.Context, string) (net.Conn, error)
	return func(cfg *replica.Config) {
		mu.Lock()
		defer mu.Unlock()
		own := cfg.Dial
		dials = append(dials, own)
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			mu.Lock()
			defer mu.Unlock()
			conn, err := own(ctx, address)
			for i := 0; err != nil && i < len(dials); i++ {
				conn, err = dials[i](ctx, address)
			}
			return conn, err
		}
	}
}

// elsewhere is the prefix that apart gives to addresses.
const elsewhere = "other-"

// apart gives all members but member 1 other addresses than the usual ones. So two clusters with a
// bridge share only the address of member 1.
func apart(cfg *replica.Config) {
	for id, address := range cfg.Members {
		if id != 1 {
			cfg.Members[id] = elsewhere + address
		}
	}
}

func TestFoundingNeedsEveryFounder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 5)
		for id := range uint64(4) {
			c.Start(id + 1)
		}
		c.waitsFor(1, "no response from member 5 at "+c.Address(5))
		c.Start(5)
		c.add(1, 1)
		assert.NotEqual(t, c.requireOneID(), newCluster(t, 5).requireOneID())
	})
}

// Four new members are a majority of the five in their Members. The only real member is down at first.
func TestFoundingIsLeftToNoJoiners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 5, onlyFirstAlone)
		c.Start(1)
		c.add(1, 1)
		c.stop(1)
		for id := uint64(2); id <= 5; id++ {
			c.Start(id)
		}
		c.waitsFor(2, "no response from member 1")
		c.Start(1)
		c.waitsFor(2, "has not been added")
		for id := uint64(2); id <= 5; id++ {
			require.NoError(t, c.Member(1).Add(within(t, 30*time.Second), id, c.Address(id)))
		}
		c.add(5, 2)
		c.requireOneID()
	})
}

func TestFoundingAfterLeftoverDirectoryIsWiped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 3)
		c.Start(1, onlyItself)
		c.add(1, 1)
		c.stop(1)
		for id := range uint64(3) {
			c.Start(id + 1)
		}
		c.waitsFor(2, "The cluster was bootstrapped with members [1]")
		c.waitsFor(3, "The cluster was bootstrapped with members [1]")
		c.stop(1)
		c.Wipe(1)
		c.Start(1)
		c.add(2, 1)
		c.requireOneID()
	})
}

// An old cluster has lost its member 1, and dials its address. Member 1 of a new cluster is there now.
func TestFoundingAtAddressThatAnotherClusterDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		joined := bridge()
		old := newCluster(t, 3, joined, apart)
		old.requireOneID()
		old.stop(1)
		c := planCluster(t, 3, joined)
		c.Start(1)
		c.waitsFor(1, "if this member has lost its disk, replace it, and do not start the other initial members")
		c.Start(2)
		c.Start(3)
		c.add(1, 1)
		old.add(2, 1)
		assert.NotEqual(t, old.requireOneID(), c.requireOneID())
	})
}

func TestFoundingNamesMembersThatJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 3)
		c.Start(2, joins)
		c.Start(3, joins)
		c.waitsFor(2, "has not been added")
		c.Start(1)
		c.add(3, 1)
		require.NoError(t, c.Member(2).Add(within(t, 30*time.Second), 4, c.join(4, joins)))
		c.add(4, 2)
		c.requireOneID()
	})
}

func TestGroupMovesToHostsThatJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(7, 1)
		h.add(1, 7, 1)
		for id := uint64(2); id <= 4; id++ {
			address := h.Address(id)
			h.startOn(id, replica.Group{ID: 7, Members: map[uint64]string{id: address}, Join: true})
			require.NoError(t, h.members[1][7].Add(within(t, 30*time.Second), id, address))
		}
		h.add(4, 7, 2)
	})
}

func TestLoneFounderThatHasLostItsDiskEnds(t *testing.T) {
	for name, join := range map[string]bool{"the same Config": false, "with Join": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1)
			for _, id := range []uint64{2, 3} {
				require.NoError(t, c.Member(1).Add(within(t, 30*time.Second), id, c.join(id)))
			}
			c.add(2, 1)
			c.stop(1)
			c.Wipe(1)
			c.CutOff(1) // otherwise it may be refused before it has a log to recover
			c.Start(1, func(cfg *replica.Config) { cfg.Join = join })
			if !join {
				require.NoError(t, c.Member(1).Bootstrap(t.Context()), "the operator's mistake")
			}
			time.Sleep(time.Second)
			c.Heal()
			require.ErrorIs(t, c.ended(1), replica.ErrIdentity)
			c.add(2, 2)
			if join {
				return
			}
			c.stop(2)
			c.stop(3)
			c.Start(1)
			require.ErrorIs(t, c.ended(1), replica.ErrIdentity, "it stays refused")
			_, err := replica.Recover(c.Dir(1))
			require.NoError(t, err)
			c.Start(1)
			c.add(1, 1)
		})
	}
}

// The logs of two clusters could have different commands with the same term and index, and Raft would
// treat them as equal. Here both clusters began with a member 1, and the other one has the higher term.
func TestMembershipRefusesMemberOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		joined := bridge()
		c := newCluster(t, 1, joined)
		other := newCluster(t, 1, joined, apart, func(cfg *replica.Config) { cfg.Members[1] = elsewhere + cfg.Members[1] })
		address := elsewhere + other.join(2)
		require.NoError(t, other.Member(1).Add(within(t, 30*time.Second), 2, address))
		for _, id := range []uint64{2, 1, 2} {
			require.NoError(t, other.Member(id).Lead(within(t, 30*time.Second), id))
		}
		alone := c.join(3, onlyItself)
		for id, address := range map[uint64]string{2: address, 3: alone} {
			require.EventuallyWithT(t, func(soon *assert.CollectT) {
				err := c.Member(1).Add(within(t, 300*time.Millisecond), id, address)
				assert.Error(t, err)
				assert.ErrorContains(soon, err, "or belongs to another one: Remove that member")
			}, 20*time.Second, time.Millisecond)
		}
		require.NoError(t, c.Member(1).Add(within(t, 30*time.Second), 4, c.join(4)), "the strangers keep no other member out")
		c.add(4, 1)
		c.add(3, 1)
		other.add(2, 1)
	})
}

// No tick passes in this test.
func TestLoneMemberLeadsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(cfg *replica.Config) { cfg.Tick, cfg.SnapshotBytes = time.Hour, 100 })
		for i := range 10 {
			c.add(1, i+1)
			c.stop(1)
			c.Start(1)
		}
	})
}

func TestSettingsThatDifferAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		newCluster(t, 2, func(cfg *replica.Config) {
			cfg.Tick, cfg.Quiesce, cfg.Logger = time.Duration(cfg.ID)*10*time.Millisecond, cfg.ID == 2, slog.New(slog.NewTextHandler(&log, nil))
		})
		require.Eventually(t, func() bool {
			return log.has("tick=10ms peer_tick=20ms quiesce=false peer_quiesce=true") && log.has("tick=20ms peer_tick=10ms")
		}, 20*time.Second, time.Millisecond)
	})
}

func TestMembershipAddGoesOnAfterForgottenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.add(1, 1)
		c.stop(1)
		c.Start(1, at("moved"))
		c.add(1, 2)
		address := c.join(2, joins)
		require.NoError(t, c.Member(1).Add(within(t, 30*time.Second), 2, address))
	})
}

// dialing makes an old cluster whose member 1 is gone. It returns a bridge to that cluster, and a function
// that starts its member 2, which then dials the usual address of member 1.
func dialing(t *testing.T) (joined func(*replica.Config), start func()) {
	joined = bridge()
	old := newCluster(t, 2, joined, apart)
	old.requireOneID()
	old.stop(1)
	old.stop(2)
	return joined, func() { old.Start(2) }
}

func TestMembershipAddAtAddressThatAnotherClusterDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		joined, startOld := dialing(t)
		c := planCluster(t, 2, joined)
		c.Start(1, joins)
		c.Start(2, onlyItself)
		startOld()
		c.waitsFor(1, "has member 1 registered with a different data directory")
		require.NoError(t, c.Member(2).Add(within(t, 30*time.Second), 1, c.Address(1)))
		c.add(1, 1)
	})
}

func TestLoneFounderIsRefusedOnlyWhileItMayBeLost(t *testing.T) {
	for name, tt := range map[string]struct {
		before  func(h *hosts) // runs before the old cluster dials
		refused bool
	}{
		"the group starts later": {func(*hosts) {}, true},
		"the host knows the real member 2": {func(h *hosts) {
			h.start(1, 1, 2)
			h.add(1, 1, 1)
		}, false},
		"the group has had a second voter": {func(h *hosts) {
			h.start(7, 1)
			h.startOn(3, replica.Group{ID: 7, Members: map[uint64]string{3: h.Address(3)}, Join: true})
			require.NoError(h.t, h.members[1][7].Add(within(h.t, 30*time.Second), 3, h.Address(3)))
			require.NoError(h.t, h.members[1][7].Remove(within(h.t, 30*time.Second), 3))
		}, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			joined, startOld := dialing(t)
			h := newHosts(t, 3, log.collects, joined)
			tt.before(h)
			startOld()
			require.Eventually(t, func() bool { return log.has("another directory") || log.has("different data directory") }, 20*time.Second, time.Millisecond)
			if h.members[1][7] == nil {
				h.start(7, 1)
			}
			_, err := h.members[1][7].Do(within(t, 30*time.Second), Add{"visits", 1})
			if tt.refused {
				require.ErrorIs(t, err, replica.ErrIdentity)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

// At the wrong address, a founder of another cluster waits for its fellows.
func TestMembershipMoveCorrectsAddressOfStranger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		joined := bridge()
		other := planCluster(t, 4, joined, apart, func(cfg *replica.Config) { delete(cfg.Members, 1) })
		other.Start(2)
		c := newCluster(t, 1, joined)
		require.ErrorIs(t, c.Member(1).Add(within(t, time.Second), 2, elsewhere+other.Address(2)), replica.ErrUnknownOutcome)
		address := c.join(2, joins)
		require.NoError(t, c.Member(1).Move(within(t, 30*time.Second), 2, address))
		require.NoError(t, c.Member(1).Add(within(t, 30*time.Second), 2, address))
	})
}

// The other founders of a host's group leave the first campaign to one of them. That is host 1 for group 3.
func TestFoundingSurvivesItsFirstCandidate(t *testing.T) {
	for name, fail := range map[string]func(*hosts, uint64){"its process is killed": (*hosts).Kill, "its power fails": (*hosts).Crash} {
		runInBubble(t, name, func(t *testing.T) {
			h := newHosts(t, 3)
			h.start(3, 1, 2, 3)
			second, third := h.members[2][3], h.members[3][3]
			require.Eventually(t, func() bool { return second.Status().Applied > 0 && third.Status().Applied > 0 }, time.Minute, tick/10)
			require.Zero(t, second.Status().Leader)
			fail(h, 1)
			_, err := second.Do(within(t, 150*tick), Add{"visits", 1})
			assert.NoError(t, err)
		})
	}
}
