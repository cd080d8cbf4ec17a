//go:build slow

package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/replica"
)

// oneWay is the delay of the links of slowLinks. A round trip is shorter than a tick.
const oneWay = tick / 7

// slowLinks delays all that a member sends by oneWay.
var slowLinks = workload.RoundTrip(2 * oneWay)

var tripCases = []struct {
	name    string
	voters  int
	quiesce bool
	trips   float64 // of a call on a follower
}{
	{"two voters", 2, false, 1},
	{"three voters", 3, false, 1},
	{"three voters that rest", 3, true, 1},
	{"five voters", 5, false, 2},
}

// Each read follows a command, whose commit notice the leader omits. The pauses let the read arrive
// before and after the heartbeats that make up for the notice, and while the group rests.
func TestReadRoundTrips(t *testing.T) {
	t.Parallel()
	for _, tt := range tripCases {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := newCluster(t, tt.voters, slowLinks, func(cfg *replica.Config) { cfg.Quiesce = tt.quiesce })
			sum := 1
			c.add(1, sum)
			read := func(id uint64) (trips float64) {
				start := time.Now()
				require.NoError(t, c.Member(id).Read(within(t, time.Minute), func(c Counters) { assert.Equal(t, sum, c["visits"]) }))
				return float64(time.Since(start)) / float64(2*oneWay)
			}
			for id := range c.running {
				read(id) // the first read stores an incarnation
			}
			leader := c.Leader()
			for _, pause := range []time.Duration{0, oneWay, 1 * tick, 3 * tick, 7 * tick, 9 * tick, 12 * tick, 100 * tick} {
				for id := range c.running {
					sum++
					c.add(leader, sum)
					time.Sleep(pause)
					want := tt.trips
					if id == leader {
						want = 1
					}
					assert.Equal(t, want, read(id), "member %d, %v after a command on %d", id, pause, leader)
				}
			}
		})
	}
}

// Each read begins when a follower has answered a command, perhaps before the leader knows of its commit.
func TestWriteRoundTrips(t *testing.T) {
	t.Parallel()
	for _, tt := range tripCases {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := newCluster(t, tt.voters, slowLinks, func(cfg *replica.Config) { cfg.Quiesce = tt.quiesce })
			sum := 0
			trips := func(call func()) float64 {
				start := time.Now()
				call()
				return float64(time.Since(start)) / float64(2*oneWay)
			}
			write := func(id uint64) { sum++; c.add(id, sum) }
			read := func(id uint64) {
				require.NoError(t, c.Member(id).Read(within(t, time.Minute), func(c Counters) { assert.Equal(t, sum, c["visits"]) }))
			}
			for id := range c.running { // the first calls make connections
				write(id)
				read(id)
			}
			follower := c.Leader()%uint64(tt.voters) + 1
			for _, pause := range []time.Duration{0, 3 * tick, 100 * tick} {
				for id := range c.running {
					time.Sleep(pause)
					assert.Equal(t, tt.trips, trips(func() { write(follower) }), "after %v", pause)
					assert.LessOrEqual(t, trips(func() { read(id) }), tt.trips, "member %d", id)
				}
			}
		})
	}
}

// The leader has permitted member 2 to commit a command, and no follower can store it.
func TestReadsGoOnWhileNoFollowerStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
		c.add(2, 2)
		readAll := func() {
			for id := range c.running {
				assert.NoError(t, c.Member(id).Read(within(t, 5*tick), func(c Counters) { assert.Equal(t, 2, c["visits"]) }), "member %d", id)
			}
		}
		readAll() // the first read stores an incarnation
		c.SlowDisk(2, 300*tick)
		c.SlowDisk(3, 300*tick)
		c.Member(2).Submit(t.Context(), Add{"visits", 1})
		time.Sleep(tick / 10)
		readAll()
		c.SlowDisk(2, 0)
		c.SlowDisk(3, 0)
	})
}
