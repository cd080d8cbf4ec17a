package protocoltests

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/partitions"
	"github.com/raft/raft/internal/testing/tier"
)

// A cluster must recover from each set of failed links in which the rule for votes lets a member win.
// Below the full size, each variant runs a random sample of the sets.
func TestJudgePartitions(t *testing.T) {
	for _, tt := range []struct {
		name    string
		start   func(raft.Config) partitions.Start
		family  partitions.Family
		percent int
	}{
		{"RawNode", partitions.RawNodes, partitions.Three, 100},
		{"RawNode", partitions.RawNodes, partitions.Five, tier.Sizes(3, 100, 100)},
		{"Node", partitions.Nodes, partitions.Three, tier.Sizes(5, 100, 100)},
		{"Node", partitions.Nodes, partitions.Five, tier.Sizes(1, 10, 100)},
	} {
		sets := tt.family.Workable()
		for _, fetch := range []bool{false, true} {
			start := tt.start(raft.Config{BackgroundFetch: fetch})
			for _, load := range partitions.Loads {
				t.Run(fmt.Sprintf("%s/members=%d/fetch=%t/%s", tt.name, tt.family.Members, fetch, load), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						for _, seed := range tier.Seeds(1) {
							judgePartitions(t, start, sets, load, seed, tt.percent)
						}
					})
				})
			}
		}
	}
}

func judgePartitions(t *testing.T, start partitions.Start, sets []partitions.Links, load partitions.Load, seed uint64, percent int) {
	random := rand.New(rand.NewPCG(seed, 0))
	for _, links := range sets {
		for stale := range uint64(3) {
			c := partitions.Case{Links: links, Stale: stale, Load: load, Seed: random.Uint64()}
			if random.IntN(100) >= percent {
				continue
			}
			want := partitions.Recovered
			if !links.Electable(stale) {
				want = partitions.Stuck
			}
			require.Equal(t, want, c.Run(t, start), "FIRST_SEED=%d: %v and %d stale logs", seed, links, stale)
		}
	}
}
