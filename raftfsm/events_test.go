package raftfsm

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func joinOnly(cfg *replica.Config) {
	rafttest.Peers(0)(cfg)
	cfg.Join = true
}

func TestFirstServerWithoutItsDiskWaitsToJoin(t *testing.T) {
	for name, later := range map[string]func(*replica.Config){
		"without Peers":        joinOnly,
		"with itself in Peers": func(cfg *replica.Config) { cfg.Join = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := cluster{rafttest.NewCluster(t, 1, newMachine, quiet, rafttest.Peers(1))}
				c.set(t, "key", "kept")
				require.NoError(t, c.Stop(1))
				c.Start(1, later)
				for id := uint64(2); id <= 3; id++ {
					require.NoError(t, join(soon(t), c.Member(1), c.Start(id, joinOnly).Status().ID, c.Address(id)))
				}
				c.Wipe(1)
				c.CutOff(1)
				first := c.Start(1, later)
				_, err := set(soon(t), first, "key", "lost")
				require.ErrorIs(t, err, replica.ErrNoEffect)

				c.Heal()
				require.NoError(t, join(soon(t), c.Member(2), first.Status().ID, c.Address(1)))
				former, err := set(soon(t), first, "key", "new")
				require.NoError(t, err)
				assert.Equal(t, "kept", former)
			})
		})
	}
}

func TestJoinWorksAfterALossWhileJoining(t *testing.T) {
	for name, tc := range map[string]struct {
		server  uint64
		members int
	}{"of a voter": {3, 3}, "of a new server": {4, 4}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startReplica(t)
				c.set(t, "key", "kept")
				m, address := c.Member(1), c.Address(tc.server)
				if c.Running(tc.server) {
					c.Wipe(tc.server)
				}
				id := c.Start(tc.server, joinOnly).Status().ID
				c.Wipe(tc.server)
				time.Sleep(2 * time.Second)
				require.Error(t, join(soon(t), m, id, address))
				require.Len(t, m.Status().Members, 4, "the addition is unfinished")

				id = c.Start(tc.server, joinOnly).Status().ID
				for range 2 {
					require.NoError(t, join(soon(t), m, id, address))
				}
				synctest.Wait()
				members := m.Status().Members
				require.Len(t, members, tc.members)
				assert.Equal(t, id, members[tc.members-1].ID)
				assert.True(t, members[tc.members-1].Voter)
			})
		})
	}
}

func TestNumbersAndIndexesGrowAfterRestores(t *testing.T) {
	for _, event := range []string{"same cluster", "new cluster", "recovery"} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startReplica(t)
				next := func(id uint64) (number int, index uint64) {
					m := c.Member(id)
					require.NoError(t, m.Lead(soon(t), id))
					lead, err := m.Leading(soon(t))
					require.NoError(t, err)
					var s *store
					require.NoError(t, m.Read(lead, func(m *Machine) { s = m.fsm.(*store) }))
					number, err = nextNumber(lead, m, s)
					require.NoError(t, err)
					return number, s.clone().Index
				}
				savedNumber, savedIndex := next(1)
				file := backup(t, c.Member(3))
				require.NoError(t, c.Stop(3))
				var highest int
				for range 20 {
					highest, _ = next(1)
				}

				switch event {
				case "same cluster":
					require.NoError(t, c.Start(3).Restore(soon(t), file, newMachine("")))
				case "new cluster":
					c = startReplica(t)
					require.NoError(t, c.Member(3).Restore(soon(t), file, newMachine("")))
				case "recovery":
					c.Wipe(1)
					c.Wipe(2)
					_, err := replica.Recover(c.Dir(3))
					require.NoError(t, err)
					c.Start(3)
				}
				number, index := next(3)
				require.Equal(t, savedNumber+1, number, "without the manual's step, numbers repeat")
				assert.Greater(t, index, savedIndex)
				_, err := set(soon(t), c.Member(3), "number", strconv.Itoa(highest))
				require.NoError(t, err)
				number, _ = next(3)
				assert.Equal(t, highest+1, number)
			})
		})
	}
}

// nextStore is the next release of store. It adds the command "+key=value", which appends.
type nextStore struct{ *store }

func (s nextStore) Apply(entry *raft.Log) any {
	command, appends := strings.CutPrefix(string(entry.Data), "+")
	if !appends {
		return s.store.Apply(entry)
	}
	key, value, _ := strings.Cut(command, "=")
	plain := *entry
	plain.Data = []byte(key + "=" + s.get(key) + value)
	return s.store.Apply(&plain)
}

func TestMovedServiceSurvivesUpgradesAndMovesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startHashicorp(t, 0).leader(t)
		old.write(t, "key")
		old.finish(t)
		c := startReplica(t)
		c.Leader()
		c.Crash(3)
		require.NoError(t, Move(soon(t), c.Member(1), old.snapshots, old.end(), newMachine("")))

		want := old.store.clone().Values
		stores := map[uint64]*store{}
		deploy := func(id uint64, release func(*store) raft.FSM) {
			if c.Running(id) {
				require.NoError(t, c.Stop(id))
			}
			stores[id] = newStore()
			_, err := c.Open(id, func(string) *Machine { return New(release(stores[id])) })
			require.NoError(t, err)
		}
		first := func(s *store) raft.FSM { return s }
		second := func(s *store) raft.FSM { return nextStore{s} }
		check := func(id uint64) {
			key := fmt.Sprint("step", len(want))
			c.set(t, key, "new")
			want[key] = "new"
			require.NoError(t, c.Member(id).Read(soon(t), func(*Machine) {}))
			require.Equal(t, want, stores[id].clone().Values)
			require.NoError(t, c.Member(id).Verify(soon(t)))
		}
		for _, step := range []struct {
			id      uint64
			release func(*store) raft.FSM
		}{{1, second}, {2, second}, {2, first}, {3, first}, {2, second}, {3, second}} {
			deploy(step.id, step.release)
			check(step.id)
		}
		c.set(t, "+key-0", " and new")
		want["key-0"] += " and new"
		deploy(4, second)
		require.NoError(t, c.Member(1).Add(soon(t), 4, c.Address(4)))
		check(4)

		c.CutOff(4)
		c.set(t, "last", "new")
		want["last"] = "new"
		time.AfterFunc(time.Second, c.Heal)
		files := newSnapshots(t)
		id, err := MoveBack(soon(t), c.Member(4), files) // on a member that lags
		require.NoError(t, err)
		meta, state, err := files.Open(id)
		require.NoError(t, err)
		defer state.Close()
		back := startHashicorp(t, meta.Term).leader(t)
		require.NoError(t, back.Restore(meta, state, 0))
		assert.Equal(t, want, back.store.clone().Values)
	})
}

func TestSecondMigrationNeedsEmptyDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startHashicorp(t, 0).leader(t)
		c := startReplica(t)
		move := func(writes string) error {
			old.write(t, writes)
			old.finish(t)
			return Move(soon(t), c.Member(1), old.snapshots, old.end(), newMachine(""))
		}
		require.NoError(t, move("before the first attempt"))
		require.ErrorIs(t, move("after it was undone"), ErrUsed)
		require.NotEqual(t, old.store.clone(), c.state(t))
		c = startReplica(t)
		require.NoError(t, move("later"))
		assert.Equal(t, old.store.clone(), c.state(t))
	})
}
