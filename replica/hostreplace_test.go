//go:build slow

package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestHostReplace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(1, 1, 2, 3)
		h.start(2, 1, 2, 3)
		h.start(3, 1, 2) // host 3 has no member in group 3
		h.addEach(3, 1, 1)
		h.close(3)
		ctx := within(t, 30*time.Second)
		h.startOn(4, replica.Group{ID: 1})
		h.startOn(4, replica.Group{ID: 2})
		for _, id := range []uint64{1, 2} { // the second call has nothing to do
			require.NoError(t, h.hosts[id].Replace(ctx, 3, 4, h.Address(4)))
		}
		h.close(2)
		h.add(4, 1, 2)
		h.add(4, 2, 2)
		assert.Len(t, statusOf(h.members[1][3]).Members, 2)

		err := h.hosts[1].Replace(within(t, time.Second), 2, 5, nowhere)
		require.ErrorContains(t, err, "host 2 was not replaced in 3 of 3 groups: group ")
	})
}

// After Replace has succeeded, an operator switches the former host off. So Replace must fail if a
// group may still need that host.
func TestHostReplaceReportsStoppedGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(3, 1, 2)
		h.addEach(3, 1, 1)
		ctx, host := within(t, 30*time.Second), h.hosts[1]
		replace := func() error { return host.Replace(ctx, 2, 3, h.Address(3)) }
		require.NoError(t, h.members[2][3].Remove(ctx, 1, replica.Force)) // group 3 leaves host 1, and does not count
		<-h.members[1][3].Done()
		require.NoError(t, h.members[1][2].Close())
		h.startOn(3, replica.Group{ID: 1})
		h.startOn(3, replica.Group{ID: 2})
		require.EqualError(t, replace(), "replica: host 2 was not replaced in 1 of 2 groups: group 2 does not run on this host (closed); start the group, or call Remove if the group is no longer needed")

		h.start(2, 1)
		require.NoError(t, replace())
		<-h.members[2][1].Done()
		<-h.members[2][2].Done()
		h.close(1)
		require.ErrorIs(t, replace(), replica.ErrClosed)
	})
}
