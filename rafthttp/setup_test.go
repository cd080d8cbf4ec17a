package rafthttp_test

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// deployment runs up to three members with the code of example_setup_test.go.
type deployment struct {
	t           *testing.T
	addrs, urls map[uint64]string
	// secure sets up TLS. It returns the server's configuration, or nil for plain HTTP.
	secure  func(*rafthttp.Config) *tls.Config
	servers []*server
}

func newDeployment(t *testing.T, secure func(*rafthttp.Config) *tls.Config) *deployment {
	d := &deployment{t: t, secure: secure, addrs: map[uint64]string{}, urls: map[uint64]string{}}
	for id := uint64(1); id <= 3; id++ {
		d.addrs[id] = ports.Reserve(t)
		d.urls[id] = "https://" + d.addrs[id]
	}
	return d
}

// start starts a member. Members 1 and 2 bootstrap the cluster. Member 3 knows no peers, and must admit them.
func (d *deployment) start(id uint64) *server {
	t := d.t
	s := &server{disk: raft.NewMemoryStorage(), applied: make(chan string, 1000)}
	var peers map[uint64]string
	var err error
	if id == 3 {
		s.node, err = raft.RestartNode(&raft.Config{ID: id, Storage: s.disk})
	} else {
		s.node, err = raft.StartNode(&raft.Config{ID: id, Storage: s.disk}, []raft.Peer{{ID: 1}, {ID: 2}})
		peers = maps.Clone(d.urls)
		delete(peers, id)
	}
	require.NoError(t, err)
	t.Cleanup(s.node.Stop)

	cfg, adapter := newConfig(id, s.node, slog.New(slog.NewTextHandler(t.Output(), nil)).With("id", id))
	admitNewMembers(&cfg, d.urls[id])
	serverTLS := d.secure(&cfg)
	listener, err := net.Listen("tcp", d.addrs[id])
	require.NoError(t, err)
	transport, srv, err := newTransport(cfg, peers)
	require.NoError(t, err)
	srv.TLSConfig = serverTLS
	srv.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	s.peers, s.transport = adapter, transport

	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, s.run(t.Context())) })
	running.Go(func() {
		if serverTLS != nil {
			_ = srv.ServeTLS(listener, "", "")
		} else {
			_ = srv.Serve(listener)
		}
	})
	t.Cleanup(func() {
		transport.Stop()
		_ = srv.Close()
		running.Wait()
	})
	d.servers = append(d.servers, s)
	return s
}

func (d *deployment) await(what string, condition func() bool) {
	d.t.Helper()
	require.Eventually(d.t, condition, time.Minute, 10*time.Millisecond, what)
}

// write proposes a command on each member, and waits until all members have applied it.
func (d *deployment) write(prefix []byte) {
	d.t.Helper()
	for i, s := range d.servers {
		command := append(bytes.Clone(prefix), byte(i))
		d.await("all members apply a write", func() bool {
			return s.node.Propose(d.t.Context(), command) == nil && allApplied(d.servers, string(command))
		})
	}
}

// grow bootstraps the cluster, and adds member 3, which needs a snapshot.
func (d *deployment) grow() {
	t := d.t
	first := d.start(1)
	d.start(2)
	first.change(t, &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 3}, func(cs *raftpb.ConfState) bool {
		return len(cs.GetLearners()) == 1
	})
	large := bytes.Repeat([]byte("data"), 512<<10) // twice nginx's limit for request bodies
	d.write(large)
	for _, s := range d.servers {
		status := s.node.Status()
		_, err := s.disk.CreateSnapshot(status.Applied, status.Config, large)
		require.NoError(t, err)
		require.NoError(t, s.disk.Compact(status.Applied))
	}
	added := d.start(3)
	d.await("the snapshot arrives", func() bool {
		snap, err := added.disk.Snapshot()
		return err == nil && bytes.Equal(large, snap.GetData())
	})
	d.write([]byte("after the snapshot"))
}

func TestSetupWithMutualTLS(t *testing.T) {
	tier.Slow(t)
	ca := rafthttp.NewTestCA(t)
	d := newDeployment(t, func(cfg *rafthttp.Config) *tls.Config {
		return useMutualTLS(cfg, ca.Issue(cfg.ID), ca.Pool)
	})
	d.grow()
}

func TestSetupRefusesCertificateOfOtherMember(t *testing.T) {
	ca := rafthttp.NewTestCA(t)
	d := newDeployment(t, func(cfg *rafthttp.Config) *tls.Config {
		return useMutualTLS(cfg, ca.Issue(3), ca.Pool)
	})
	added := d.start(3)
	d.start(1)
	d.await("member 1 is refused", func() bool { return added.transport.Stats().Refused[rafthttp.ReasonUnverified] > 0 })
	require.Empty(t, added.transport.Stats().Peers)
}
