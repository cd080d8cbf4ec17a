package replica_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestHostCloseWhileGroupsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		started := make(chan *counterMember)
		go func() {
			defer close(started)
			for group := uint64(1); ; group++ {
				m, err := replica.Start(t.Context(), h.hosts[1], replica.Group{ID: group}, Counters{})
				if err != nil {
					assert.ErrorIs(t, err, replica.ErrClosed)
					return
				}
				started <- m
			}
		}()
		members := []*counterMember{<-started, <-started}
		closed := make(chan error, 1)
		go func() { closed <- h.hosts[1].Close() }()
		for m := range started {
			members = append(members, m)
		}
		require.NoError(t, <-closed)
		for _, m := range members {
			<-m.Done()
		}
	})
}

// bulky is a state machine whose snapshot is larger than the buffers of files and sockets.
type bulky struct {
	Counters
	restore func(io.Reader) error
}

func (b bulky) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error { _, err := w.Write(make([]byte, 16<<20)); return err }, nil
}

func (b bulky) Restore(r io.Reader) error { return b.restore(r) }

// bulkyHost returns one host, whose group 1 has saved a snapshot of a bulky machine.
func bulkyHost(t *testing.T) (*hosts, *replica.Member[bulky, Add, int]) {
	h := newHosts(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 })
	m, err := replica.Start(t.Context(), h.hosts[1], replica.Group{ID: 1}, bulky{Counters: Counters{}})
	require.NoError(t, err)
	_, err = m.Do(within(t, 20*time.Second), Add{"visits", 1})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return m.Status().Snapshot > 0 }, time.Minute, time.Millisecond)
	return h, m
}

// The user may close the state machines as soon as Host.Close has returned. So Close must interrupt
// a Start that restores a snapshot, and wait for it.
func TestHostCloseWaitsForRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, m := bulkyHost(t)
		require.NoError(t, m.Close())
		host, closed := h.hosts[1], make(chan error, 1)
		_, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, bulky{restore: func(r io.Reader) error {
			go func() { closed <- host.Close() }()
			var err error
			for err == nil { // read slowly, until Close interrupts
				_, err = io.CopyN(io.Discard, r, 4096)
				<-time.After(time.Millisecond)
			}
			assert.NotErrorIs(t, err, io.EOF, "Close has not interrupted the restore")
			assert.Never(t, func() bool { return len(closed) > 0 }, 100*time.Millisecond, time.Millisecond, "Close has not waited")
			return err
		}})
		require.ErrorIs(t, err, replica.ErrClosed)
		require.NoError(t, <-closed)
	})
}

// A call of Host.Remove that overlaps with Host.Close either succeeds or fails with ErrClosed.
func TestHostCloseWhileGroupsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 50
		h := newHosts(t, 1)
		h.startEach(groups, 1)
		h.addEach(groups, 1, 1)
		for _, m := range h.members[1] {
			require.NoError(t, m.Close())
		}
		host, results := h.hosts[1], make(chan error, groups)
		for group := range h.members[1] {
			go func() { results <- host.Remove(group) }()
		}
		require.NoError(t, <-results)
		h.close(1)
		refused := 0
		for range groups - 1 {
			if err := <-results; err != nil {
				require.ErrorIs(t, err, replica.ErrClosed)
				refused++
			}
		}
		h.open(1)
		assert.Len(t, h.hosts[1].Groups(), refused)
	})
}

// A closing member tells the others, so they do not count on it for another election timeout. A
// leader might otherwise hand over to the closed member, or remove a member that the majority needs.
func TestClosedMemberIsNotActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, rests := range []bool{false, true} {
			h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = rests })
			h.start(1, 1, 2, 3)
			leader := h.members[1][1]
			require.NoError(t, leader.Lead(within(t, 30*time.Second), 1))
			h.add(2, 1, 1)
			require.NoError(t, h.members[2][1].Close())
			synctest.Wait()
			require.False(t, leader.Status().Members[1].Active, "Quiesce=%v", rests)
		}
	})
}
