package protocoltests

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/testing/memcluster"
)

// BenchmarkClone and BenchmarkAppendState measure calls that the command "raftsim explore" makes
// for each state.
func BenchmarkClone(b *testing.B) {
	for name, rn := range explored(b) {
		b.Run(name, func(b *testing.B) {
			disk, random := raft.NewMemoryStorage(), rand.New(rand.NewPCG(1, 1))
			b.ReportAllocs()
			for b.Loop() {
				rn.Clone(disk, random)
			}
		})
	}
}

func BenchmarkAppendState(b *testing.B) {
	for name, rn := range explored(b) {
		b.Run(name, func(b *testing.B) {
			names := []uint64{0, 3, 1, 2}
			rename := func(id uint64) uint64 { return names[id] }
			var state []byte
			b.ReportAllocs()
			for b.Loop() {
				state = hooks.Of(rn).AppendState(state[:0], rename)
			}
			b.ReportMetric(float64(len(state)), "bytes/state")
		})
	}
}

// explored returns the leader and a follower of a cluster with three members. Both have two entries
// that are not durable yet.
func explored(b *testing.B) map[string]*raft.RawNode {
	c := memcluster.New(b, 3, raft.NewRawNode)
	for range 2 {
		require.NoError(b, c.Nodes[0].Propose([]byte("x")))
		rd, err := c.Nodes[0].Ready()
		require.NoError(b, err)
		for _, m := range rd.Messages {
			require.NoError(b, c.Nodes[m.To-1].Step(m))
		}
	}
	_, err := c.Nodes[1].Ready()
	require.NoError(b, err)
	return map[string]*raft.RawNode{"leader": c.Nodes[0], "follower": c.Nodes[1]}
}
