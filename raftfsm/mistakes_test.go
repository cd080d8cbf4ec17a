package raftfsm

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestMoveRefusesWrongEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startHashicorp(t, 0).leader(t)
		early := old.end()
		old.write(t, "key")
		old.finish(t)
		old.write(t, "late")
		for name, end := range map[string]replica.Position{
			"left out":                 {},
			"swapped":                  {Index: old.end().Term, Term: old.end().Index},
			"noted while writes go on": early,
		} {
			c := startReplica(t)
			assert.ErrorIs(t, Move(t.Context(), c.Member(1), old.snapshots, end, newMachine("")), errWrongEnd, name)
			assert.Zero(t, len(c.state(t).Values), name)
		}
	})
}

func TestMoveAcceptsUnusedClusterWithSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		require.NoError(t, c.Member(2).Snapshot(t.Context()))
		c.checkRestart(t)
		moved(t, c).checkService(t, "moved")
	})
}

func TestMoveBackKeepsSnapshotsOfOldMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startHashicorp(t, 0).leader(t)
		old.finish(t)
		before, err := old.snapshots.List()
		require.NoError(t, err)
		_, err = MoveBack(t.Context(), startReplica(t).Member(1), old.snapshots)
		require.ErrorIs(t, err, errNotEmpty)
		after, err := old.snapshots.List()
		require.NoError(t, err)
		require.Equal(t, before, after)
	})
}
