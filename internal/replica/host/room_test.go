package host

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// If the log has no room for a batch, the worker must add the batch to w.refused before it wakes
// Host.watchRoom. That goroutine resubmits only the batches that it finds there, so it could miss a
// batch that is added later.
func TestDiskFullBatchIsKeptBeforeItIsReported(t *testing.T) {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer log.Close()
	w := &worker{host: &Host{log: log, maybeFull: make(chan struct{}, 1)}}
	w.refused.mu.Lock()
	go w.written(&engine.Batch{}, engine.ErrFull)
	select {
	case <-w.host.maybeFull:
		w.refused.mu.Unlock()
		t.Fatal("the batch is not kept yet")
	case <-time.After(50 * time.Millisecond):
	}
	w.refused.mu.Unlock()
	<-w.host.maybeFull
	require.Len(t, w.refused.batches, 1)
}
