package replica_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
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
