package raftfsm

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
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
		c := cluster{rafttest.NewCluster(t, 1, func(string) *Machine {
			s = newStore()
			return New(cancelling{s})
		}, quiet)}
		c.set(t, "key", "new")
		assert.ErrorIs(t, c.Member(1).Snapshot(t.Context()), errCancelled)
		assert.ErrorIs(t, c.Member(1).Backup(t.Context(), io.Discard), errCancelled)
		_, err := MoveBack(t.Context(), c.Member(1), newSnapshots(t))
		assert.ErrorIs(t, err, errCancelled)

		c.Crash(1)
		restarted := c.Start(1)
		value, err := get(t.Context(), restarted, s, "key")
		require.NoError(t, err)
		require.Equal(t, "new", value)
	})
}

// A program's own backups lack the wrapper's header, and so does the file of moveBack.
func TestServiceGoesOnFromBareSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		c.checkService(t, "first")
		for _, step := range []string{"rebuilt", "rebuilt again"} {
			var bare bytes.Buffer
			require.NoError(t, persist(c.state(t), &bare, ""))
			time.Sleep(time.Second)
			c = startReplica(t)
			require.NoError(t, c.Member(1).RestoreRaw(t.Context(), &bare, newMachine("")))

			files := newSnapshots(t)
			_, err := MoveBack(t.Context(), c.Member(1), files)
			require.NoError(t, err)
			written, err := files.List()
			require.NoError(t, err)
			assert.GreaterOrEqual(t, written[0].Index, c.state(t).Index)
			assert.GreaterOrEqual(t, written[0].Term, c.state(t).Term)

			c.checkService(t, step)
			c.checkRestart(t)
		}
	})
}

func TestServiceGoesOnFromTheBareSnapshotOfALongLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		m := New(s)
		m.At(replica.Position{Index: 1e9, Term: 1})
		m.Apply(NewCommand([]byte("key=value")))
		var bare bytes.Buffer
		require.NoError(t, persist(s.clone(), &bare, ""))
		time.Sleep(time.Second)
		c := startReplica(t)
		require.NoError(t, c.Member(1).RestoreRaw(t.Context(), &bare, newMachine("")))
		c.checkService(t, "rebuilt")
	})
}
