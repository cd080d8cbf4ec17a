//go:build slow

package replica_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// overLimit is more than the 16 MiB by which the log of a damaged member usually grows.
const overLimit = 18 << 20

func noSnapshots(cfg *replica.Config) { cfg.SnapshotBytes = 1 << 30 }

// flaw keeps members from giving their state to others. They still serve.
func (c *rotCluster) flaw(ids ...uint64) {
	for _, id := range ids {
		c.Member(id).ReportFlaw(errors.New("a block cannot be read"))
	}
	synctest.Wait()
}

func (c *rotCluster) failRepairs(ids ...uint64) { c.failRestores(errRot, ids...) }

// cure ends the flaws, and lets repairs succeed.
func (c *rotCluster) cure() {
	for id, m := range c.machines {
		c.Member(id).ReportFlaw(nil)
		m.with(func() { m.restoreErr = nil })
	}
	time.Sleep(time.Second)
}

func (c *rotCluster) writeOverLimit() {
	c.t.Helper()
	for range overLimit >> 20 {
		c.write(1, 1<<20)
	}
	time.Sleep(time.Second)
}

func (c *rotCluster) hasWholeLog(id uint64) bool {
	return statusOf(c.Member(id)).LastIndex == statusOf(c.Member(1)).LastIndex
}

// In each case, all writes succeed. The last member is damaged.
// TestMendThatFailsPausesAndLimitsTheLog has a minority whose repairs fail.
func TestMendLimitsTheLogUnlessThatStopsTheCluster(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, tt := range []struct {
		name    string
		members int
		fault   func(*rotCluster)
		limited bool
	}{
		{"a majority without a donor", 3, func(c *rotCluster) { c.flaw(1); c.report(2, 3) }, false},
		{"a minority without a donor", 3, func(c *rotCluster) { c.flaw(1, 2); c.report(3) }, true},
		{"three of five", 5, func(c *rotCluster) { c.flaw(1, 2); c.report(3, 4, 5) }, false},
		{"two of five", 5, func(c *rotCluster) { c.flaw(1, 2, 3); c.report(4, 5) }, true},
		{"the other follower is cut off", 3, func(c *rotCluster) { c.flaw(1, 2); c.report(3); c.CutOff(2) }, false},
		{"a majority whose repairs fail", 3, func(c *rotCluster) { c.failRepairs(2, 3); c.report(2, 3) }, false},
		{"a non-voter", 3, func(c *rotCluster) {
			require.NoError(c.t, c.Member(1).Add(c.t.Context(), c.Member(3).Status().ID, c.Address(3), replica.NonVoter))
			c.flaw(1)
			c.report(2, 3)
		}, true},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := newRotCluster(t, tt.members, noSnapshots)
			tt.fault(c)
			c.writeOverLimit()
			require.Equal(t, tt.limited, !c.hasWholeLog(uint64(tt.members)))
			c.Heal()
			c.cure()
			c.requireRepaired()
		})
	}
}

func TestMendLiftsTheLimitOnceTheMemberIsNeeded(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		c.flaw(1, 2)
		c.report(3)
		c.writeOverLimit()
		c.restart(2, func() { c.write(1, 1) })
		c.cure()
		c.requireRepaired()
	})
}

func TestMendLimitsTheLogOfAMajorityDuringItsRepair(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		const repair = 10 * time.Second
		c.machines[2].restoreTime.Store(int64(repair))
		c.machines[3].restoreTime.Store(int64(repair))
		began := time.Now()
		c.report(2, 3)
		c.writeOverLimit()
		require.Greater(t, time.Since(began), repair)
		c.requireRepaired()
	})
}

func TestRestoreRepairsADamagedMajority(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, size := range map[string]int{"small": 1, "over the limit": overLimit} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3, noSnapshots)
			c.flaw(1)
			c.report(2, 3)
			c.count = 77
			state := strings.NewReader("77" + strings.Repeat(" ", size))
			require.NoError(t, c.Member(1).RestoreRaw(within(t, time.Minute), state, &rotting{}))
			c.cure()
			c.requireRepaired()
		})
	}
}

func TestDamagedMajorityWithFullDisksRefusesWrites(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		c.flaw(1)
		c.report(2, 3)
		c.writeOverLimit()
		setCapacity(c.Disk(2), 1)
		setCapacity(c.Disk(3), 1)
		var err error
		for range 100 {
			if _, err = c.Member(1).Do(within(t, 5*time.Second), make([]byte, 1<<20)); errors.Is(err, replica.ErrNoEffect) {
				break
			}
			c.count++ // if not now, then once there is disk space
		}
		require.ErrorIs(t, err, replica.ErrFull)
		require.ErrorIs(t, c.Member(1).RestoreRaw(t.Context(), strings.NewReader("77"), &rotting{}), replica.ErrFull)

		setCapacity(c.Disk(2), 0)
		setCapacity(c.Disk(3), 0)
		time.Sleep(10 * time.Second)
		c.write(1, 1)
		c.cure()
		c.requireRepaired()
	})
}
