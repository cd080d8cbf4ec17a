package replica_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

func TestLeaderTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, 10*time.Second)
		for i := range 6 {
			c.add(1, i+1)
			id := uint64(i%3) + 1
			require.NoError(t, c.Member(uint64(i/3)+1).Lead(ctx, id))
			require.Equal(t, id, c.Member(uint64(i/3)+1).Status().Leader)
		}
	})
}

// A leader that is closed hands over, so that no member must wait for an election timeout.
func TestLeaderHandsOverWhenClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Lead(within(t, 30*time.Second), 1))
		start := time.Now()
		c.stop(1)
		c.add(2, 2)
		assert.Less(t, time.Since(start), tick, "an election timeout takes at least 10 ticks")
	})
}

func TestLeaderHandsOverBeforeItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, 30*time.Second)
		require.NoError(t, c.Member(2).Lead(ctx, 1))
		require.NoError(t, c.Member(2).Remove(ctx, 1))
		assert.Contains(t, []uint64{2, 3}, c.Member(2).Status().Leader, "not the removed one, and without an election")
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
	})
}

func TestLeaderHasHighestPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Priority = int(cfg.ID) })
		c.add(1, 1)
		leads := func(id uint64) {
			require.Eventually(t, func() bool { return c.Member(1).Status().Leader == id }, 10*time.Second, time.Millisecond)
		}
		leads(3)
		c.stop(3)
		leads(2)
		c.Start(3)
		leads(3)
	})
}

// sleeper is a state machine whose commands take long on some members.
type sleeper struct {
	last
	pause atomic.Int64
}

func (s *sleeper) Apply(command []byte) int {
	time.Sleep(time.Duration(s.pause.Load()))
	return s.last.Apply(command)
}

// A slow command delays later commands, but not heartbeats. These outlast every election timeout, but stay clear of the
// 3 s after which a leader hands over.
func TestSlowCommandsCauseNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *sleeper { return &sleeper{} })
		ctx := within(t, 30*time.Second)
		_, err := c.Member(1).Do(ctx, nil)
		require.NoError(t, err)
		before := statusOf(c.Member(1))
		leader := c.Member(before.Leader)
		require.NoError(t, leader.Read(ctx, func(m *sleeper) { m.pause.Store(int64(2 * time.Second)) }))
		for range 2 {
			_, err = leader.Do(ctx, nil)
			require.NoError(t, err)
		}
		assert.Equal(t, before.Term, statusOf(c.Member(1)).Term)
	})
}

// Lead must work even if a new leader has not heard from the target yet.
func TestLeadSoonAfterAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		_, err := c.Member(1).Do(t.Context(), Add{"leaders", 1})
		require.NoError(t, err)
		for range 2 {
			time.Sleep(11 * tick)
			leader := statusOf(c.Member(1)).Leader
			require.NoError(t, c.Member(leader).Lead(t.Context(), leader%3+1))
			start := time.Now()
			require.NoError(t, c.Member(leader).Lead(t.Context(), (leader+1)%3+1))
			require.LessOrEqual(t, time.Since(start), tick, "Lead may have to ask a second time")
		}
	})
}

// The follower takes long to store the term, and then the first entry. That is no fault of the new leader.
func TestLeadLastsBesideASlowFollower(t *testing.T) {
	for phase := range time.Duration(4) {
		runInBubble(t, fmt.Sprint(int(phase)), func(t *testing.T) {
			c := newCluster(t, 3)
			require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
			time.Sleep(30 * tick)
			c.SlowDisk(3, 40*tick)
			defer c.SlowDisk(3, 0)
			time.Sleep(phase * 26 * tick / 10)
			require.NoError(t, c.Member(2).Lead(within(t, time.Minute), 2))
			term := statusOf(c.Member(2)).Term
			time.Sleep(200 * tick)
			require.Equal(t, term, statusOf(c.Member(2)).Term)
		})
	}
}

func TestLeadOnMemberThatHasMissedTheAddition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, time.Minute)
		require.NoError(t, c.Member(1).Lead(ctx, 1))
		c.add(3, 1)
		address := c.join(4)
		c.CutOff(3)
		require.NoError(t, c.Member(1).Add(ctx, 4, address))
		c.Heal()
		require.NoError(t, c.Member(3).Lead(ctx, 4))
	})
}

// In each case, member 1 is about to lose its leadership or has lost it, but the caller still knows it as the leader.
func TestLeadDoesNotTrustAnOldView(t *testing.T) {
	// beginHandover leaves member 2 in its campaign, which waits for its disk.
	beginHandover := func(t *testing.T, c *cluster) {
		c.SlowDisk(2, 2*tick)
		require.ErrorIs(t, c.Member(1).Lead(within(t, tick/2), 2), context.DeadlineExceeded)
	}
	for name, tt := range map[string]struct {
		caller  uint64
		prepare func(*testing.T, *cluster)
	}{
		"the leader is handing over": {1, beginHandover},
		"the leader has missed an election": {1, func(t *testing.T, c *cluster) {
			beginHandover(t, c)
			c.CutOff(1)
			_, err := c.Member(2).Leading(within(t, time.Minute))
			require.NoError(t, err)
		}},
		"a follower has missed an election": {3, func(t *testing.T, c *cluster) {
			c.CutOff(3)
			require.NoError(t, c.Member(2).Lead(within(t, time.Minute), 2))
		}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.addAndSettle(1, 1)
			tt.prepare(t, c)
			require.EqualValues(t, 1, statusOf(c.Member(tt.caller)).Leader)
			time.AfterFunc(tick, c.Heal)

			require.NoError(t, c.Member(tt.caller).Lead(within(t, time.Minute), 1))
			time.Sleep(30 * tick)
			assert.EqualValues(t, 1, c.Leader())
		})
	}
}

func TestLeadFailsForALeaderWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.CutOff(1)
		err := c.Member(1).Lead(t.Context(), 1)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "member 1 has not become the leader")
	})
}

// If the view is right, Lead needs no election, no entry, no tick, and no state machine.
func TestLeadConfirmsThePresentLeaderAtOnce(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *cluster){
		"all is well":      func(*testing.T, *cluster) {},
		"a member is down": func(_ *testing.T, c *cluster) { c.stop(3) },
		"the group rests":  func(*testing.T, *cluster) { time.Sleep(time.Minute) },
		"the state machines are busy": func(t *testing.T, c *cluster) {
			for id := uint64(1); id <= 3; id++ {
				go c.Member(id).Read(t.Context(), func(Counters) { <-t.Context().Done() })
			}
			synctest.Wait()
			_, err := c.Member(1).Do(within(t, tick), Add{"n", 1})
			require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		},
	} {
		for _, caller := range []uint64{1, 2} {
			runInBubble(t, fmt.Sprintf("%s, on member %d", name, caller), func(t *testing.T) {
				c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Quiesce = true })
				require.NoError(t, c.Member(1).Lead(t.Context(), 1))
				prepare(t, c)
				before, logged, start := statusOf(c.Member(1)), layer.Of(c.Member(1)).Logged(), time.Now()

				require.NoError(t, c.Member(caller).Lead(t.Context(), 1))
				assert.Zero(t, time.Since(start))
				assert.Equal(t, before.Term, statusOf(c.Member(1)).Term)
				assert.Equal(t, logged, layer.Of(c.Member(1)).Logged())
			})
		}
	}
}

// Member 3 asks for a transfer to member 2, and the network delays its request.
func TestLateTransferRequestCountsOnlyInItsTerm(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile []uint64 // the targets of other calls of Lead
		want      uint64
	}{
		"the same term": {want: 2},
		"a later term":  {meanwhile: []uint64{2, 1}, want: 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.addAndSettle(1, 1)
			c.CutOff(3)
			require.ErrorIs(t, c.Member(3).Lead(within(t, tick/2), 2), context.DeadlineExceeded)
			for _, id := range tt.meanwhile {
				require.NoError(t, c.Member(id).Lead(t.Context(), id))
			}
			c.Heal()
			time.Sleep(30 * tick)
			assert.Equal(t, tt.want, c.Leader())
		})
	}
}

// slowlyClosed delays the end of a host.
type slowlyClosed struct{ net.Listener }

func (l slowlyClosed) Close() error {
	time.Sleep(time.Second)
	return l.Listener.Close()
}

func TestLeadFailsOnAMemberThatHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 1, func(string) Counters { return Counters{} }, func(cfg *replica.Config) { cfg.Listener = slowlyClosed{cfg.Listener} })
		m := c.Member(c.Leader())
		go m.Close()
		synctest.Wait()
		require.ErrorIs(t, m.Lead(t.Context(), 1), replica.ErrClosed)
		assert.False(t, c.Running(1), "Done is closed by then")
	})
}
