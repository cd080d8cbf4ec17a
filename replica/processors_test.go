//go:build slow

package replica_test

import (
	"net"
	"runtime"
	"slices"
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

type discarding struct{ Counters }

func (discarding) Apply([]byte) bool { return true }

func TestMoreProcessorsSlowNoGroup(t *testing.T) {
	tier.LongWithRace(t)
	for name, groups := range map[string][]uint64{"one group": {1}, "groups that share a worker": {32, 64}} {
		t.Run(name, func(t *testing.T) {
			few := timeOfDistantWrites(t, 2, groups)
			for _, processors := range []int{16, 64} {
				require.LessOrEqual(t, timeOfDistantWrites(t, processors, groups), few+distantTrip, processors)
			}
		})
	}
}

const distantTrip = 40 * time.Millisecond

// timeOfDistantWrites returns the virtual time in which each group takes 16 MiB.
func timeOfDistantWrites(t *testing.T, processors int, groups []uint64) (took time.Duration) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	synctest.Test(t, func(t *testing.T) {
		var far atomic.Bool
		n := rafttest.NewNetwork(t, 2, wrapsDialed(func(c net.Conn) net.Conn { return newDistantConn(c, &far, distantTrip/2) }))
		first, second := n.StartHost(1, func(cfg *replica.Config) { cfg.Priority = 1 }), n.StartHost(2)
		var leaders []*replica.Member[discarding, []byte, bool]
		for _, id := range groups {
			m, err := replica.Start(t.Context(), first, replica.Group{ID: id}, discarding{})
			require.NoError(t, err)
			_, err = replica.Start(t.Context(), second, replica.Group{ID: id}, discarding{})
			require.NoError(t, err)
			require.NoError(t, m.Lead(t.Context(), 1))
			leaders = append(leaders, m)
		}
		far.Store(true)
		began, command := time.Now(), make([]byte, 64<<10)
		var clients sync.WaitGroup
		for _, m := range slices.Repeat(leaders, 256) {
			clients.Go(func() {
				_, err := m.Do(t.Context(), command)
				assert.NoError(t, err)
			})
		}
		clients.Wait()
		took = time.Since(began)
		far.Store(false)
		time.Sleep(time.Second)
	})
	return took
}
