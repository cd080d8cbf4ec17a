//go:build slow

package replica_test

import (
	"io"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// copies counts the snapshots that several state machines take at the same time.
type copies struct {
	sync.Mutex
	now, most int
}

func (c *copies) add(n int) {
	c.Lock()
	defer c.Unlock()
	c.now += n
	c.most = max(c.most, c.now)
}

// copied is a state machine whose snapshots take a while.
type copied struct {
	*last
	copies *copies
}

func (c copied) Snapshot() (func(io.Writer) error, error) {
	c.copies.add(1)
	return func(io.Writer) error {
		time.Sleep(20 * time.Millisecond)
		c.copies.add(-1)
		return nil
	}, nil
}

// At most 16 groups of a worker may take a snapshot at the same time. Here all groups get equally
// many commands, so all their snapshots are due at once.
func TestSnapshotsOfManyGroupsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // then a host has one worker
		host := newHosts(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1000 }).hosts[1]
		var taken copies
		var writing sync.WaitGroup
		for id := range uint64(200) {
			m, err := replica.Start(t.Context(), host, replica.Group{ID: id}, copied{&last{}, &taken})
			require.NoError(t, err)
			writing.Go(func() {
				_, err := m.Do(within(t, 20*time.Second), make([]byte, 2000))
				assert.NoError(t, err)
			})
		}
		writing.Wait()
		require.Eventually(t, func() bool {
			return !slices.ContainsFunc(host.Status(), func(s replica.GroupStatus) bool { return s.Snapshot == 0 })
		}, 20*time.Second, 10*time.Millisecond)
		assert.LessOrEqual(t, taken.most, 16)
	})
}

// hanging is a state machine whose snapshots end only after the gate is open.
type hanging struct {
	*last
	gate chan struct{}
}

func (h hanging) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { <-h.gate; return nil }, nil
}

// Snapshots that never end must not keep other groups from taking theirs. Here the snapshots of the
// first 16 groups never end, and only 16 groups may take a snapshot at the same time.
func TestSnapshotsThatHangDoNotStopOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // then a host has one worker
		host := newHosts(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1000 }).hosts[1]
		gate := make(chan struct{})
		t.Cleanup(func() { close(gate) })
		for id := range uint64(20) {
			m := hanging{&last{}, gate}
			if id >= 16 {
				m.gate = make(chan struct{})
				close(m.gate)
			}
			member, err := replica.Start(t.Context(), host, replica.Group{ID: id}, m)
			require.NoError(t, err)
			_, err = member.Do(within(t, 20*time.Second), make([]byte, 2000))
			require.NoError(t, err)
		}
		require.Eventually(t, func() bool {
			return !slices.ContainsFunc(host.Status(), func(s replica.GroupStatus) bool { return s.Group >= 16 && s.Snapshot == 0 })
		}, 30*time.Second, 10*time.Millisecond)
	})
}
