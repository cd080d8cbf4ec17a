//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// ward is a cluster of three at the default Tick, in which member 1 may half work.
type ward struct {
	*rafttest.Cluster[frail, Add, int]
	stalls, snapshotFails, snapshotHangs atomic.Bool
}

// frail is a machine that has the faults of its cluster, if that is not nil.
type frail struct {
	Counters
	of *ward
}

func waitWhile(on *atomic.Bool) {
	for on.Load() {
		time.Sleep(100 * time.Millisecond)
	}
}

func (f frail) Apply(a Add) int {
	if f.of != nil {
		waitWhile(&f.of.stalls)
	}
	return f.Counters.Apply(a)
}

func (f frail) Snapshot() (func(io.Writer) error, error) {
	write, err := f.Counters.Snapshot()
	if f.of == nil {
		return write, err
	}
	return func(w io.Writer) error {
		if waitWhile(&f.of.snapshotHangs); f.of.snapshotFails.Load() {
			return errors.New("out of ink")
		}
		return write(w)
	}, err
}

func newWard(t *testing.T, leader uint64, configure ...func(*replica.Config)) *ward {
	c := &ward{}
	c.Cluster = rafttest.NewCluster(t, 3, func(dir string) frail {
		if filepath.Base(dir) == "member-1" {
			return frail{Counters{}, c}
		}
		return frail{Counters: Counters{}}
	}, append(configure, func(cfg *replica.Config) { cfg.SnapshotBytes = 16 << 10 })...)
	t.Cleanup(c.cure)
	require.NoError(t, c.Member(leader).Lead(t.Context(), leader))
	c.serve(t, time.Second, time.Second)
	return c
}

func (c *ward) cure() {
	c.stalls.Store(false)
	c.snapshotFails.Store(false)
	c.snapshotHangs.Store(false)
	c.Heal()
	for id := range uint64(3) {
		c.SlowDisk(id+1, 0)
	}
}

// serve sends large commands to member 2 for a while. Each must be answered within the limit.
func (c *ward) serve(t *testing.T, d, limit time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		_, err := c.Member(2).Do(within(t, limit), Add{strings.Repeat("k", 4<<10), 1})
		require.NoError(t, err)
	}
}

func (c *ward) surveyed(t *testing.T, id uint64) replica.Status {
	for _, s := range c.Member(id).Survey(t.Context()) {
		if s.ID == id {
			return s
		}
	}
	panic("a survey lacks its own member")
}

func (c *ward) requireHealthy(t *testing.T) {
	t.Helper()
	for id := range uint64(3) {
		s := c.surveyed(t, id+1)
		require.Empty(t, s.Unready+s.MustStay+strings.Join(s.Warnings, ""), "member %d", s.ID)
		require.Equal(t, 1, s.Spare)
		for _, m := range s.Members {
			require.Empty(t, m.Trouble)
		}
	}
}

func TestHealthOfAMemberThatHalfWorks(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		strike func(*ward)
		shows  time.Duration
		cause  string
		unfit  bool
	}{
		"disk hangs":     {func(c *ward) { c.SlowDisk(1, time.Hour) }, 7 * time.Second, "disk hangs", true},
		"disk is slow":   {func(c *ward) { c.SlowDisk(1, 300*time.Millisecond) }, 10 * time.Second, "much slower", false},
		"large packets":  {func(c *ward) { c.DropLarge(1) }, 7 * time.Second, "entries", true},
		"machine stalls": {func(c *ward) { c.stalls.Store(true) }, 5 * time.Second, "has stalled", true},
		"snapshots fail": {func(c *ward) { c.snapshotFails.Store(true) }, 5 * time.Second, "snapshot", false},
		"snapshot hangs": {func(c *ward) { c.snapshotHangs.Store(true) }, 40 * time.Second, "snapshot", false},
	} {
		for i := range 6 {
			leader, rests := uint64(1+i%3), i >= 3
			runInBubble(t, fmt.Sprintf("%s, leader %d, Quiesce %t", name, leader, rests), func(t *testing.T) {
				c := newWard(t, leader, func(cfg *replica.Config) { cfg.Quiesce = rests })
				c.requireHealthy(t)
				tt.strike(c)
				c.serve(t, tt.shows, 5*time.Second)
				for _, id := range []uint64{2, 3} {
					s := c.surveyed(t, id)
					assert.Contains(t, s.Members[0].Trouble, tt.cause)
					assert.Equal(t, []bool{tt.unfit, tt.unfit, tt.unfit}, []bool{s.Members[0].Unfit, s.Spare == 0, s.MustStay != ""}, s.MustStay)
					assert.Empty(t, s.Unready)
					assert.Contains(t, []uint64{2, 3}, s.Leader)
				}
				own := c.surveyed(t, 1)
				assert.Equal(t, tt.unfit, own.Unready != "", own.Unready)
				assert.NotEmpty(t, own.Warnings)
				assert.Empty(t, own.MustStay)
				if tt.unfit {
					assert.ErrorContains(t, c.Member(2).Remove(within(t, time.Second), 3), "majority")
				}
				c.cure()
				c.serve(t, 15*time.Second, time.Second)
				c.requireHealthy(t)
			})
		}
	}
}

func TestSurveyOfAnIdleClusterFindsDroppedPackets(t *testing.T) {
	runInBubble(t, "follower", func(t *testing.T) {
		c := newWard(t, 2)
		time.Sleep(2 * time.Second)
		began := time.Now()
		c.requireHealthy(t)
		assert.Less(t, time.Since(began), 50*time.Millisecond, "a survey of healthy members waits for no tick")
		c.DropLarge(1)
		for _, id := range []uint64{2, 3} {
			assert.Contains(t, c.surveyed(t, id).MustStay, "its large packets do not arrive here")
		}
		c.Heal()
		time.Sleep(5 * time.Second)
		c.requireHealthy(t)
	})
}

// Small commands pass a link that drops large packets, unless they share a connection with the survey's large frame.
func TestSurveyHoldsUpNoSmallCommand(t *testing.T) {
	for _, asker := range []uint64{1, 2} {
		runInBubble(t, fmt.Sprint("member ", asker, " asks"), func(t *testing.T) {
			c := newWard(t, 2)
			time.Sleep(2 * time.Second)
			term := c.Member(2).Status().Term
			c.DropLarge(1)
			assert.Contains(t, c.surveyed(t, asker).MustStay, "its large packets do not arrive here")
			for range 40 {
				_, err := c.Member(1).Do(within(t, 50*time.Millisecond), Add{"k", 1})
				require.NoError(t, err)
				time.Sleep(200 * time.Millisecond)
			}
			assert.Equal(t, term, c.Member(2).Status().Term)
		})
	}
}

func TestLeaderStaysIfAllLinksAreSlow(t *testing.T) {
	t.Parallel()
	for _, caller := range []uint64{1, 2} {
		runInBubble(t, fmt.Sprint("called on ", caller), func(t *testing.T) {
			c := newWard(t, 1, wrapsDialed(func(conn net.Conn) net.Conn { return trickle{conn} }))
			term := statusOf(c.Member(1)).Term
			_, err := c.Member(caller).Do(within(t, time.Minute), Add{strings.Repeat("k", 1<<20), 1})
			require.NoError(t, err)
			assert.Equal(t, term, statusOf(c.Member(1)).Term)
			time.Sleep(time.Second)
			c.requireHealthy(t)
		})
	}
}

// trickle carries large writes at 150 kB/s, in packets of the usual size.
type trickle struct{ net.Conn }

func (c trickle) Write(b []byte) (written int, err error) {
	for ; len(b)-written > 1500; time.Sleep(10 * time.Millisecond) {
		n, err := c.Conn.Write(b[written:][:1500])
		if written += n; err != nil {
			return written, err
		}
	}
	n, err := c.Conn.Write(b[written:])
	return written + n, err
}

func TestLeadershipAvoidsAPreferredMemberThatFlaps(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, away := range []time.Duration{1100 * time.Millisecond, 3 * time.Second} {
		runInBubble(t, away.String(), func(t *testing.T) {
			c := newWard(t, 1, func(cfg *replica.Config) { cfg.Quiesce, cfg.Priority = true, int(1/cfg.ID) })
			term := statusOf(c.Member(2)).Term
			for range 20 {
				c.CutOff(1)
				c.serve(t, away, 5*time.Second)
				c.Heal()
				c.serve(t, 3*time.Second, 5*time.Second)
			}
			assert.LessOrEqual(t, statusOf(c.Member(2)).Term, term+12)
			time.Sleep(3 * time.Minute)
			assert.EqualValues(t, 1, c.Leader(), "its probation ends, also without commands")
		})
	}
}

func TestReadinessOutlastsTheDeathOfAnotherMember(t *testing.T) {
	t.Parallel()
	for i := range 4 {
		leader, rests := uint64(1+i%2), i >= 2
		runInBubble(t, fmt.Sprintf("leader %d, Quiesce %t", leader, rests), func(t *testing.T) {
			c := newWard(t, leader, func(cfg *replica.Config) { cfg.Quiesce = rests })
			time.Sleep(5 * time.Second)
			staysReady := func() {
				for range 200 {
					time.Sleep(50 * time.Millisecond)
					require.Empty(t, statusOf(c.Member(2)).Unready+statusOf(c.Member(3)).Unready)
				}
			}
			c.CutOff(1)
			assert.Contains(t, c.surveyed(t, 3).MustStay, "member-1: it does not answer")
			staysReady()
			assert.NotEmpty(t, statusOf(c.Member(1)).Unready)
			c.Heal()
			staysReady()
			c.requireHealthy(t)
		})
	}
}

func TestRestartedMemberIsUnreadyUntilAllVotersReachIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stale atomic.Bool
		c := newWard(t, 2, func(cfg *replica.Config) {
			dial, id := cfg.Dial, cfg.ID
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if stale.Load() && id == 3 && address == "member-1" {
					return nil, errors.New("no route to the former address")
				}
				return dial(ctx, address)
			}
		})
		stale.Store(true)
		require.NoError(t, c.Stop(1))
		c.Start(1)
		for range 20 {
			c.serve(t, 200*time.Millisecond, time.Second)
			require.NotEmpty(t, statusOf(c.Member(1)).Unready)
			require.NotEmpty(t, c.surveyed(t, 2).MustStay)
			require.Empty(t, statusOf(c.Member(3)).Unready)
		}
		assert.Zero(t, statusOf(c.Member(2)).Spare)
		stale.Store(false)
		time.Sleep(3 * time.Second)
		c.requireHealthy(t)
	})
}

func TestStatusNamesAForgottenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWard(t, 2)
		require.NoError(t, c.Stop(1))
		c.Start(1, at("elsewhere"))
		time.Sleep(time.Minute)
		assert.Contains(t, fmt.Sprint(statusOf(c.Member(2)).Warnings), "call Move")
		require.NoError(t, c.Member(2).Move(within(t, time.Second), 1, "elsewhere"))
		c.serve(t, time.Second, time.Second)
		c.requireHealthy(t)
	})
}

// Each write arrives as a whole, after almost three seconds.
func TestLargeCommandPassesLinksThatShowNoProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := (&links{rate: 3e3}).begin(t)
		_, err := c.Member(1).Do(within(t, 5*time.Minute), Add{strings.Repeat("k", 10<<10), 1})
		assert.NoError(t, err)
	})
}

func TestJobThatSlowsItsLeaderEnds(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, sync := range []time.Duration{120 * time.Millisecond, 700 * time.Millisecond} {
		runInBubble(t, sync.String(), func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, newCounters)
			for range 20 {
				id := c.Leader()
				leading, err := c.Member(id).Leading(within(t, 10*time.Second))
				require.NoError(t, err)
				for c.SlowDisk(id, sync); leading.Err() == nil; time.Sleep(tick) {
					_, _ = c.Member(id).Do(leading, Add{"job", 1}) // the context says how it has ended
				}
				if c.SlowDisk(id, 0); errors.Is(leading.Err(), context.DeadlineExceeded) {
					return
				}
			}
			t.Fatal("twenty leaders have begun the job")
		})
	}
}

func TestMembersTakeTheirSnapshotsAtDifferentMoments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, at := newWard(t, 1), map[uint64]bool{}
		c.serve(t, 2*time.Second, time.Second)
		for id := range uint64(3) {
			at[statusOf(c.Member(id+1)).Snapshot] = true
		}
		require.Len(t, at, 3)
	})
}

func TestLeaderThatCanReadNoSnapshotHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 16 << 10 })
		c.Disk(1).ReadFault = func(name string) error {
			if strings.Contains(name, "snapshots") {
				return syscall.EIO
			}
			return nil
		}
		for id := range uint64(3) {
			c.Start(id + 1)
		}
		require.NoError(t, c.Member(3).Lead(within(t, time.Minute), 1))
		c.stop(3)
		for i := range 15 {
			_, err := c.Member(1).Do(t.Context(), largeAdd(i%2))
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		before := c.Member(1).Metrics().SnapshotsSaved
		require.NoError(t, c.Start(3).Read(within(t, 30*time.Second), func(Counters) {}))
		require.Less(t, c.Member(1).Metrics().SnapshotsSaved, before+6)
		require.EqualValues(t, 2, c.Leader())
	})
}
