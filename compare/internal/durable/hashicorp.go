package durable

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

type hashicorpNode struct {
	cfg  Config
	raft *raft.Raft
	fsm  *hashicorpFSM
}

const (
	hashicorpBatch = 1024 // MaxAppendEntries, the largest value that is allowed
	hashicorpCache = 4096 // entries
	// hashicorpInFlight is what the documentation of MaxRPCsInFlight suggests for long round trips.
	hashicorpInFlight = 130
	// hashicorpInFlightNear is faster than that, and than the default, with round trips of 2 ms.
	hashicorpInFlightNear = 8
)

func openHashicorp(cfg Config) (node, error) { return &hashicorpNode{cfg: cfg}, nil }

func (n *hashicorpNode) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(fmt.Sprint(n.cfg.ID))
	c.Logger = hclog.NewNullLogger()
	c.NoLegacyTelemetry = true
	c.BatchApplyCh = true
	c.MaxAppendEntries = hashicorpBatch
	c.HeartbeatTimeout, c.ElectionTimeout = 500*ms, 500*ms
	const never = 1 << 40
	c.SnapshotThreshold = never
	c.TrailingLogs = n.cfg.keptEntries()
	if n.cfg.ApplyTime > 0 {
		c.MaxAppendEntries = hashicorpShortBatch
	}
	if n.cfg.SnapshotAfter > 0 {
		c.SnapshotThreshold, c.SnapshotInterval = uint64(n.cfg.SnapshotAfter), 50*ms
	}
	return c
}

func (n *hashicorpNode) listen(logger hclog.Logger) (raft.Transport, error) {
	advertised, err := net.ResolveTCPAddr("tcp", n.cfg.Members[n.cfg.ID])
	if err != nil {
		return nil, err
	}
	c := &raft.NetworkTransportConfig{Logger: logger, MaxPool: 3, MaxRPCsInFlight: 2, Timeout: 10 * time.Second}
	switch n.cfg.RoundTrip {
	case near:
		c.MaxRPCsInFlight = hashicorpInFlightNear
	case far:
		c.MaxRPCsInFlight = hashicorpInFlight
	}
	if !n.cfg.TLS {
		return raft.NewTCPTransportWithConfig(n.cfg.Listen, advertised, c)
	}
	stream := hashicorpTLS{address: advertised}
	if stream.mutual, err = tlsFiles.Load(nil); err != nil {
		return nil, err
	}
	if stream.Listener, err = tls.Listen("tcp", n.cfg.Listen, stream.mutual); err != nil {
		return nil, err
	}
	c.Stream = stream
	return raft.NewNetworkTransportWithConfig(c), nil
}

// hashicorpTLS is a raft.StreamLayer with mutual TLS.
type hashicorpTLS struct {
	net.Listener
	address net.Addr // as the other members know it
	mutual  *tls.Config
}

func (s hashicorpTLS) Addr() net.Addr { return s.address }

func (s hashicorpTLS) Dial(to raft.ServerAddress, limit time.Duration) (net.Conn, error) {
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: limit}, Config: s.mutual}
	return dialer.Dial("tcp", string(to))
}

func (n *hashicorpNode) start(_ int, s *state) error {
	c := n.config()
	transport, err := n.listen(c.Logger)
	if err != nil {
		return err
	}
	store, err := wal.Open(n.cfg.Dir, wal.WithLogger(c.Logger))
	if err != nil {
		return err
	}
	log, err := raft.NewLogCache(hashicorpCache, store)
	if err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(n.cfg.Dir, 2, c.Logger)
	if err != nil {
		return err
	}
	var founders raft.Configuration
	for id := uint64(1); id <= members; id++ {
		founders.Servers = append(founders.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(id)), Address: raft.ServerAddress(n.cfg.Members[id])})
	}
	err = raft.BootstrapCluster(c, log, store, snapshots, transport, founders)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // it cannot after a restart
		return err
	}
	n.fsm = &hashicorpFSM{state: s}
	n.raft, err = raft.NewRaft(c, n.fsm, log, store, snapshots, transport)
	return err
}

func hashicorpError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return errNotTaken
	}
	return err
}

func (n *hashicorpNode) write(ctx context.Context, _ int, command []byte) error {
	if n.cfg.ApplyTime == 0 {
		return hashicorpError(n.raft.Apply(command, 0).Error())
	}
	future, done := n.raft.Apply(command, hashicorpEnqueue), make(chan error, 1)
	go func() { done <- future.Error() }() // a future knows no deadline
	select {
	case err := <-done:
		return hashicorpError(err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *hashicorpNode) submit(_ context.Context, command []byte) func() error {
	return n.raft.Apply(command, 0).Error
}

// The context of a client has a value under barrierKey if its reads use Barrier.
type barrierKey struct{}

// confirm checks that this member leads. VerifyLeader also counts answers to heartbeats from before the call.
// Barrier is strict, but writes an entry.
func (n *hashicorpNode) confirm(ctx context.Context) error {
	if ctx.Value(barrierKey{}) != nil {
		return n.raft.Barrier(0).Error()
	}
	return n.raft.VerifyLeader().Error()
}

// read works only on the leader, which has applied all writes that it has answered.
func (n *hashicorpNode) read(ctx context.Context, _ int) error {
	if err := n.confirm(ctx); err != nil {
		return hashicorpError(err)
	}
	n.fsm.mu.RLock()
	defer n.fsm.mu.RUnlock()
	return nil
}

func (n *hashicorpNode) leader(int) uint64 {
	_, id := n.raft.LeaderWithID()
	leader, _ := strconv.ParseUint(string(id), 10, 64)
	return leader
}

type hashicorpFSM struct {
	mu sync.RWMutex
	*state
}

func (f *hashicorpFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

func (f *hashicorpFSM) ApplyBatch(logs []*raft.Log) []any {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range logs {
		if l.Type == raft.LogCommand {
			f.apply(l.Data)
		}
	}
	if err := f.commit(logs[len(logs)-1].Index); err != nil {
		panic(err) // an FSM has no other way to fail
	}
	return make([]any, len(logs))
}

func (f *hashicorpFSM) Snapshot() (raft.FSMSnapshot, error) {
	return hashicorpSnapshot(f.snapshot()), nil
}

func (f *hashicorpFSM) Restore(r io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.restore(r)
}

type hashicorpSnapshot func(io.Writer) error

func (s hashicorpSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (hashicorpSnapshot) Release() {}
