//go:build slow

package replica_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Each group gets its turn for large commits, but only a few at a time.
func TestHostCommitsMuchInFewGroups(t *testing.T) {
	runInBubble(t, "", func(t *testing.T) {
		host := rafttest.NewNetwork(t, 1).StartHost(1)
		var members []*tapeMember
		machines := map[*tapeMember]*tape{}
		for id := range uint64(max(16, runtime.GOMAXPROCS(0)) + 4) {
			machine := tapeOptions{committing: time.Second}.new(t)
			m, err := replica.Start(t.Context(), host, replica.Group{ID: id}, machine)
			require.NoError(t, err)
			record(t, m, 1)
			members, machines[m] = append(members, m), machine
		}
		flood := func(m *tapeMember) {
			m.Submit(t.Context(), []byte("a"))
			time.Sleep(time.Millisecond) // the other commands come during its commit
			for range 16 {
				m.Submit(t.Context(), make([]byte, 64<<10))
			}
		}
		large := func(m *tapeMember) bool { return machines[m].largest.Load() > 512<<10 }
		for _, m := range members {
			flood(m)
		}
		time.Sleep(1500 * time.Millisecond) // each group is in its second commit
		var small []*tapeMember
		for _, m := range members {
			if !large(m) {
				small = append(small, m)
			}
		}
		require.NotEmpty(t, small)
		require.Less(t, len(small), len(members))
		time.Sleep(time.Minute)
		flood(small[0])
		time.Sleep(time.Minute)
		assert.True(t, large(small[0]))
	})
}
