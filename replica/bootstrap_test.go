package replica_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// requireWaiting checks that members with empty directories still wait after a minute.
func requireWaiting(t *testing.T, members ...*counterMember) {
	t.Helper()
	time.Sleep(time.Minute)
	for _, m := range members {
		s := m.Status()
		require.True(t, s.NeedsBootstrap, s.Waiting)
		require.Regexp(t, "volumes are mounted.*other servers.*Bootstrap", s.Unready)
		require.Error(t, m.Read(within(t, time.Second), func(Counters) {}))
	}
}

// restartEmpty starts the servers 1 to n again, without their volumes.
func restartEmpty(c *rafttest.Cluster[Counters, Add, int], n uint64) (members []*counterMember) {
	for id := range n {
		c.Wipe(id + 1)
	}
	for id := range n {
		members = append(members, c.Start(id+1))
	}
	return members
}

func TestEmptyDirectoriesWaitForARequest(t *testing.T) {
	for name, tt := range map[string]struct {
		size      uint64
		configure []func(*replica.Config)
	}{
		"one member":    {size: 1},
		"three members": {size: 3},
		"one peer":      {1, []func(*replica.Config){rafttest.Peers(1)}},
		"three peers":   {3, []func(*replica.Config){rafttest.Peers(3)}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, int(tt.size), newCounters, tt.configure...)
			add(t, c.Member(1), 1)
			members := restartEmpty(c, tt.size)
			requireWaiting(t, members...)
			require.NoError(t, c.Member(tt.size).Bootstrap(t.Context()))
			for i, m := range members {
				add(t, m, i+1)
			}
			require.NoError(t, c.Member(1).Bootstrap(t.Context()), "it does no harm in a running cluster")
			add(t, c.Member(1), len(members)+1)
		})
	}
}

func TestBootstrapRequestLastsUntilTheMemberStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		restartEmpty(c, 3)
		c.Kill(3)
		time.Sleep(time.Minute)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, c.Member(1).Bootstrap(cancelled), context.Canceled)
		requireWaiting(t, c.Member(1), c.Member(2))

		require.NoError(t, c.Member(1).Bootstrap(t.Context()))
		time.Sleep(time.Minute)
		require.NoError(t, c.Stop(1))
		require.ErrorIs(t, c.Member(1).Bootstrap(t.Context()), replica.ErrClosed)
		requireWaiting(t, c.Start(1), c.Member(2), c.Start(3))

		c.Kill(3)
		require.NoError(t, c.Member(1).Bootstrap(t.Context()))
		time.Sleep(time.Hour)
		add(t, c.Start(3), 1)
	})
}

// The cluster has grown from one server, whose Config still lists only itself.
func TestFirstServerWaitsAfterItLosesItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 1, newCounters)
		for id := uint64(2); id <= 3; id++ {
			require.ErrorIs(t, c.Start(id).Bootstrap(t.Context()), replica.ErrConfig, "it has Join")
			require.NoError(t, c.Member(1).Add(t.Context(), id, c.Address(id)))
		}
		add(t, c.Member(1), 1)
		c.CutOff(1)
		requireWaiting(t, restartEmpty(c, 1)...)
		c.Heal()
		require.ErrorIs(t, ended(t, c.Member(1)), replica.ErrIdentity)
		add(t, c.Member(2), 2)
	})
}

func TestBootstrapRequestLiftsNoCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters, rafttest.Peers(3))
		add(t, c.Member(1), 1)
		c.Kill(2)
		c.Kill(3)
		m := restartEmpty(c, 1)[0]
		require.NoError(t, m.Bootstrap(t.Context()))
		require.Error(t, m.Read(within(t, time.Minute), func(Counters) {}))
		c.Start(2)
		c.Start(3)
		add(t, m, 2)
	})
}

// unaskedHosts runs hosts that need requests, as real ones do.
type unaskedHosts struct {
	*rafttest.Network
	t     *testing.T
	hosts map[uint64]*replica.Host
}

func newUnaskedHosts(t *testing.T, n uint64) unaskedHosts {
	c := rafttest.NewCluster(t, 0, newCounters, func(cfg *replica.Config) { cfg.Join = false })
	s := unaskedHosts{Network: c.Network, t: t, hosts: map[uint64]*replica.Host{}}
	for id := range n {
		s.hosts[id+1] = s.StartHost(id + 1)
	}
	return s
}

func (s unaskedHosts) start(group uint64, on ...uint64) (members []*counterMember) {
	addresses := map[uint64]string{}
	for _, id := range on {
		addresses[id] = s.Address(id)
	}
	for _, id := range on {
		m, err := replica.Start(s.t.Context(), s.hosts[id], replica.Group{ID: group, Members: addresses}, Counters{})
		require.NoError(s.t, err)
		members = append(members, m)
	}
	return members
}

func (s unaskedHosts) restart(id uint64) {
	require.NoError(s.t, s.Stop(id))
	s.hosts[id] = s.StartHost(id)
}

func TestHostNeedsARequestUntilItHasHeldAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newUnaskedHosts(t, 6)
		first, second, apart := s.start(1, 1, 2), s.start(2, 2, 3), s.start(3, 4, 5)
		requireWaiting(t, first[0], second[0], apart[0])
		require.NoError(t, s.hosts[1].Bootstrap(t.Context()))
		add(t, first[1], 1)
		add(t, second[1], 1) // host 2 holds a group now
		s.restart(3)
		add(t, s.start(4, 3, 6)[1], 1)
		requireWaiting(t, apart...)

		joining, err := replica.Start(t.Context(), s.hosts[1], replica.Group{ID: 5, Join: true}, Counters{})
		require.NoError(t, err)
		require.ErrorIs(t, joining.Bootstrap(t.Context()), replica.ErrConfig)
		require.Error(t, joining.Read(within(t, time.Minute), func(Counters) {}))
		require.NoError(t, s.Stop(1))
		require.ErrorIs(t, s.hosts[1].Bootstrap(t.Context()), replica.ErrClosed)
		withJoin := s.StartHost(1, func(cfg *replica.Config) { cfg.Join = true })
		require.ErrorIs(t, withJoin.Bootstrap(t.Context()), replica.ErrConfig)
	})
}

func TestHostRemembersOnlyGroupsThatItHasHeld(t *testing.T) {
	for name, held := range map[string]bool{"it has taken part": true, "it has only waited": false} {
		runInBubble(t, name, func(t *testing.T) {
			s := newUnaskedHosts(t, 1)
			if held {
				require.NoError(t, s.hosts[1].Bootstrap(t.Context()))
			}
			m := s.start(1, 1)[0]
			time.Sleep(time.Second)
			require.NoError(t, m.Close())
			require.NoError(t, s.hosts[1].Remove(1))
			s.restart(1)
			if m = s.start(2, 1)[0]; held {
				add(t, m, 1)
			} else {
				requireWaiting(t, m)
			}
		})
	}
}

func openAlone(t *testing.T, dir, address string) (*counterMember, error) {
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: address}, Listen: "127.0.0.1:0", Plaintext: true}
	cfg.Logger = slog.New(slog.DiscardHandler)
	m, err := replica.Open(t.Context(), cfg, Counters{})
	if err == nil {
		t.Cleanup(func() { _ = m.Close() })
	}
	return m, err
}

func TestOnlyLoopbackNeedsNoRequest(t *testing.T) {
	for address, needs := range map[string]bool{"127.0.0.1:0": false, "[::1]:0": false, "localhost:0": false, "server-1:7000": true, ":7000": true} {
		m, err := openAlone(t, t.TempDir(), address) // a member never dials itself
		require.NoError(t, err)
		require.Equal(t, needs, m.Status().NeedsBootstrap, address)
	}
}

func touchFile(t *testing.T, path string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, nil, 0o600))
}

func TestNoBootstrapBesideTheDataOfAnotherLibrary(t *testing.T) {
	const wal = "0000000000000000-0000000000000000.wal"
	for file, library := range map[string]string{
		"raft.db": "hashicorp/raft", "raft/raft.db": "hashicorp/raft", "snapshots/2-10-1700000000000/meta.json": "hashicorp/raft",
		"wal/wal-meta.db": "hashicorp/raft", "member/wal/" + wal: "etcd", wal: "etcd", "dragonboat.ds": "dragonboat",
		"state.db": "", "wal/1.wal": "", "member": "", "lost+found/raft.db": "", "old/raft.db": "",
	} {
		t.Run(file, func(t *testing.T) {
			dir := t.TempDir()
			touchFile(t, filepath.Join(dir, file))
			m, err := openAlone(t, dir, "127.0.0.1:0")
			if library == "" {
				require.NoError(t, err)
				add(t, m, 1)
				return
			}
			require.ErrorIs(t, err, replica.ErrConfig)
			require.ErrorContains(t, err, library)
			require.NoDirExists(t, filepath.Join(dir, "log"))
		})
	}
}

func TestNoBootstrapInADirectoryNamedTilde(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	for _, dir := range []string{"~", "~/data", "./~/data", filepath.Join(root, "~", "data")} {
		_, err := openAlone(t, dir, "127.0.0.1:0")
		require.ErrorIs(t, err, replica.ErrConfig, dir)
		require.NoDirExists(t, "~")
	}

	// A cluster that has begun goes on, wherever its files are.
	m, err := openAlone(t, "data~", "127.0.0.1:0")
	require.NoError(t, err)
	add(t, m, 1)
	require.NoError(t, m.Close())
	require.NoError(t, os.Rename("data~", "~"))
	touchFile(t, "~/raft.db")
	m, err = openAlone(t, "~", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, m.Bootstrap(t.Context()))
	add(t, m, 2)
}

func TestMembersWithForeignDataJoinButDoNotBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters, rafttest.Peers(3))
		foreignFile := func(id uint64) string { return filepath.Join(c.Dir(id), "raft.db") }
		startBesideIt := func(ids ...uint64) {
			for _, id := range ids {
				c.Wipe(id)
			}
			for _, id := range ids {
				f, err := c.Disk(id).Open(foreignFile(id), true)
				require.NoError(t, err)
				require.NoError(t, f.Close())
				require.ErrorIs(t, c.Start(id).Bootstrap(t.Context()), replica.ErrConfig)
			}
		}
		add(t, c.Member(1), 1)
		startBesideIt(3)
		add(t, c.Member(3), 2)

		startBesideIt(1, 2, 3)
		for id := uint64(1); id <= 3; id++ {
			require.ErrorContains(t, c.Member(1).Read(within(t, time.Minute), func(Counters) {}), "hashicorp/raft")
			require.NoError(t, c.Disk(id).Remove(foreignFile(id)))
			require.ErrorContains(t, c.Member(id).Bootstrap(t.Context()), "restart", "only a start lists the directory")
			require.NoError(t, c.Stop(id))
			require.NoError(t, c.Start(id).Bootstrap(t.Context()))
		}
		add(t, c.Member(1), 1)
	})
}
