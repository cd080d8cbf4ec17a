package moving

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// store is a raft.FSM as programs write one. It has its own lock, and ignores an index that it has seen.
type store struct {
	mu sync.Mutex
	contents
}

type contents struct {
	Values map[string]string
	Index  uint64
}

func newStore() *store { return &store{contents: contents{Values: map[string]string{}}} }

// Apply executes "key=value", and returns the former value.
func (s *store) Apply(entry *raft.Log) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, value, _ := strings.Cut(string(entry.Data), "=")
	former := s.Values[key]
	if entry.Index > s.Index {
		s.Values[key], s.Index = value, entry.Index
	}
	return former
}

func (s *store) get(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Values[key]
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return contents{Values: maps.Clone(s.Values), Index: s.Index}, nil
}

func (s *store) Restore(r io.ReadCloser) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.contents = newStore().contents
	return json.NewDecoder(r).Decode(&s.contents)
}

func (c contents) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(c); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (contents) Release() {}

// startHashicorp starts three members that keep their snapshots in files, and returns the leader.
func startHashicorp(t *testing.T) *raft.Raft {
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
	var members []*raft.Raft
	for i, transport := range transports {
		cfg, log := raft.DefaultConfig(), raft.NewInmemStore()
		cfg.LocalID, cfg.Logger = all.Servers[i].ID, hclog.NewNullLogger()
		snapshots, err := raft.NewFileSnapshotStoreWithLogger(t.TempDir(), 1, cfg.Logger)
		require.NoError(t, err)
		require.NoError(t, raft.BootstrapCluster(cfg, log, log, snapshots, transport, all))
		m, err := raft.NewRaft(cfg, newStore(), log, log, snapshots, transport)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, m.Shutdown().Error()) })
		members = append(members, m)
	}
	time.Sleep(20 * time.Second)
	for _, m := range members {
		if m.State() == raft.Leader {
			return m
		}
	}
	require.FailNow(t, "hashicorp/raft has no leader")
	return nil
}

type cluster struct {
	*rafttest.Cluster[*machine, []byte, any]
}

func startReplica(t *testing.T) cluster {
	quiet := func(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }
	return cluster{rafttest.NewCluster(t, 3, func(string) *machine { return &machine{fsm: newStore()} }, quiet)}
}

// stores returns the store of each member, which a program would have kept from the start.
func (c cluster) stores(t *testing.T) map[uint64]*store {
	all := map[uint64]*store{}
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.Member(id).Read(t.Context(), func(m *machine) { all[id] = m.fsm.(*store) }))
	}
	return all
}

func TestStateMovesFromHashicorp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startHashicorp(t)
		for i := range 100 {
			require.NoError(t, old.Apply(fmt.Appendf(nil, "key-%d=old", i), 0).Error())
		}
		c := startReplica(t)
		require.NoError(t, move(t.Context(), old, c.Member(2), newStore()))
		former, err := c.Member(3).Do(t.Context(), []byte("key-0=new"))
		require.NoError(t, err)
		assert.Equal(t, "old", former)

		require.NoError(t, c.Member(1).Snapshot(t.Context()))
		for id := uint64(1); id <= 3; id++ {
			c.Crash(id)
			c.Start(id)
		}
		for id, s := range c.stores(t) {
			assert.Len(t, s.Values, 100, "member %d", id)
			assert.Equal(t, []string{"new", "old"}, []string{s.get("key-0"), s.get("key-99")}, "member %d", id)
		}
		assert.NoError(t, c.Member(1).Verify(t.Context()))
	})
}

func TestEmptyReadIsABarrier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		stores, leader := c.stores(t), c.Leader()
		lagging := 1 + leader%3
		c.CutOff(lagging)
		_, err := c.Member(leader).Do(t.Context(), []byte("key=new"))
		require.NoError(t, err)
		require.Empty(t, stores[lagging].get("key"))
		time.AfterFunc(time.Second, c.Heal)
		value, err := get(t.Context(), c.Member(lagging), stores[lagging], "key")
		require.NoError(t, err)
		assert.Equal(t, "new", value)
	})
}

func TestDeposedLeaderHandsOutNoNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		stores := c.stores(t)
		for want := 1; want <= 5; want++ {
			id := c.Leader()
			lead, err := c.Member(id).Leading(t.Context())
			require.NoError(t, err)
			n, err := nextNumber(lead, c.Member(id), stores[id])
			require.NoError(t, err)
			require.Equal(t, want, n)

			c.CutOff(id)
			time.AfterFunc(5*time.Second, c.Heal)
			_, err = nextNumber(lead, c.Member(id), stores[id])
			require.ErrorIs(t, err, replica.ErrDeposed)
			require.ErrorIs(t, err, replica.ErrUnknownOutcome, "proposed before the leadership ended")
			_, err = nextNumber(lead, c.Member(id), stores[id])
			require.ErrorIs(t, err, replica.ErrDeposed)
			require.ErrorIs(t, err, replica.ErrNoEffect, "called after the leadership ended")
			time.Sleep(10 * time.Second)
		}
	})
}

func TestCallsOnAMemberThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		leader := c.Leader()
		follower := c.Member(1 + leader%3)
		require.NoError(t, follower.Read(t.Context(), func(*machine) {}))
		time.Sleep(time.Minute)
		require.True(t, follower.Status().Members[leader-1].Active)
		c.CutOff(1 + leader%3)
		for _, tc := range []struct {
			name string
			call func(context.Context) error
			want error
		}{
			{"ReadStale", func(ctx context.Context) error { return follower.ReadStale(ctx, 30*time.Second, func(*machine) {}) }, context.DeadlineExceeded},
			{"Snapshot", follower.Snapshot, context.DeadlineExceeded},
			{"ReadLocal", func(ctx context.Context) error { return follower.ReadLocal(ctx, func(*machine) {}) }, nil},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			assert.ErrorIs(t, tc.call(ctx), tc.want, tc.name)
			cancel()
		}
		assert.False(t, follower.Status().Members[leader-1].Active)
	})
}

func TestPageShowsTheTestedCode(t *testing.T) {
	page, err := os.ReadFile("../../../docs/move/moving.md")
	require.NoError(t, err)
	var blocks []string
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, block[1])
	}
	file, err := os.ReadFile("page_test.go")
	require.NoError(t, err)
	_, code, _ := strings.Cut(string(file), "\n)\n\n")
	assert.Equal(t, code, strings.Join(blocks, "\n"))
}
