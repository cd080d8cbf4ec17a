package host

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// If the log has no room for a batch, the worker must add the batch to w.refused before it wakes
// Host.watchRoom. That goroutine resubmits only the batches that it finds there, so it could miss a
// batch that is added later.
func TestDiskFullBatchIsKeptBeforeItIsReported(t *testing.T) {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer log.Close()
	w := &Worker{kernel: &Kernel{log: log, maybeFull: make(chan struct{}, 1)}}
	w.refused.mu.Lock()
	go w.written(&engine.Batch{}, base.ErrFull)
	select {
	case <-w.kernel.maybeFull:
		w.refused.mu.Unlock()
		t.Fatal("the batch is not kept yet")
	case <-time.After(50 * time.Millisecond):
	}
	w.refused.mu.Unlock()
	<-w.kernel.maybeFull
	require.Len(t, w.refused.batches, 1)
}

// A group keeps all its writes while some of them are being written again.
func TestDiskFullGroupIsNotWithdrawnDuringWrite(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var refused refusedBatches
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
