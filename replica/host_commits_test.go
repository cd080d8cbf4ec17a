//go:build slow

package replica_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Each group gets its turn for large commits, but only as many at a time as the budget of the host allows.
func TestHostCommitsMuchInFewGroups(t *testing.T) {
	runInBubble(t, "", func(t *testing.T) {
		host := rafttest.NewNetwork(t, 1).StartHost(1)
		var members []*tapeMember
		machines := map[*tapeMember]*tape{}
		for id := range uint64(40) {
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

// The last group's Apply is the one for which all others wait, while they hold the whole budget of the host.
func TestReplaysThatWaitForAnotherGroupEnd(t *testing.T) {
	tier.LongWithRace(t)
	const groups, commands = 48, 2
	runInBubble(t, "", func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1)
		start := func(apply func(group uint64)) (members []*replica.Member[*padded, []byte, uint64]) {
			host := n.StartHost(1)
			for id := range uint64(groups) {
				m, err := replica.Start(t.Context(), host, replica.Group{ID: id}, &padded{apply: func() { apply(id) }})
				require.NoError(t, err)
				members = append(members, m)
			}
			return members
		}
		do := func(members []*replica.Member[*padded, []byte, uint64], size int, want uint64) {
			for _, m := range members {
				got, err := m.Do(within(t, 2*time.Second), make([]byte, size))
				require.NoError(t, err)
				require.Equal(t, want, got)
			}
		}
		members := start(func(uint64) {})
		for i := range uint64(commands) {
			do(members, mib, i+1)
		}
		n.Kill(1)

		replayed := make(chan struct{})
		var begun atomic.Int32
		members = start(func(group uint64) {
			if group < groups-1 {
				begun.Add(1)
				<-replayed
			}
		})
		release := sync.OnceFunc(func() { close(replayed) })
		defer release()
		synctest.Wait()
		require.LessOrEqual(t, begun.Load(), int32(32), "each has 1 MiB")
		do(members[groups-1:], 1, commands+1)
		release()
		do(members[:groups-1], 1, commands+1)
	})
}

// A Commit may sync a disk, so small batches would make a group slow.
func TestHostCommitsMuchBesideStuckGroups(t *testing.T) {
	tier.LongWithRace(t)
	for name, tt := range map[string]struct{ groups, size int }{
		"a few with large commands": {groups: 3, size: 12 * mib},
		"more, with smaller ones":   {groups: 12, size: 3 * mib},
	} {
		runInBubble(t, name, func(t *testing.T) {
			host := rafttest.NewNetwork(t, 1).StartHost(1)
			released := make(chan struct{})
			defer close(released)
			for id := range uint64(tt.groups) {
				m, err := replica.Start(t.Context(), host, replica.Group{ID: id + 1}, &padded{apply: func() { <-released }})
				require.NoError(t, err)
				m.Submit(t.Context(), make([]byte, tt.size))
				time.Sleep(time.Second)
			}
			m, err := replica.Start(t.Context(), host, replica.Group{}, tapeOptions{committing: 10 * time.Millisecond}.new(t))
			require.NoError(t, err)
			record(t, m, 1)
			began := time.Now()
			for range 511 {
				m.Submit(t.Context(), make([]byte, 4<<10))
			}
			_, err = m.Do(within(t, time.Minute), make([]byte, 4<<10))
			require.NoError(t, err)
			assert.Less(t, time.Since(began), 200*time.Millisecond, "for 2 MiB")
		})
	}
}
