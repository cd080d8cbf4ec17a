package kernel

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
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
	w := &Worker{kernel: &Kernel{log: log, maybeFull: make(chan struct{}, 1)}}
	examined := false
	w.written(&engine.Batch{}, fullError(func() {
		examined = true
		require.Empty(t, w.kernel.maybeFull, "the batch is not kept yet")
	}))
	require.True(t, examined)
	require.Len(t, w.kernel.maybeFull, 1)
	require.Len(t, w.refused.Again(), 1)
}

// fullError matches ErrFull, and is called when the worker examines it.
type fullError func()

func (fullError) Error() string { return "full" }

func (f fullError) Is(target error) bool { f(); return target == base.ErrFull }
