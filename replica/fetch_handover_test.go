//go:build slow

package replica_test

import (
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

const hangingRead = "its disk hangs while reading old entries"

// reopenHooked restarts a host that has no groups yet, and returns its disk.
func (h *hosts) reopenHooked(id uint64) *hookedFS {
	files := &hookedFS{}
	h.close(id)
	require.NoError(h.t, h.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		files.FS = disk.Of(cfg.Dir)
		disk.Mount(cfg.Dir, files)
		h.hosts[id], err = replica.NewHost(cfg)
		return h.hosts[id], err
	}))
	return files
}

// holdReads lets all reads hang until release is called, or the test ends.
func (s *hookedFS) holdReads(t *testing.T) (release func()) {
	released := make(chan struct{})
	s.onRead(func([]byte) error {
		<-released
		return nil
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return release
}

// writeSteadily sends commands to a member until the test ends.
func writeSteadily(t *testing.T, m *counterMember) {
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(4 * tick) {
			_, _ = m.Do(t.Context(), Add{"steady", 1})
		}
	})
	t.Cleanup(writer.Wait)
}

func TestFetchThatHangsMovesTheLeader(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		groups         uint64
		idle, nonVoter bool
	}{
		"steady writes":            {groups: 1},
		"a group that may rest":    {groups: 1, idle: true},
		"a non-voter lags":         {groups: 1, nonVoter: true},
		"more groups than readers": {groups: 10},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := newColdLog(t, tt.groups, 1, func(cfg *replica.Config) {
				cfg.Quiesce = tt.idle
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
			preferred := c.members[1][1]
			if tt.nonVoter {
				require.NoError(t, preferred.Add(within(t, time.Minute), 3, c.Address(3), replica.NonVoter))
			}
			release := c.disk.holdReads(t)
			for group := uint64(1); group <= tt.groups; group++ {
				c.rejoin(group)
				if !tt.idle {
					writeSteadily(t, c.members[2][group])
				}
			}
			soon := within(t, 200*tick)
			for _, m := range c.members[3] {
				require.NoError(t, m.Read(soon, func(Counters) {}))
			}
			for range 300 {
				time.Sleep(tick)
				require.NotEqualValues(t, 1, statusOf(preferred).Leader)
			}
			for host := uint64(1); host <= 3; host++ {
				s := statusOf(c.members[host][1])
				require.Equal(t, hangingRead, s.Members[0].Trouble)
				require.Empty(t, s.Members[2].Trouble)
			}
			require.Contains(t, log.String(), hangingRead)
			require.NotContains(t, log.String(), "stores no entries")

			release()
			require.Eventually(t, func() bool { return statusOf(preferred).Leader == 1 }, 200*tick, tick)
			require.Empty(t, statusOf(preferred).Members[0].Trouble)
		})
	}
}

func TestFetchThatHangsWithoutASuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newColdLog(t, 1, 1)
		leader := c.members[1][1]
		for _, id := range []uint64{3, 2} {
			require.NoError(t, leader.Add(within(t, time.Minute), id, c.Address(id), replica.NonVoter))
		}
		release := c.disk.holdReads(t)
		c.rejoin(1)
		writeSteadily(t, leader)
		time.Sleep(300 * tick)
		s := statusOf(c.members[2][1])
		require.Equal(t, hangingRead, s.Members[0].Trouble)
		require.Equal(t, "it waits for the leader to read old entries", s.Members[2].Trouble)
		release()
		c.requireCaughtUp(1)
	})
}

func TestFetchThatHangsBesideWorkingReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 5
		c := newColdLog(t, groups, 1)
		held, _ := c.disk.holdNextRead(t)
		c.rejoin(1)
		require.Eventually(t, held.Load, time.Minute, tick)
		for group := uint64(2); group <= groups; group++ {
			time.Sleep(40 * tick)
			c.rejoin(group)
			c.requireCaughtUp(group)
			require.EqualValues(t, 1, statusOf(c.members[2][group]).Leader)
		}
		require.EqualValues(t, 2, statusOf(c.members[2][1]).Leader)
	})
}

func TestFetchInALongQueueMovesNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 32
		c := newColdLog(t, groups, 1)
		c.disk.limitRate(int(coldCommand * time.Second / (7 * tick)))
		terms := map[uint64]uint64{}
		for group := uint64(1); group <= groups; group++ {
			terms[group] = statusOf(c.members[1][group]).Term
			c.rejoin(group)
		}
		for group, term := range terms {
			c.requireCaughtUp(group)
			require.Equal(t, term, statusOf(c.members[1][group]).Term)
		}
	})
}

// Of five voters, one is down and two lag. Only hosts 1 and 2 have the whole log.
func TestFetchThatHoldsUpCommits(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, tt := range []struct {
		slowDisks         int
		perMiB, mostPause time.Duration
		mostHandovers     uint64
	}{
		{slowDisks: 1, perMiB: 40 * tick, mostPause: 150 * tick, mostHandovers: 1},
		{slowDisks: 2, perMiB: 40 * tick, mostPause: 900 * tick, mostHandovers: 1},
		{slowDisks: 2, perMiB: 200 * tick, mostPause: 7000 * tick, mostHandovers: 12}, // each read counts as hanging
	} {
		runInBubble(t, fmt.Sprintf("%d disks take %d ticks per MiB", tt.slowDisks, tt.perMiB/tick), func(t *testing.T) {
			c := coldLog{hosts: newHosts(t, 5, prefersHost1)}
			disks := []*hookedFS{c.reopenHooked(1), c.reopenHooked(2)}
			c.start(1, 1, 2, 3, 4, 5)
			c.add(1, 1, 1)
			require.NoError(t, c.members[1][1].Lead(within(t, time.Minute), 1))
			c.close(3)
			c.close(4)
			time.Sleep(200 * tick)
			c.writeLarge(1, 56)
			time.Sleep(20 * tick)
			for _, d := range disks[:tt.slowDisks] {
				d.limitRate(int(1 << 20 * time.Second / tt.perMiB))
			}
			for _, id := range []uint64{3, 4} {
				c.open(id)
				c.startOn(id, replica.Group{ID: 1})
			}
			c.Kill(5)
			m := c.members[2][1]
			term := statusOf(m).Term
			began := time.Now()
			_, err := m.Do(within(t, tt.mostPause), Add{"visits", 1})
			handovers := statusOf(m).Term - term
			t.Logf("%d ticks, %d handovers", time.Since(began)/tick, handovers)
			require.NoError(t, err)
			require.LessOrEqual(t, handovers, tt.mostHandovers)
		})
	}
}
