package snapshot

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

func TestPinnedStateIsSentLikeAFile(t *testing.T) {
	for _, size := range []int{0, 1, snapshotBlock - 1, snapshotBlock, snapshotBlock + 1, 9*snapshotBlock - 4} {
		state := make([]byte, size)
		_, _ = rand.Read(state)
		source, releases, goOn := testDir(t), 0, func() error { return nil }
		info, err := source.Pin(&base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}, bytes.NewReader(state), func() { releases++ }, goOn)
		require.NoError(t, err)
		dial, sent := serveSnapshots(t, source, 50_000)
		f := newFetcher(t, dial, info)
		got, err := f.run(t.Context())
		require.NoError(t, err, size)
		assert.Equal(t, info.Size, got.Size)
		assert.Less(t, sent.Load(), info.Size+5000, "an interrupted transfer goes on")
		require.NoError(t, f.files.Restore(goOn, got, func(r io.Reader) error {
			arrived, err := io.ReadAll(r)
			assert.True(t, bytes.Equal(state, arrived), size)
			return err
		}))

		source.Unpin(info)
		source.UnpinAll()
		assert.Equal(t, 1, releases)
		_, err = newFetcher(t, dial, info).run(t.Context())
		assert.ErrorIs(t, err, wire.ErrRefused)
	}
}
