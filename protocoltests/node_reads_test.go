package protocoltests

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
)

func TestNodeLimitsWaitingReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: logOfChanges(t, 0), MaxPendingReads: 2})
		require.NoError(t, err)
		defer node.Stop()
		read := func(ctx context.Context) chan error {
			result := make(chan error, 1)
			go func() {
				_, err := node.ReadIndex(ctx)
				result <- err
			}()
			synctest.Wait()
			return result
		}
		patient := read(t.Context()) // there is no leader
		for range 10 {
			ctx, cancel := context.WithCancel(t.Context())
			second := read(ctx)
			require.ErrorIs(t, <-read(t.Context()), raft.ErrReadDropped)
			cancel()
			require.ErrorIs(t, <-second, context.Canceled)
		}
		require.Empty(t, patient)
		node.Stop()
		require.ErrorIs(t, <-patient, raft.ErrStopped)
	})
}
