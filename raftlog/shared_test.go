package raftlog

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

func TestSharingBatchHasTheSameBytes(t *testing.T) {
	random := make([]byte, largeEntry+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	var copying, sharing Batch
	shared := 0
	for seed := range uint64(30) {
		for _, b := range []*Batch{&copying, &sharing} {
			b.Reset()
			rng := rand.New(rand.NewPCG(seed, 0))
			fs := &files{shareEntries: b == &sharing}
			groups := []*Group{{id: 1, files: fs}, {id: 2, files: fs}, {id: 3, files: fs}}
			for range 4 {
				var entries []*raftpb.Entry
				for i := range rng.Uint64N(4) {
					size := []int{0, 10, largeEntry - 1, largeEntry, largeEntry + 1}[rng.IntN(5)]
					entries = append(entries, &raftpb.Entry{Index: i + 1, Term: 1, Type: raftpb.EntryType(rng.IntN(4)), Data: random[:size]})
				}
				require.NoError(t, b.Save(groups[rng.IntN(2)], nil, entries, &raftpb.HardState{Term: 1}))
			}
			b.drop(groups[rng.IntN(3)])
		}
		require.Equal(t, len(copying.buf), sharing.Size(), "seed %d", seed)
		require.True(t, bytes.Equal(copying.buf, bytes.Join(slices.Collect(sharing.encodedRecords), nil)), "seed %d", seed)
		shared += sharing.shared
	}
	require.Positive(t, shared)
}
