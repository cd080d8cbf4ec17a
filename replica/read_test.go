//go:build slow

package replica_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func TestReadStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		read := func(maxAge time.Duration) (n int, err error) {
			err = c.Member(3).ReadStale(within(t, 200*time.Millisecond), maxAge, func(c Counters) { n = c["visits"] })
			return n, err
		}
		c.add(1, 1)
		require.NoError(t, c.Member(3).Read(within(t, 10*time.Second), func(Counters) {}))
		c.stop(1)
		c.stop(2)
		n, err := read(time.Hour)
		require.NoError(t, err, "a stale read needs no majority")
		assert.Equal(t, 1, n)
		time.Sleep(time.Millisecond)
		_, err = read(time.Nanosecond)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// halved is a state machine that panics in the middle of a command.
type halved struct {
	last
	begun            bool
	halfway, proceed chan struct{}
}

func (h *halved) Apply([]byte) int {
	h.begun = true
	close(h.halfway)
	<-h.proceed
	panic("as asked")
}

// If a command panics halfway, a read that has waited for it must not see the half-changed state.
// The read waits on a mutex, so the test cannot use the clock of synctest.
func TestReadAfterPanic(t *testing.T) {
	h := &halved{halfway: make(chan struct{}), proceed: make(chan struct{})}
	m := rafttest.NewCluster(t, 1, func(string) *halved { return h }).Member(1)
	ctx := within(t, 10*time.Second)
	require.NoError(t, m.Read(ctx, func(*halved) {}))
	go m.Do(ctx, nil)
	<-h.halfway
	read := make(chan error, 1)
	begun := false
	go func() { read <- m.ReadStale(ctx, time.Hour, func(h *halved) { begun = h.begun }) }()
	time.Sleep(50 * time.Millisecond)
	close(h.proceed)
	if err := <-read; err == nil {
		assert.False(t, begun, "the read sees half of a command")
	}
}

// The user may close the state machine as soon as the member has ended. So a member must not end
// while a read uses the machine, and must allow no read after it has ended. The member
// waits on a mutex, so the test cannot use the clock of synctest.
func TestReadEndsBeforeMember(t *testing.T) {
	c := newCluster(t, 1)
	m := c.Member(1)
	reading, proceed, read := make(chan struct{}), make(chan struct{}), false
	go func() {
		_ = m.Read(t.Context(), func(Counters) { close(reading); <-proceed; read = true })
	}()
	<-reading
	go func() { _ = m.Close() }()
	select {
	case <-m.Done():
		t.Error("the member has ended, and a read still uses its machine")
	case <-time.After(100 * time.Millisecond):
	}
	close(proceed)
	<-m.Done()
	require.True(t, read)
	require.Error(t, m.ReadStale(t.Context(), time.Hour, func(Counters) {}))
}

// A read on a follower must not wait for the next heartbeat. The risk is that the read needs the
// latest commit index, and the leader may skip messages that only announce that index.
func TestReadOnFollowerNeedsNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		_, err := c.Member(1).Do(t.Context(), Add{"reads", 1})
		require.NoError(t, err)
		leader := statusOf(c.Member(1)).Leader
		for range 10 {
			for id := range c.running {
				want, err := c.Member(leader).Do(t.Context(), Add{"reads", 1})
				require.NoError(t, err)
				start := time.Now()
				require.NoError(t, c.Member(id).Read(t.Context(), func(c Counters) { assert.Equal(t, want, c["reads"]) }))
				require.Zero(t, time.Since(start), "member %d", id)
			}
		}
	})
}

func TestReadLocalNeedsNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Snapshot(t.Context()))
		for id := range uint64(3) {
			c.stop(id + 1)
		}
		require.ErrorIs(t, c.Member(1).ReadLocal(t.Context(), func(Counters) {}), replica.ErrClosed)
		visits := 0
		require.NoError(t, c.Start(1).ReadLocal(t.Context(), func(c Counters) { visits = c["visits"] }))
		assert.Equal(t, 1, visits)
	})
}

// On one processor, the runner goes on with the next batch before the caller of a finished read runs.
func TestFinishedReadGoesBeforeTheNextBatch(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		m := rafttest.NewCluster(t, 1, func(string) slowCounters { return slowCounters{Counters{}} }).Member(1)
		for round := range 20 {
			m.Submit(t.Context(), Add{"visits", 1})
			synctest.Wait()
			seen := make(chan int)
			go func() {
				var visits int
				assert.NoError(t, m.Read(t.Context(), func(s slowCounters) { visits = s.Counters["visits"] }))
				seen <- visits
			}()
			synctest.Wait()
			next := m.Submit(t.Context(), Add{"visits", 1})
			require.Equal(t, 2*round+1, <-seen)
			_, err := next.Result()
			require.NoError(t, err)
		}
	})
}

// The runner takes the lock for the caller of a read, which may be leaving at that moment.
func TestReadThatGivesUpKeepsNoLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rafttest.NewCluster(t, 1, func(string) slowCounters { return slowCounters{Counters{}} }).Member(1)
		for i := range 300 {
			write := m.Submit(within(t, time.Minute), Add{"visits", 1})
			synctest.Wait()
			_ = m.Read(within(t, time.Duration(9+i%3)*time.Millisecond), func(slowCounters) {})
			_, err := write.Result()
			require.NoError(t, err)
		}
	})
}
