package raftlog

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// sliceFile is a file of fixed size that counts the written bytes.
type sliceFile struct {
	File
	content []byte
	written int
}

func (f *sliceFile) WriteAt(b []byte, offset int64) (int, error) {
	f.written += len(b)
	return copy(f.content[offset:][:len(b)], b), nil
}

func TestFrameInPartsHasTheSameBytes(t *testing.T) {
	random := make([]byte, 5*partSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	var logs [2]Log // they keep their buffers, as in use
	var disks [2]sliceFile
	for seed := range tier.Size[uint64](200, 5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		start := []int{firstFrame, partSize - 8, partSize - frameHeaderSize, 8 * rng.IntN(partSize/8)}[rng.IntN(4)]
		// Without sums, the second size ends a part. The third does so with sums.
		edge := 3*partSize - start - frameHeaderSize
		size := []int{2 * partSize, edge, edge - 4 - sumsBody(edge), partSize + 2 + rng.IntN(partSize)}[rng.IntN(4)] + rng.IntN(3) - 1
		fileSize := start + frameHeaderSize + size + alignment + rng.IntN(2*pageSize)
		batches := []*Batch{{}}
		for rest := random[1:][:size]; len(rest) > 0; {
			n := min(len(rest), 1+rng.IntN(4*partSize>>rng.IntN(16)))
			batches = append(batches, &Batch{buf: rest[:n:n], records: []batchRecord{{record: record{size: n}}}})
			rest = rest[n:]
		}
		var lengths [2]int
		for i, put := range []func(*file, []byte, []*Batch, int) (int, error){logs[0].putWhole, logs[1].put} {
			disks[i] = sliceFile{content: append(disks[i].content[:0], random[:fileSize]...)}
			f := &file{file: &disks[i], seal: newSeal(1, 2), end: int64(start), size: int64(fileSize)}
			l := &logs[i]
			l.files.list = []*file{f}
			l.opts.OnDamage = []func(*Group){nil, func(*Group) {}}[seed%2]
			head := l.appendSums(append(l.frame[:0], make([]byte, frameHeaderSize)...), size)
			var err error
			lengths[i], err = put(f, head, batches, size)
			require.NoError(t, err)
		}
		require.Equal(t, lengths[0], lengths[1], "seed %d", seed)
		require.Equal(t, disks[0].written, disks[1].written, "seed %d", seed)
		require.True(t, bytes.Equal(disks[0].content, disks[1].content), "seed %d", seed)
	}
	require.Less(t, cap(logs[1].frame), 2*partSize)
}
