package replica

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
)

// The log has refused a batch for lack of room. The worker must keep the batch before it wakes
// host.watchRoom, which submits all kept batches again. Otherwise the batch could be left behind.
func TestDiskFullBatchIsKeptBeforeItIsReported(t *testing.T) {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer log.Close()
	w := &worker{host: &host{log: log, maybeFull: make(chan struct{}, 1)}}
	w.refused.mu.Lock()
	go w.written(&batch{}, ErrFull)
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
