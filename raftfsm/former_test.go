package raftfsm

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// formerMachine is the wrapper from the manual of 0.6.
type formerMachine struct {
	fsm raft.FSM
	at  replica.Position
}

func (m *formerMachine) At(p replica.Position) { m.at = p }

func (m *formerMachine) Apply(command []byte) any {
	return m.fsm.Apply(&raft.Log{Index: 1<<40 + m.at.Index, Term: m.at.Term, Data: command})
}

func (m *formerMachine) Restore(r io.Reader) error { return m.fsm.Restore(io.NopCloser(r)) }

func (m *formerMachine) Snapshot() (func(io.Writer) error, error) {
	snapshot, err := m.fsm.Snapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		defer snapshot.Release()
		return snapshot.Persist(&sink{Writer: w})
	}, nil
}

func newFormer(string) *formerMachine { return &formerMachine{fsm: newStore()} }

type formerCluster struct {
	*rafttest.Cluster[*formerMachine, []byte, any]
}

func startFormer(t *testing.T) formerCluster {
	return formerCluster{rafttest.NewCluster(t, 3, newFormer, quiet)}
}

// write sends n new keys through member 3, and returns how many keys it then has.
func (c formerCluster) write(t *testing.T, prefix string, n int) (keys int) {
	for i := range n {
		_, err := c.Member(3).Do(t.Context(), fmt.Appendf(nil, "%s-%d=former", prefix, i))
		require.NoError(t, err)
	}
	require.NoError(t, c.Member(3).Read(t.Context(), func(m *formerMachine) { keys = len(m.fsm.(*store).Values) }))
	return keys
}

// upgrade restarts a member with the present wrapper.
func (c formerCluster) upgrade(t *testing.T, id uint64, s *store) (m *Member) {
	require.NoError(t, c.Stop(id))
	require.NoError(t, c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		m, err = open(t.Context(), cfg, s)
		return m, err
	}))
	return m
}

func setAsFormer(t *testing.T, m *Member, key string) {
	_, err := m.Do(t.Context(), Command{Data: []byte(key + "=former"), Former: true})
	require.NoError(t, err)
}

func TestOnlyFormerWrapperLosesWritesAfterRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := startFormer(t)
		keys := lost.write(t, "key", 2*batch)
		former := startFormer(t)
		require.NoError(t, former.Member(1).Restore(t.Context(), backup(t, lost.Member(1)), newFormer("")))
		require.Equal(t, keys, former.write(t, "skipped", batch))

		c := rebuild(t, lost.Member(1))
		require.Len(t, c.state(t).Values, keys)
		c.checkService(t, "rebuilt")
		require.NoError(t, c.Member(1).Restore(t.Context(), backup(t, lost.Member(1)), newMachine("")))
		c.checkRestart(t)
		c.checkService(t, "restored")
	})
}

func TestWrappersRunSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startFormer(t)
		c.write(t, "in a snapshot", batch)
		require.NoError(t, c.Member(1).Snapshot(t.Context()))
		c.write(t, "in the log", batch)
		for id := uint64(1); id <= 2; id++ {
			m := c.upgrade(t, id, newStore())
			setAsFormer(t, m, fmt.Sprint("upgraded", id))
			c.write(t, fmt.Sprint("beside", id), 1)
			require.NoError(t, m.Verify(t.Context()), "both wrappers write the same snapshots")
		}

		s := newStore()
		m := c.upgrade(t, 3, s)
		_, err := set(t.Context(), m, "first", "new")
		require.NoError(t, err)
		setAsFormer(t, m, "lock") // from a member that has not got the second release
		require.Len(t, s.clone().Values, 2*batch+6)
		require.WithinDuration(t, time.Now(), s.clone().LockedAt, time.Minute)
		require.NoError(t, m.Verify(t.Context()))
	})
}

func TestCopiedWrapperRunsBesideThisOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *machine { return &machine{fsm: newStore()} }, quiet)
		write := func(key string) {
			_, err := c.Member(3).Do(t.Context(), newCommand([]byte(key+"=copied")))
			require.NoError(t, err)
		}
		write("in a snapshot")
		require.NoError(t, c.Member(1).Snapshot(t.Context()))
		write("in the log")
		require.NoError(t, c.Stop(1))
		var m *Member
		s := newStore()
		require.NoError(t, c.Run(1, func(cfg replica.Config) (_ io.Closer, err error) {
			m, err = open(t.Context(), cfg, s)
			return m, err
		}))
		write("beside")
		_, err := set(t.Context(), m, "lock", "imported")
		require.NoError(t, err)
		require.Len(t, s.clone().Values, 4)
		require.NoError(t, m.Verify(t.Context()), "both wrappers write the same snapshots")
	})
}
