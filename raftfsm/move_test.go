package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// moved runs a service on hashicorp/raft for several terms, and moves it to c by the steps of the manual.
func moved(t *testing.T, c cluster) cluster {
	old := startHashicorp(t, 0)
	for range 3 {
		require.NoError(t, old.leader(t).LeadershipTransfer().Error())
	}
	leader := old.leader(t)
	require.NoError(t, leader.Apply([]byte("lock=old"), 0).Error())
	leader.finish(t) // an older snapshot, which move must pass over
	leader.write(t, "key")
	leader.finish(t)
	require.NoError(t, Move(t.Context(), c.Member(2), leader.snapshots, leader.end(), newMachine("")))
	require.Equal(t, leader.store.clone(), c.state(t))
	require.NoError(t, c.Member(1).Verify(t.Context()))
	return c
}

func TestMovedServiceSurvivesDisasters(t *testing.T) {
	kept := map[string]*store{}
	for name, create := range map[string]func(dir string) *Machine{
		"FSM in memory": newMachine,
		"FSM that outlasts its process": func(dir string) *Machine {
			if kept[dir] == nil {
				kept[dir] = newStore()
			}
			return New(kept[dir])
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := moved(t, cluster{rafttest.NewCluster(t, 3, create, quiet)})
				c.checkService(t, "moved")
				c.checkRestart(t)

				saved := c.state(t)
				file := backup(t, c.Member(1))
				c.checkService(t, "restarted")
				undone := c.state(t)
				require.NoError(t, c.Member(3).Restore(t.Context(), file, newMachine("")))
				require.Equal(t, saved, c.state(t))
				c.set(t, "first", "new")
				require.Greater(t, c.state(t).Index, undone.Index)
				c.checkService(t, "restored")

				saved = c.state(t)
				for id := range c.stores(t) {
					c.Crash(id)
				}
				_, err := replica.Recover(c.Dir(1))
				require.NoError(t, err)
				c.Start(1)
				c.Start(4)
				require.NoError(t, c.Member(1).Add(t.Context(), 4, c.Address(4)))
				require.Equal(t, saved, c.state(t))
				c.checkService(t, "recovered")

				for _, step := range []string{"rebuilt", "rebuilt again"} {
					saved = c.state(t)
					c = rebuild(t, c.Member(1))
					require.Equal(t, saved, c.state(t))
					c.checkService(t, step)
					c.checkRestart(t)
					c.checkService(t, step+" and restarted")
				}
			})
		})
	}
}

func TestServiceMovesBackAndForth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := moved(t, startReplica(t))
		c.checkService(t, "moved")
		files := newSnapshots(t)
		id, err := MoveBack(t.Context(), c.Member(2), files)
		require.NoError(t, err)
		meta, state, err := files.Open(id)
		require.NoError(t, err)
		defer state.Close()

		old := startHashicorp(t, meta.Term)
		leader := old.leader(t)
		require.NoError(t, leader.Restore(meta, state, 0))
		before := c.state(t)
		require.Equal(t, before, leader.store.clone())
		leader.write(t, "back")
		time.Sleep(time.Second)
		for _, m := range old {
			require.Equal(t, batch, len(m.store.clone().Values)-len(before.Values))
		}

		leader.finish(t)
		end := leader.end()
		end.Term += meta.Term
		c = startReplica(t)
		require.NoError(t, Move(t.Context(), c.Member(1), leader.snapshots, end, newMachine("")))
		c.checkService(t, "moved again")
	})
}

func setAsFormer(t *testing.T, m *Member, key string) {
	_, err := m.Do(t.Context(), Command{Data: []byte(key + "=former"), Former: true})
	require.NoError(t, err)
}

func TestMoveIsRefused(t *testing.T) {
	for _, tc := range []struct {
		name    string
		prepare func(*testing.T, *oldMember, cluster)
		want    error
	}{
		{"second move", func(t *testing.T, _ *oldMember, c cluster) { moved(t, c) }, ErrUsed},
		{"second move after writes and a restart", func(t *testing.T, _ *oldMember, c cluster) {
			moved(t, c).set(t, "key", "new")
			c.checkRestart(t)
		}, ErrUsed},
		{"log of the former wrapper", func(t *testing.T, _ *oldMember, c cluster) { setAsFormer(t, c.Member(1), "key") }, errNotNew},
		{"snapshot of the former wrapper", func(t *testing.T, _ *oldMember, c cluster) {
			setAsFormer(t, c.Member(1), "key")
			c.checkRestart(t)
		}, errNotNew},
		{"writes after the snapshot", func(t *testing.T, old *oldMember, _ cluster) { old.write(t, "late") }, errStale},
		{"no snapshot", func(t *testing.T, old *oldMember, _ cluster) { old.snapshots = newSnapshots(t) }, errNoFiles},
		{"empty snapshot", func(t *testing.T, old *oldMember, _ cluster) {
			old.snapshots = newSnapshots(t)
			sink, err := old.snapshots.Create(raft.SnapshotVersionMax, old.end().Index, old.end().Term, raft.Configuration{}, 0, nil)
			require.NoError(t, err)
			require.NoError(t, sink.Close())
		}, errNoBytes},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := startHashicorp(t, 0).leader(t)
				old.write(t, "other")
				old.finish(t)
				c := startReplica(t)
				tc.prepare(t, &old, c)
				before := c.state(t)
				require.ErrorIs(t, Move(t.Context(), c.Member(1), old.snapshots, old.end(), newMachine("")), tc.want)
				require.Equal(t, before, c.state(t))
			})
		})
	}
}

// database stands for the disk of a Persistent machine.
type database struct {
	contents contents
	progress Progress
	index    uint64
}

// persistent extends the wrapper as the manual advises.
type persistent struct {
	*Machine
	db *database
}

func (p persistent) Applied() (uint64, error) {
	if p.db.index > 0 {
		p.fsm.(*store).contents = p.db.contents
		p.Resume(p.db.progress)
	}
	return p.db.index, nil
}

func (p persistent) Commit(index uint64) error {
	*p.db = database{contents: p.fsm.(*store).clone(), progress: p.Progress(), index: index}
	return nil
}

func (persistent) Sync() error { return nil }

func TestPersistentWrapperGoesOnAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := startReplica(t)
		first.checkService(t, "first")
		db := &database{}
		c := rafttest.NewCluster(t, 1, func(string) persistent { return persistent{newMachine(""), db} }, quiet)
		require.NoError(t, c.Member(1).Restore(t.Context(), backup(t, first.Member(1)), persistent{newMachine(""), &database{}}))
		for _, value := range []string{"a", "b"} {
			require.NoError(t, c.Stop(1))
			_, err := c.Start(1).Do(t.Context(), NewCommand([]byte("key="+value)))
			require.NoError(t, err)
			synctest.Wait()
			require.Equal(t, value, db.contents.Values["key"])
		}
	})
}
