package moving

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
)

// cancelling is an FSM whose Persist fails, and reports that only to the sink.
type cancelling struct{ *store }

func (c cancelling) Snapshot() (raft.FSMSnapshot, error) { return c, nil }

func (cancelling) Persist(sink raft.SnapshotSink) error {
	defer sink.Close()
	if _, err := io.WriteString(sink, "{}"); err != nil {
		return err
	}
	return sink.Cancel()
}

func TestCancelledSnapshotIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *store
		c := cluster{rafttest.NewCluster(t, 1, func(string) *machine {
			s = newStore()
			return &machine{fsm: cancelling{s}}
		}, quiet)}
		c.set(t, "key", "new")
		assert.ErrorIs(t, c.Member(1).Snapshot(t.Context()), errCancelled)
		assert.ErrorIs(t, c.Member(1).Backup(t.Context(), io.Discard), errCancelled)
		_, err := moveBack(t.Context(), c.Member(1), newSnapshots(t))
		assert.ErrorIs(t, err, errCancelled)

		c.Crash(1)
		restarted := c.Start(1)
		value, err := get(t.Context(), restarted, s, "key")
		require.NoError(t, err)
		require.Equal(t, "new", value)
	})
}
