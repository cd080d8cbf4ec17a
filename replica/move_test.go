//go:build slow

package replica_test

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// silence makes attempts to connect to one address hang, as if a firewall dropped them.
type silence struct{ address atomic.Value }

func (s *silence) at(address string) { s.address.Store(address) }

func (s *silence) dials(cfg *replica.Config) {
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if s.address.Load() == address {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return dial(ctx, address)
	}
}

// mute runs a program at an address that accepts connections, and never answers.
func (c *cluster) mute(id uint64, address string) {
	require.NoError(c.t, c.Run(id, func(cfg replica.Config) (io.Closer, error) { return cfg.Listener, nil }, at(address)))
	delete(c.running, id)
}

// Member 1 moves and leads while member 3 is down. Only member 1 can then tell member 3 of the Move.
func TestMoveIsFollowedByAMemberThatWasDown(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		leave  func(c *cluster, s *silence, old string)
		within time.Duration
	}{
		"the old address refuses":  {func(*cluster, *silence, string) {}, time.Second},
		"it is silent":             {func(_ *cluster, s *silence, old string) { s.at(old) }, 3 * time.Second},
		"another host has it":      {func(c *cluster, _ *silence, old string) { c.Start(9, joins, at(old)) }, time.Second},
		"a mute program is behind": {func(c *cluster, _ *silence, old string) { c.mute(9, old) }, 7 * time.Second},
	} {
		for way, missed := range map[string]int{"entries": 1, "snapshot": 60} {
			runInBubble(t, name+"/"+way, func(t *testing.T) {
				var s silence
				var log logText
				c := newCluster(t, 3, s.dials, log.collects, func(cfg *replica.Config) { cfg.SnapshotBytes = 400 })
				c.add(3, 1)
				c.stop(3)
				time.Sleep(20 * tick) // until the leader keeps no log for it
				require.NoError(t, c.Member(2).Move(within(t, time.Minute), 1, "moved"))
				c.stop(1)
				tt.leave(c, &s, c.Address(1))
				c.Start(1, at("moved"))
				for i := range missed {
					c.addAndSettle(1, 2+i)
				}
				require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
				time.Sleep(5 * tick)

				c.Start(3)
				require.NoError(t, c.Member(3).Read(within(t, tt.within), func(Counters) {}))
				assert.Equal(t, way == "snapshot", c.Member(3).Metrics().SnapshotsReceived > 0)
				c.stop(2)
				c.add(1, 2+missed)
				time.Sleep(time.Minute)
				assert.NotContains(t, log.String(), "call Move")
			})
		}
	}
}

func TestMoveThatWasForgottenIsNamedOnce(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := newCluster(t, 3, log.collects)
		c.add(2, 1)
		c.stop(2)
		c.Start(2, at("moved"))
		c.add(2, 2)
		time.Sleep(5 * time.Minute)
		assert.Equal(t, 1, log.count(`call Move to update its address" member=1 peer=2 address=moved known=member-2`), log.String())
	})
}

// The address in the Config of member 2 leads nowhere, but the one in the log works.
func TestMoveInAGreetingDisturbsNoConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s silence
		s.at("private")
		var dials atomic.Int64
		c := newCluster(t, 2, s.dials, func(cfg *replica.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { dials.Add(1); return dial(ctx, address) }
		})
		c.add(2, 1)
		c.stop(2)
		require.NoError(t, c.Run(2, func(cfg replica.Config) (io.Closer, error) {
			cfg.Members[2] = "private" // it listens at its old address all the same
			return replica.Open(t.Context(), cfg, Counters{})
		}))
		_, err := c.Member(1).Do(within(t, 3*time.Second), Add{"visits", 1})
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		before := dials.Load()
		time.Sleep(time.Minute)
		c.add(1, 3)
		assert.Equal(t, before, dials.Load())
	})
}

// copyFiles copies the files of a directory between two disks.
func copyFiles(t *testing.T, from, to raftlog.FS, source, target string, names ...string) {
	require.NoError(t, to.MkdirAll(target))
	for _, name := range names {
		data, err := disk.ReadFile(from, filepath.Join(source, name))
		require.NoError(t, err)
		f, err := to.Open(filepath.Join(target, name), true)
		require.NoError(t, err)
		_, err = f.WriteAt(data, 0)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
}

func TestMoveIsNotAdvisedToARunningCopy(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, address := range map[string]string{"with another address": "member-9", "with the same Config": "member-3"} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := newCluster(t, 3, log.collects)
			c.add(3, 1)
			time.Sleep(time.Second) // the copy lacks no write, so it does not end by itself
			files, err := c.Disk(3).List(filepath.Join(c.Dir(3), "log"))
			require.NoError(t, err)
			copyFiles(t, c.Disk(3), c.Disk(9), c.Dir(3), c.Dir(9), "identity.json")
			copyFiles(t, c.Disk(3), c.Disk(9), filepath.Join(c.Dir(3), "log"), filepath.Join(c.Dir(9), "log"), files...)
			var twin *counterMember
			require.NoError(t, c.Run(9, func(cfg replica.Config) (_ io.Closer, err error) {
				cfg.ID, cfg.Members = 3, map[uint64]string{1: c.Address(1), 2: c.Address(2), 3: address}
				twin, err = replica.Open(t.Context(), cfg, Counters{})
				return twin, err
			}, at(c.Address(9))))

			err = twin.Read(within(t, 3*time.Second), func(Counters) {})
			require.ErrorContains(t, err, "two processes run as member 3, with copies of the same data directory: keep the one at member-3")
			assert.NotContains(t, err.Error(), "Move")
			c.add(3, 2)
			c.stop(3)
			require.Error(t, twin.Read(within(t, time.Minute), func(Counters) {}), "the copy has taken over")
			c.Kill(9)
			delete(c.running, 9)
			assert.NotContains(t, log.String(), "Move")
		})
	}
}

// Two clusters were bootstrapped by a member 1 at the same address. The first of these members has moved, and its new
// name leads to the second by mistake.
func TestMoveToAWrongNameStopsAnUnrelatedClusterUntilRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dialUnrelated func(context.Context, string) (net.Conn, error)
		unrelated := newCluster(t, 1, func(cfg *replica.Config) { dialUnrelated = cfg.Dial })
		unrelated.add(1, 1)
		unrelated.add(1, 2)
		wrongName := func(cfg *replica.Config) {
			dial := dialUnrelated
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if address != "moved" {
					return nil, &net.DNSError{Name: address, Err: "no such host"}
				}
				return dial(ctx, unrelated.Address(1))
			}
		}

		c := newCluster(t, 1)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 2, c.join(2)))
		require.NoError(t, c.Member(1).Move(within(t, time.Minute), 1, "moved"))
		c.stop(1)
		c.Start(1, at("moved"))
		c.add(2, 1)
		c.stop(2)
		c.Start(2, wrongName)
		require.ErrorIs(t, unrelated.ended(1), replica.ErrIdentity)

		c.stop(2)
		c.Start(2)
		unrelated.Start(1)
		require.ErrorIs(t, unrelated.ended(1), replica.ErrIdentity, "the correct name alone is not enough")
		_, err := replica.Recover(unrelated.Dir(1))
		require.NoError(t, err)
		unrelated.Start(1)
		unrelated.add(1, 3)
		c.add(2, 2)
	})
}
