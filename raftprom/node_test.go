package raftprom_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/raftprom"
)

// server is a Node with its log and its transport. It gets no ticks, so only Campaign changes the leader.
type server struct {
	node      *raft.Node
	log       *raftlog.Log
	syncs     raftprom.SyncTimes
	transport *rafthttp.Transport
	http      *httptest.Server
	loop      sync.WaitGroup
}

func (s *server) collector(cluster string) prometheus.Collector {
	return raftprom.Node(cluster, s.node, raftprom.Parts{Log: s.log, SyncTimes: &s.syncs, Transport: s.transport})
}

func (s *server) stop() {
	s.node.Stop()
	s.loop.Wait()
	s.transport.Stop()
	s.http.Close()
}

func (s *server) handle(rd raft.Ready) error {
	var b raftlog.Batch
	if err := errors.Join(b.Save(s.log.Group(0), rd.Snapshot, rd.Entries, rd.HardState), s.log.Write(&b)); err != nil {
		return err
	}
	s.transport.Send(rd.Messages)
	for _, e := range rd.CommittedEntries {
		if e.Type == raftpb.EntryNormal {
			continue
		}
		change, err := raftpb.DecodeConfChange(e)
		if err != nil {
			return err
		}
		if _, err := s.node.ApplyConfChange(change); err != nil {
			return err
		}
	}
	s.node.Advance()
	return nil
}

// newServers returns three servers, of which the first leads.
func newServers(t *testing.T) []*server {
	servers := []*server{{}, {}, {}}
	for i, s := range servers {
		var err error
		id := uint64(i + 1)
		s.log, err = raftlog.Open("log", raftlog.Options{FS: memfs.New(), OnWrite: s.syncs.Observe})
		require.NoError(t, err)
		s.node, err = raft.StartNode(&raft.Config{ID: id, Storage: s.log.Group(0)}, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}})
		require.NoError(t, err)
		s.transport, err = rafthttp.New(rafthttp.Config{ID: id, ClusterID: 7, Raft: rafthttp.ForNode(s.node)})
		require.NoError(t, err)
		s.http = httptest.NewServer(s.transport.Handler())
		s.loop.Go(func() {
			for rd := range s.node.Ready() {
				if err := s.handle(rd); !errors.Is(err, raft.ErrStopped) {
					assert.NoError(t, err)
				}
			}
		})
		t.Cleanup(func() {
			s.stop()
			assert.NoError(t, s.log.Close())
		})
	}
	for i, s := range servers {
		for k, peer := range servers {
			if i != k {
				require.NoError(t, s.transport.AddPeer(uint64(k+1), peer.http.URL))
			}
		}
	}
	leader := servers[0].node
	require.ErrorIs(t, leader.Propose(t.Context(), []byte("early")), raft.ErrProposalDropped)
	require.Eventually(t, func() bool {
		if s := leader.Status(); s.RaftState == raft.StateLeader {
			leader.Tick()
			return s.Applied == s.LastIndex && !slices.ContainsFunc(s.Progress, func(p raft.PeerStatus) bool { return p.Match < s.Commit })
		}
		_ = leader.Campaign(t.Context()) // it fails until the first members are applied
		return false
	}, time.Minute, 20*time.Millisecond)
	return servers
}

func TestNodeReportsItsClusterAsAMemberDoes(t *testing.T) {
	servers := newServers(t)
	r := register(t, servers[0].collector(""), servers[1].collector(""), servers[2].collector(""))
	soon := func(want map[string]float64) (got map[string]float64) {
		t.Helper()
		require.EventuallyWithT(t, func(soon *assert.CollectT) {
			got = parse(t, scrape(t, r))
			for name, value := range want {
				if assert.True(soon, has(got, name), name) {
					assert.Equal(soon, value, got[name], name)
				}
			}
		}, 20*time.Second, 10*time.Millisecond)
		return got
	}
	last := float64(servers[0].node.Status().LastIndex)
	got := soon(map[string]float64{
		`replica_leader{member="1"}`:                                  1,
		`replica_leader{member="2"}`:                                  0,
		`replica_leader_known{member="2"}`:                            1,
		`replica_applied_index{member="1"}`:                           last,
		`replica_voters{member="2"}`:                                  3,
		`replica_voters_up{member="2"}`:                               3,
		`replica_peer_up{member="2",peer="3"}`:                        1,
		`replica_peer_lag_entries{member="1",peer="3"}`:               0,
		`replica_log_full{member="1"}`:                                0,
		`raft_leader_changes_total{member="2"}`:                       1,
		`raft_dropped_proposals_total{member="1",reason="no-leader"}`: 1,
	})
	assert.Positive(t, got[`replica_log_writes_total{member="1"}`])
	assert.Positive(t, got[`replica_log_sync_duration_seconds_count{member="1"}`])
	assert.Positive(t, got[`raft_transport_sent_bytes_total{member="1",peer="2",stream="bulk"}`])
	assert.Positive(t, got[`raft_transport_received_bytes_total{member="2",peer="1",stream="bulk"}`])
	assert.False(t, has(got, `replica_peer_lag_entries{member="2",peer="3"}`), "only the leader knows")

	servers[2].stop()
	require.NoError(t, servers[0].node.Propose(t.Context(), []byte("x")))
	soon(map[string]float64{
		`replica_voters_up{member="1"}`:                 2,
		`replica_voters_up{member="2"}`:                 2,
		`replica_peer_up{member="2",peer="3"}`:          0,
		`replica_peer_lag_entries{member="1",peer="3"}`: 1,
	})
	assert.NotContains(t, scrape(t, r), "127.0.0.1", "the transport's statistics hold addresses and errors")

	servers[0].stop()
	got = soon(map[string]float64{`replica_leader{member="1"}`: 0, `replica_voters{member="1"}`: 0, `replica_voters_up{member="2"}`: 1})
	assert.False(t, has(got, `replica_troubled{member="1"}`), "no error has stopped it")
}

func has(series map[string]float64, name string) bool {
	_, ok := series[name]
	return ok
}

func TestNodeWithoutPartsHasOnlyItsOwnSeries(t *testing.T) {
	node, err := raft.StartNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, []raft.Peer{{ID: 1}})
	require.NoError(t, err)
	defer node.Stop()
	page := scrape(t, register(t, raftprom.Node("a", node, raftprom.Parts{}), raftprom.Node("b", node, raftprom.Parts{})))
	for _, absent := range []string{"replica_log_", "raft_transport_", "replica_voters_up"} {
		assert.NotContains(t, page, absent)
	}
	reasons := 0
	for r := raft.DropNoLeader; r.String() != fmt.Sprintf("reason %d", int(r)); r++ {
		reasons++
	}
	assert.Equal(t, reasons, strings.Count(page, `raft_dropped_proposals_total{cluster_id="b"`), "each reason needs a label")
}

func TestNodeThatAnErrorHasStoppedIsTroubled(t *testing.T) {
	node, err := raft.StartNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, []raft.Peer{{ID: 1}, {ID: 2}})
	require.NoError(t, err)
	defer node.Stop()
	r := register(t, raftprom.Node("", node, raftprom.Parts{}))
	// The leader counts on entries that this member lacks.
	_ = node.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 5, Commit: 100})
	for node.Err() == nil { // the last Ready has the mark of the loss
		select {
		case <-node.Ready():
			node.Advance()
		case <-node.Done():
		}
	}
	assert.EqualValues(t, 1, parse(t, scrape(t, r))[`replica_troubled{member="1"}`])
}
