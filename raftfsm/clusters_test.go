package raftfsm

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// oldMember is a member on hashicorp/raft.
type oldMember struct {
	*raft.Raft
	store     *store
	snapshots raft.SnapshotStore
}

type oldCluster []oldMember

// laterTerms adds to each term, as the manual advises for the way back.
type laterTerms struct {
	raft.FSM
	offset uint64
}

func (f laterTerms) Apply(entry *raft.Log) any {
	later := *entry
	later.Term += f.offset
	return f.FSM.Apply(&later)
}

func newSnapshots(t *testing.T) raft.SnapshotStore {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(t.TempDir(), 2, hclog.NewNullLogger())
	require.NoError(t, err)
	return snapshots
}

// startHashicorp starts three members that keep their snapshots in files.
func startHashicorp(t *testing.T, termOffset uint64) (members oldCluster) {
	var all raft.Configuration
	var transports []*raft.InmemTransport
	for i := range 3 {
		address, transport := raft.NewInmemTransport(raft.ServerAddress(fmt.Sprint(i)))
		for _, other := range transports {
			other.Connect(address, transport)
			transport.Connect(other.LocalAddr(), other)
		}
		all.Servers, transports = append(all.Servers, raft.Server{ID: raft.ServerID(address), Address: address}), append(transports, transport)
	}
	for i, transport := range transports {
		cfg, log := raft.DefaultConfig(), raft.NewInmemStore()
		cfg.LocalID, cfg.Logger = all.Servers[i].ID, hclog.NewNullLogger()
		snapshots := newSnapshots(t)
		require.NoError(t, raft.BootstrapCluster(cfg, log, log, snapshots, transport, all))
		s := newStore()
		m, err := raft.NewRaft(cfg, laterTerms{s, termOffset}, log, log, snapshots, transport)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, m.Shutdown().Error()) })
		members = append(members, oldMember{Raft: m, store: s, snapshots: snapshots})
	}
	return members
}

func (c oldCluster) leader(t *testing.T) oldMember {
	time.Sleep(20 * time.Second)
	for _, m := range c {
		if m.State() == raft.Leader {
			return m
		}
	}
	require.FailNow(t, "hashicorp/raft has no leader")
	return oldMember{}
}

// batch is the number of keys that one step of a test writes.
const batch = 50

func (m oldMember) write(t *testing.T, prefix string) {
	for i := range batch {
		require.NoError(t, m.Apply(fmt.Appendf(nil, "%s-%d=old", prefix, i), 0).Error())
	}
}

func (m oldMember) end() replica.Position {
	return replica.Position{Index: m.LastIndex(), Term: m.CurrentTerm()}
}

func (m oldMember) finish(t *testing.T) {
	require.NoError(t, m.Barrier(0).Error())
	require.NoError(t, m.Snapshot().Error())
}

type cluster struct {
	*rafttest.Cluster[*Machine, Command, any]
}

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func newMachine(string) *Machine { return New(newStore()) }

func startReplica(t *testing.T) cluster { return cluster{rafttest.NewCluster(t, 3, newMachine, quiet)} }

// stores returns the store of each member, which a program would have kept from the start.
func (c cluster) stores(t *testing.T) map[uint64]*store {
	all := map[uint64]*store{}
	for _, s := range c.Member(1).Status().Members {
		require.NoError(t, c.Member(s.ID).Read(t.Context(), func(m *Machine) { all[s.ID] = m.fsm.(*store) }))
	}
	return all
}

// state returns the contents, which must be the same on all members.
func (c cluster) state(t *testing.T) contents {
	c.Leader()
	stores := c.stores(t)
	for id, s := range stores {
		require.Equal(t, stores[1].clone(), s.clone(), "member %d", id)
	}
	return stores[1].clone()
}

func (c cluster) set(t *testing.T, key, value string) {
	_, err := set(t.Context(), c.Member(1), key, value)
	require.NoError(t, err)
}

// checkService checks that writes are stored, that locks hold and expire, and that a new leader has a higher term.
func (c cluster) checkService(t *testing.T, step string) {
	before := c.state(t)
	for i := range batch {
		c.set(t, fmt.Sprint(step, i), "new")
	}
	written := c.state(t)
	require.Equal(t, batch, len(written.Values)-len(before.Values), "%s: answered writes that are stored", step)

	require.NoError(t, c.Member(1).Lead(t.Context(), c.follower()))
	time.Sleep(lockTime)
	c.set(t, "lock", step)
	c.set(t, "lock", "too early")
	locked := c.state(t)
	require.Equal(t, step, locked.Values["lock"])
	require.Greater(t, locked.Term, written.Term, step)
	require.NoError(t, c.Member(1).Verify(t.Context()), step)
}

func (c cluster) follower() uint64 {
	members := c.Member(1).Status().Members
	if members[0].ID == c.Leader() {
		return members[1].ID
	}
	return members[0].ID
}

// checkRestart checks that a crash of all members changes nothing. Member 1 reads a new snapshot, and the others replay.
func (c cluster) checkRestart(t *testing.T) {
	before := c.state(t)
	require.NoError(t, c.Member(1).Snapshot(t.Context()))
	for id := range c.stores(t) {
		c.Crash(id)
		c.Start(id)
	}
	require.Equal(t, before, c.state(t))
}

func backup(t *testing.T, m replica.AnyMember) io.Reader {
	var b bytes.Buffer
	require.NoError(t, m.Backup(t.Context(), &b))
	return &b
}

// rebuild restores a backup of m in a new cluster.
func rebuild(t *testing.T, m replica.AnyMember) cluster {
	c := startReplica(t)
	require.NoError(t, c.Member(1).Restore(t.Context(), backup(t, m), newMachine("")))
	return c
}
