package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

// The ids of the new cluster, and of its first member.
const forcedCluster, forcedID = 2, 11

// copyForForce returns the config of the new member, on a copy of an old member's disk.
func (c *cluster) copyForForce(disk *memfs.FS) config {
	c.clusterID = forcedCluster
	c.disks[forcedID] = c.copyOf(disk)
	return c.config(forcedID, hostOf(forcedID))
}

func (c *cluster) forceFrom(disk *memfs.FS) {
	_, err := force(c.copyForForce(disk))
	require.NoError(c, err)
	require.NoError(c, c.restart(forcedID))
}

// growAndRequire adds two members to the forced one. They must have the value without it.
func (c *cluster) growAndRequire(value string) {
	c.Helper()
	c.requireState(forcedID, value, forcedID)
	for _, id := range []uint64{12, 13} {
		c.create(id, nil)
		require.NoError(c, c.change(forcedID, change{add: id, address: hostOf(id)}))
	}
	time.Sleep(30 * electionTimeout) // a member that was refused as removed would stop
	c.stop(forcedID)
	c.requireState(12, value, forcedID, 12, 13)
	c.requireState(13, value, forcedID, 12, 13)
	require.Equal(c, hostOf(forcedID), c.members[13].addressOf(forcedID))
}

// The old cluster keeps running, and even has a member with the id and the address of a new one.
func TestBackupBecomesNewCluster(t *testing.T) {
	for _, v := range []variant{{}, {onDisk: true}} {
		withCluster(t, v, func(c *cluster) {
			c.mustWrite(3, "key", "saved")
			backup := c.backUp(3)
			c.create(12, nil)
			require.NoError(c, c.change(1, change{add: 12, address: hostOf(12)}))
			c.stop(12)
			c.fill(1, "later")

			c.forceFrom(backup)
			c.growAndRequire("saved")
			c.requireState(1, "later", 1, 2, 3, 12)

			_, err := force(c.config(forcedID, hostOf(forcedID)))
			require.ErrorContains(c, err, "already belongs to member 11 of cluster 2")
			require.NoError(c, c.restart(forcedID))
			c.mustWrite(12, "key", "new")
			c.requireState(forcedID, "new", forcedID, 12, 13)
		})
	}
}

func TestForceRefusesOldIDs(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(2)
		require.NoError(c, c.change(1, change{remove: 2}))
		c.fill(1, "second")
		c.create(4, nil)
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4)}))
		_, err := force(c.config(3, hostOf(3)))
		require.ErrorContains(c, err, "in use")
		c.stop(3)
		for _, tt := range []struct {
			cluster, id uint64
			want        string
		}{
			{1, forcedID, "already belongs to member 3 of cluster 1"},
			{forcedCluster, 3, "id 3 was used"},
			{forcedCluster, 2, "id 2 was used"}, // removed before the snapshot
			{forcedCluster, 4, "id 4 was used"}, // added after it
		} {
			cfg := c.config(3, hostOf(3))
			cfg.cluster, cfg.id = tt.cluster, tt.id
			_, err := force(cfg)
			require.ErrorContains(c, err, tt.want)
		}
		require.NoError(c, c.restart(3))
		c.requireState(3, "second", 1, 3, 4)
	})
}

// The power fails at each operation of force. The operator then runs it again.
func TestForceSurvivesPowerFailure(t *testing.T) {
	withCluster(t, variant{onDisk: true}, func(c *cluster) {
		c.mustWrite(3, "key", "saved")
		backup := c.backUp(3)
		for step, completed := 1, false; !completed; step++ {
			cfg := c.copyForForce(backup)
			disk := c.disks[forcedID]
			failAt := disk.Ops() + step
			disk.Fault = func(op memfs.Op) error {
				if op.Number == failAt {
					return memfs.ErrPower
				}
				return nil
			}
			_, err := force(cfg)
			completed = disk.Ops() < failAt
			require.True(c, step > 1 || err != nil, "the first attempt must fail")
			disk.Fault = nil
			disk.PowerFailure(rand.New(rand.NewPCG(uint64(step), 0)), float64(step%3)/2)

			_, again := force(c.config(forcedID, hostOf(forcedID)))
			if err == nil || again != nil {
				require.ErrorContains(c, again, "already belongs to member 11")
			}
			require.NoError(c, c.restart(forcedID))
			c.requireState(forcedID, "saved", forcedID)
			c.stop(forcedID)
		}
	})
}

// Some of the copies are in a joint configuration, and some have a log that removes their own member.
func TestForceFromEachStageOfReplacement(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.create(4, nil)
		var mu sync.Mutex
		var copies []*memfs.FS
		c.stop(3)
		cfg := c.config(3, hostOf(3))
		cfg.state = hookedState{cfg.state, func(position) error {
			mu.Lock()
			defer mu.Unlock()
			copies = append(copies, c.disks[3].Clone())
			return nil
		}}
		require.NoError(c, c.start(cfg))
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4), remove: 3}))
		require.ErrorIs(c, c.failure(3), errRemoved)
		require.Greater(c, len(copies), 2)
		for _, disk := range copies {
			c.forceFrom(disk)
			c.growAndRequire("first")
			require.NoError(c, errors.Join(c.members[12].Close(), c.members[13].Close()))
		}
	})
}

// The majority has a wrong state, also in its snapshots.
func TestForceKeepsOnlyTheRightState(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		for _, m := range []*member{c.members[1], c.members[2]} {
			require.NoError(c, m.changeState(func() error {
				_, err := m.state.Apply(commandToSet("key", "wrong"))
				return err
			}))
		}
		for i := range 45 {
			c.mustWrite(3, "other", fmt.Sprint(i))
		}
		require.Equal(c, "wrong", c.valueOf(1, "key"))
		c.stop(3)
		c.forceFrom(c.disks[3])
		c.growAndRequire("first")
	})
}
