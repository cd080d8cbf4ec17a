package mixed

import (
	"flag"
	"fmt"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

var (
	seeds = flag.Int("seeds", tier.Size(25, 300), "how many seeds each kind of mixed cluster runs with")
	first = flag.Uint64("first", 1, "the first seed")
)

// To repeat the failure of seed 7, run this test with -first 7 -seeds 1.
func TestMixedClusters(t *testing.T) {
	for _, tt := range []struct{ ours, theirs int }{{2, 1}, {1, 2}, {3, 2}, {2, 3}} {
		t.Run(fmt.Sprintf("%d members of this library and %d of etcd raft", tt.ours, tt.theirs), func(t *testing.T) {
			var all Seen
			for seed := *first; seed < *first+uint64(*seeds); seed++ {
				require.NoError(t, run(t, seed, tt.ours, tt.theirs, &all))
			}
			t.Logf("%d seeds: %+v", *seeds, all)
			if *seeds < 25 {
				return
			}
			for i, library := range []string{"this library", "etcd raft"} {
				assert.NotZero(t, all.Leaders[i], "%s has never led", library)
				assert.NotZero(t, all.Reads[i], "%s has never answered a read", library)
				assert.NotZero(t, all.Snapshots[i], "%s has never sent a snapshot", library)
			}
			assert.Greater(t, all.Commands, 100)
			assert.Greater(t, all.Changes, 10)
			assert.NotZero(t, all.Joint)
			assert.NotZero(t, all.Crashes)
		})
	}
}

// run seeds the random source of the process, and then calls Run. etcd's raft draws its election
// timeouts from that source, so the run would not be repeatable otherwise.
func run(t *testing.T, seed uint64, ours, theirs int, seen *Seen) error {
	t.Helper()
	cryptotest.SetGlobalRandom(t, seed)
	return Run(seed, ours, theirs, seen)
}

func TestMixedClusterIsDeterministic(t *testing.T) {
	var a, b Seen
	require.NoError(t, run(t, 1, 2, 1, &a))
	require.NoError(t, run(t, 1, 2, 1, &b))
	assert.Equal(t, a, b)
}
