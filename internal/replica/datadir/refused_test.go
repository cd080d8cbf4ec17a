package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// A group keeps all its writes while some of them are being written again.
func TestDiskFullGroupIsNotWithdrawnDuringWrite(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var refused RefusedBatches
	var first, second engine.Batch
	g := log.Group(1)
	require.NoError(t, first.SetNote(g, []byte("first")))
	require.NoError(t, second.SetNote(g, []byte("second")))
	require.False(t, refused.Take(&first, raftlog.ErrOrder), "no refused batch explains the gap")
	require.True(t, refused.Take(&first, raftlog.ErrFull))
	require.Len(t, refused.Again(), 1)
	require.True(t, refused.Take(&second, raftlog.ErrOrder))
	require.False(t, refused.drop(log, g))
	require.NoError(t, log.Write(&first.Batch, &second.Batch))
	require.Equal(t, "second", string(g.Note()))
}
