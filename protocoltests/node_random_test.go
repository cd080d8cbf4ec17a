package protocoltests

import (
	"fmt"
	"testing"

	"github.com/raft/raft/internal/testing/nodesim"
	"github.com/raft/raft/internal/testing/tier"
)

// To repeat seed 7, set FIRST_SEED=7 and RAFTTEST_SEEDS=1, and run this test with -count 100.
func TestJudgeNodesUnderFaults(t *testing.T) {
	for _, seed := range tier.Seeds(tier.Sizes(8, 100, 1000)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { nodesim.Run(t, nodesim.Options{Seed: seed, Faults: 20}) })
	}
}

func TestJudgeNodesAtReadLimit(t *testing.T) {
	for _, seed := range tier.Seeds(tier.Sizes(4, 30, 300)) {
		o := nodesim.Options{Seed: seed, Faults: 20, MaxPendingReads: 1 + int(seed%2)}
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { nodesim.Run(t, o) })
	}
}
