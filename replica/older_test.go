//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// imageOf copies the directory of a member that has no snapshots. The result ends the member, and puts the copy back.
func imageOf(t *testing.T, n *rafttest.Network, id uint64) (revert func()) {
	return imageFor(t, n, id, id)
}

// imageFor is like imageOf, but puts the copy on a given server.
func imageFor(t *testing.T, n *rafttest.Network, id, server uint64) (put func()) {
	image := n.Disk(id).Clone()
	names, err := image.List(filepath.Join(n.Dir(id), "log"))
	require.NoError(t, err)
	for i := range names {
		names[i] = filepath.Join("log", names[i])
	}
	return func() {
		if server == id {
			n.Wipe(id)
		}
		for _, name := range append(names, "identity.json", "replica.witness") {
			path := filepath.Join(n.Dir(id), name)
			data, err := disk.ReadFile(image, path)
			if name == "replica.witness" && errors.Is(err, fs.ErrNotExist) {
				continue // it had heard of no other member
			}
			require.NoError(t, err)
			path = filepath.Join(n.Dir(server), name)
			f, err := n.Disk(server).Open(path, true)
			require.NoError(t, err)
			_, err = f.WriteAt(data, 0)
			require.NoError(t, err)
			require.NoError(t, f.Sync())
			require.NoError(t, f.Close())
			require.NoError(t, n.Disk(server).SyncDir(filepath.Dir(path)))
		}
	}
}

// withImage returns a cluster in which only members 1 and 3 have the second command. Member 1 leads. revert puts
// the directory of the given member back to the time before that command.
func withImage(t *testing.T, id uint64, configure ...func(*replica.Config)) (c *cluster, revert func()) {
	c = newCluster(t, 3, configure...)
	require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
	c.add(1, 1)
	time.Sleep(time.Second)
	revert = imageOf(t, c.Network, id)
	c.stop(2)
	c.add(1, 2)
	time.Sleep(time.Second)
	return c, revert
}

func (c *cluster) requireRefused(id uint64, reason string) {
	c.t.Helper()
	c.Crash(id)
	_, err := c.Open(id, newCounters)
	delete(c.running, id)
	require.ErrorIs(c.t, err, raft.ErrDataLoss)
	require.ErrorContains(c.t, err, reason)
	require.Equal(c.t, reason == "two histories exist", errors.Is(err, raft.ErrTwoHistories), "%v", err)
}

func TestOlderCopyOfADirectoryEnds(t *testing.T) {
	t.Parallel()
	quiesce := func(cfg *replica.Config) { cfg.Quiesce = true }
	for _, test := range []struct {
		name           string
		older, auditor uint64
		meanwhile      func(c *cluster, auditor uint64)
		late           time.Duration // from the start of the copy until that of an auditor that is down
		configure      func(*replica.Config)
	}{
		{name: "a follower", older: 3, auditor: 1},
		{name: "the leader", older: 1, auditor: 3},
		{name: "in a group that rests", older: 1, auditor: 3, configure: quiesce},
		{name: "the auditor was closed", older: 1, auditor: 3, meanwhile: (*cluster).stop},
		{name: "the auditor had a power cut", older: 1, auditor: 3, meanwhile: (*cluster).Crash},
		{name: "the auditor starts a moment later", older: 1, auditor: 3, meanwhile: (*cluster).stop, late: 8 * tick},
	} {
		runInBubble(t, test.name, func(t *testing.T) {
			if test.configure == nil {
				test.configure = func(*replica.Config) {}
			}
			c, revert := withImage(t, test.older, test.configure)
			if test.meanwhile != nil {
				test.meanwhile(c, test.auditor)
			}
			revert()
			c.Start(2)
			c.Start(test.older)
			if time.Sleep(test.late); test.meanwhile != nil {
				c.Start(test.auditor)
			}
			err := c.ended(test.older)
			require.ErrorIs(t, err, raft.ErrDataLoss)
			require.ErrorContains(t, err, "older copy")
			c.add(2, 3)

			c.stop(test.auditor)
			c.stop(2)
			c.requireRefused(test.older, "move the member's data directory aside")
		})
	}
}

// Member 3 calls itself member-3, and is listed as alias-3, as behind a proxy. After their first connection to it has
// broken, the others may use either name.
func TestOlderCopyEndsUnderAnyName(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		gone      string // the name that stops working
		meanwhile func(c *cluster)
	}{
		"both names work":         {meanwhile: func(c *cluster) { c.stop(3); c.Start(3) }},
		"only the proxy works":    {gone: "member-3", meanwhile: func(c *cluster) { c.stop(3); c.Start(3) }},
		"the proxy stays down":    {gone: "alias-3", meanwhile: func(c *cluster) { c.stop(3); c.Start(3) }},
		"the auditors restart":    {meanwhile: func(c *cluster) { c.stop(1); c.stop(2); c.Start(1); c.Start(2) }},
		"no connection has ended": {meanwhile: func(*cluster) {}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var gone atomic.Value
			c := newCluster(t, 2, func(cfg *replica.Config) {
				dial := cfg.Dial
				cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					if address == gone.Load() {
						address = "nowhere"
					}
					return dial(ctx, strings.Replace(address, "alias", "member", 1))
				}
			})
			c.Start(3)
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), 3, "alias-3"))
			gone.Store(test.gone)
			test.meanwhile(c)
			c.add(3, 1)
			time.Sleep(5 * time.Second)
			revert := imageOf(t, c.Network, 3)
			c.add(3, 2)
			time.Sleep(time.Second)

			c.stop(1)
			revert()
			c.Start(3)
			require.ErrorIs(t, c.ended(3), raft.ErrDataLoss)
		})
	}
}

// The others cannot tell this copy from a member that has moved. They count its acknowledgements, which the original lacks.
func TestOriginalEndsAfterItsCopyHasTakenOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		c.stop(3)
		imageFor(t, c.Network, 3, 9)()
		require.NoError(t, c.Run(9, func(cfg replica.Config) (io.Closer, error) {
			cfg.ID, cfg.Members = 3, map[uint64]string{1: c.Address(1), 2: c.Address(2), 3: c.Address(9)}
			return replica.Open(t.Context(), cfg, Counters{})
		}, at(c.Address(9))))
		delete(c.running, 9)
		c.stop(2)
		c.add(1, 2)
		time.Sleep(time.Second)
		c.Kill(9)

		c.Start(3)
		require.ErrorIs(t, c.ended(3), raft.ErrDataLoss)
		c.Start(2)
		c.add(2, 3)
	})
}

// The copy grows beyond what its auditor has heard, while that is down.
func TestOlderCopyEndsAlthoughItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
		time.Sleep(time.Second)
		revert := imageOf(t, c.Network, 2)
		c.add(1, 1)
		time.Sleep(time.Second)
		c.stop(1)
		c.stop(3)
		require.NoError(t, c.Disk(3).Remove(filepath.Join(c.Dir(3), "replica.witness")))
		revert()
		c.Start(2)
		c.Start(3)
		for i := range 20 {
			c.add(2, 2+i)
		}
		c.Start(1)
		require.ErrorContains(t, c.ended(2), "member 1 has heard of later writes")
		c.add(1, 22)
	})
}

// The copy knows no other member, and the others have nothing to send.
func TestOlderCopyOfALoneFounderEndsAlthoughTheOthersRest(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]uint64{"it has led": 1, "it has followed": 2} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *replica.Config) { cfg.Quiesce = true })
			c.add(1, 1)
			revert := imageOf(t, c.Network, 1)
			for _, id := range []uint64{2, 3} {
				c.Start(id)
				require.NoError(t, c.Member(1).Add(within(t, time.Minute), id, c.Address(id)))
			}
			require.NoError(t, c.Member(1).Lead(within(t, time.Minute), leader))
			c.add(1, 2)
			time.Sleep(time.Minute)
			revert()
			c.Start(1)
			require.ErrorContains(t, c.ended(1), "older copy")
			c.add(2, 3)
		})
	}
}

func TestOlderCopyIsReplacedOrRecovered(t *testing.T) {
	t.Parallel()
	runInBubble(t, "the newer directory is put back", func(t *testing.T) {
		c, revert := withImage(t, 3)
		c.stop(3)
		putBack := imageOf(t, c.Network, 3)
		revert()
		c.Start(3)
		require.ErrorIs(t, c.ended(3), raft.ErrDataLoss)
		putBack()
		c.Start(3)
		c.add(3, 3)
	})
	runInBubble(t, "no other directory is left", func(t *testing.T) {
		c, revert := withImage(t, 3)
		revert()
		c.Start(3)
		require.ErrorIs(t, c.ended(3), raft.ErrDataLoss)
		c.stop(1)
		c.requireRefused(3, "older copy")
		groups, err := replica.Inspect(c.Dir(3))
		require.NoError(t, err)
		require.Contains(t, strings.Join(groups[0].Warnings, " "), "older copy")
		_, err = replica.Recover(c.Dir(3))
		require.NoError(t, err)
		c.Start(3)
		c.add(3, 2)
	})
	runInBubble(t, "an auditor that the recovered log does not name comes back", func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		time.Sleep(time.Second)
		revert := imageOf(t, c.Network, 3)
		c.Start(4)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 4, c.Address(4)))
		for i := range 20 {
			c.add(1, 2+i)
		}
		time.Sleep(time.Second)
		revert()
		c.stop(1)
		c.stop(2)
		c.Start(3)
		require.ErrorContains(t, c.ended(3), "member 4 has heard of later writes")
		c.stop(4)
		c.requireRefused(3, "older copy")
		_, err := replica.Recover(c.Dir(3))
		require.NoError(t, err)
		c.Start(3)
		c.add(3, 2)
		c.Start(4)
		time.Sleep(time.Minute)
		require.NoError(t, c.Member(3).Err())
		for _, id := range []uint64{3, 4} {
			assert.Contains(t, statusOf(c.Member(id)).Split, "two clusters exist", "member %d", id)
		}
	})
}

func TestOlderCopyOfAHostRunsOnlyRecoveredGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(2, 1, 2, 3)
		h.addEach(2, 3, 1)
		time.Sleep(time.Second)
		revert := imageOf(t, h.Network, 3)
		h.add(3, 1, 2)
		time.Sleep(time.Second)
		revert()
		h.open(3)
		h.start(2, 3)
		require.ErrorIs(t, ended(t, h.members[3][2]), raft.ErrDataLoss, "group 2 has lost nothing, but nothing shows that")
		h.close(3)
		_, err := replica.NewHost(replica.Config{ID: 3, Dir: h.Dir(3), Members: map[uint64]string{3: "127.0.0.1:0"}})
		require.ErrorIs(t, err, raft.ErrDataLoss)

		_, err = replica.RecoverGroups(h.Dir(3), 2)
		require.NoError(t, err)
		h.open(3)
		h.start(2, 3)
		h.add(3, 2, 2)
		for _, group := range []uint64{1, 7} {
			_, err = replica.Start(t.Context(), h.hosts[3], replica.Group{ID: group}, Counters{})
			assert.ErrorIs(t, err, raft.ErrDataLoss, "group %d", group)
		}
		require.ErrorContains(t, ended(t, h.members[1][2]), "Keep its data")
	})
}

func TestLossThatTheLeaderShowsIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
		time.Sleep(time.Second)
		synctest.Wait() // for the work of this tick
		c.stop(2)
		c.add(1, 1)
		synctest.Wait()
		revert := imageOf(t, c.Network, 3)
		c.add(1, 2) // within the same tick, so member 3 tells nothing of this write
		revert()
		c.Start(3)
		require.ErrorContains(t, c.ended(3), "knows that this member held entry")
		c.stop(1)
		c.requireRefused(3, "knows that this member held entry")
	})
}

// The only auditor was down for too long. Its history is as good as that of the others.
func TestMemberThatTheLeaderContradictsIsNotToldToGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, revert := withImage(t, 1)
		c.add(1, 3) // member 3 stores that the second command is committed
		c.stop(3)
		revert()
		c.Start(1)
		c.Start(2)
		require.NoError(t, c.Member(2).Lead(within(t, time.Minute), 2))
		for i := range 5 {
			c.add(2, 2+i)
		}
		c.stop(1)
		c.Start(1)
		c.add(1, 7)
		c.Start(3)
		err := c.ended(3)
		require.ErrorIs(t, err, raft.ErrDataLoss)
		require.ErrorIs(t, err, raft.ErrTwoHistories)
		require.NotContains(t, err.Error(), "replace")
		c.requireRefused(3, "two histories exist")

		c.stop(1)
		c.stop(2)
		_, err = replica.Recover(c.Dir(3))
		require.NoError(t, err, "the manual advises this, to keep the member's history")
		c.Start(3)
		c.add(3, 4)
	})
}

func TestRestartWaitsForASilentMemberAtMostAnElectionTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		members     []uint64
		least, most time.Duration
	}{
		"all run":     {members: []uint64{1, 2, 3}, most: 4 * tick},
		"one is down": {members: []uint64{2, 1}, least: 9 * tick, most: 13 * tick},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(1, 1)
			time.Sleep(time.Second)
			for id := range uint64(3) {
				require.NoError(t, c.Member(id+1).Snapshot(t.Context())) // with that, the first voter campaigns at once
			}
			for id := range uint64(3) {
				c.Crash(id + 1)
				delete(c.running, id+1)
			}
			began := time.Now()
			for _, id := range test.members {
				c.Start(id)
				// The wait of member 2 must end first. Otherwise it drops the first pre-vote, and a random timeout follows.
				time.Sleep(tick / 4)
			}
			c.add(1, 2)
			assert.GreaterOrEqual(t, time.Since(began), test.least)
			assert.LessOrEqual(t, time.Since(began), test.most)
		})
	}
}

// Only the logs go back, so each member is the auditor of the other. The next test is the twin.
func TestTwoOlderLogsBothEnd(t *testing.T) {
	for _, gap := range []time.Duration{0, 3 * time.Second} {
		runInBubble(t, fmt.Sprint("started ", gap, " apart"), func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(3, 1)
			time.Sleep(time.Second)
			reverts := map[uint64]func(){1: imageOf(t, c.Network, 1), 2: imageOf(t, c.Network, 2)}
			c.add(1, 2)
			time.Sleep(2 * time.Second)
			c.stop(3)
			for id, revert := range reverts {
				path := filepath.Join(c.Dir(id), "replica.witness")
				heard, err := disk.ReadFile(c.Disk(id), path)
				require.NoError(t, err)
				revert()
				f, err := c.Disk(id).Open(path, true)
				require.NoError(t, err)
				_, err = f.WriteAt(heard, 0)
				require.NoError(t, errors.Join(err, f.Close()))
			}
			c.Start(1)
			time.Sleep(gap)
			c.Start(2)
			require.ErrorIs(t, c.ended(1), raft.ErrDataLoss)
			require.ErrorIs(t, c.ended(2), raft.ErrDataLoss)
		})
	}
}

func TestCopyOfAClusterEndsNoOriginal(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newPeers(t, 3)
		staging := lists(c.Address(4), c.Address(5), c.Address(6))
		for _, id := range servers(3) {
			require.NoError(t, c.Stop(id))
			imageFor(t, c.Network, id, id+3)()
		}
		for _, id := range servers(3) {
			c.Start(id+3, staging)
		}
		time.Sleep(10 * time.Second)
		for _, id := range servers(3) {
			c.Start(id)
		}
		for _, id := range servers(3) { // each replays its log, and dials the former addresses
			c.Kill(id + 3)
			time.Sleep(3 * time.Second)
			c.Start(id+3, staging)
			time.Sleep(3 * time.Second)
		}
		c.whole(1, 2, 3)
	})
}

// A cluster has moved to new servers. Its former servers then run a copy of it.
func TestCopyAtFormerAddressesEndsNoOriginal(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, busier := range map[string]uint64{"the original is ahead": 4, "the copy is ahead": 1} {
		runInBubble(t, name, func(t *testing.T) {
			c := newPeers(t, 3)
			moved := lists(c.Address(4), c.Address(5), c.Address(6))
			for _, id := range servers(3) {
				require.NoError(t, c.Stop(id))
				imageFor(t, c.Network, id, id+3)()
			}
			for _, id := range servers(3) {
				c.Start(id+3, moved)
			}
			c.whole(4, 5, 6)
			time.Sleep(5 * time.Second)
			c.CutOff(1, 2, 3)
			for _, id := range servers(3) {
				require.NoError(t, c.Stop(id+3))
				c.Wipe(id)
				imageFor(t, c.Network, id+3, id)()
			}
			for _, id := range servers(3) {
				c.Start(id+3, moved)
				c.Start(id)
			}
			time.Sleep(20 * time.Second)
			c.whole(4, 5, 6)
			for range 30 {
				_, err := c.Member(busier).Do(within(t, time.Minute), Add{"other", 1})
				require.NoError(t, err)
			}
			time.Sleep(2 * time.Second)
			c.Heal()
			time.Sleep(5 * time.Second)
			c.Kill(1)
			time.Sleep(3 * time.Second)
			_, _ = c.Open(1, newCounters) // the copy may end
			time.Sleep(5 * time.Second)
			for _, id := range servers(3) {
				c.Kill(id)
				require.NoError(t, c.Member(id+3).Err())
			}
		})
	}
}
