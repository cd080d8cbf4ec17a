package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// consensus has the methods of a *raft.Node that this package uses.
type consensus interface {
	TickN(k int)
	Step(ctx context.Context, m *raftpb.Message) error
	Ready() <-chan raft.Ready
	AckAppend(mark uint64)
	AckApply(index uint64)
	ApplyConfChange(cc raftpb.ConfChangeI) (*raftpb.ConfState, error)
	ProposeIn(ctx context.Context, term uint64, data []byte) error
	ProposeConfChangeIn(ctx context.Context, term uint64, cc raftpb.ConfChangeI) error
	ReadIndex(ctx context.Context) (uint64, error)
	TransferLeadership(ctx context.Context, target uint64) error
	ReportUnreachable(id uint64)
	ReportSnapshot(id uint64, status raft.SnapshotStatus)
	Status() raft.Status
	Done() <-chan struct{}
	Err() error
	Stop()
}

var _ consensus = (*raft.Node)(nil)

// Node is one running member. Its methods may be called from several goroutines.
type Node struct {
	cfg       Config
	log       *slog.Logger
	raft      consensus
	transport Transport

	ids       *kvstore.RequestIDs
	waiting   *waiters
	leader    *leaderWatch
	forwarded forwardedProposals
	// This channel is a lock. It is full while this member makes a membership change.
	changing chan struct{}
	// hasJoined: this member has applied a configuration that contains it.
	hasJoined atomic.Bool
	peers     *peers
	trips     *trips

	counters counters

	toSave  *queue[write]
	toApply *queue[applyItem]
	// toCompact passes the latest request for a compaction to compactLoop.
	toCompact chan cut

	// started is closed after the fields raft, transport and peers are set.
	started chan struct{}
	// This context is canceled when the member stops, whatever the reason.
	running context.Context
	stop    context.CancelCauseFunc
	done    chan struct{}
	err     error
}

// New creates a member from cfg. The member does not run until Start is called.
func New(cfg Config) (*Node, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg:       cfg,
		log:       cfg.Logger.With("member", cfg.ID),
		ids:       kvstore.NewRequestIDs(cfg.ID),
		waiting:   newWaiters(),
		leader:    newLeaderWatch(cfg.ID),
		trips:     newTrips(),
		toSave:    newQueue[write](),
		toApply:   newQueue[applyItem](),
		toCompact: make(chan cut, 1),
		changing:  make(chan struct{}, 1),
		started:   make(chan struct{}),
		done:      make(chan struct{}),
	}
	n.running, n.stop = context.WithCancelCause(context.Background())
	return n, nil
}

// Start starts the member. It must be called once. Messages from peers that arrive before Start
// wait in Process. If Start returns an error, nothing is left running.
func (n *Node) Start(transport Transport) error {
	trim, err := n.measureLog()
	if err != nil {
		return err
	}
	n.transport = transport
	n.peers = newPeers(n.cfg.ID, transport, n.cfg.RemovalGrace, n.log)
	if err := n.introducePeers(); err != nil {
		return err
	}
	node, err := n.startRaft()
	if err != nil {
		return err
	}
	n.run(node, trim)
	return nil
}

// startRaft bootstraps a new cluster, unless the member has data already or joins an existing
// cluster. In those cases, it starts raft from the stored log.
func (n *Node) startRaft() (consensus, error) {
	hs, _, err := n.cfg.Log.InitialState()
	if err != nil {
		return nil, fmt.Errorf("read the term: %w", err)
	}
	n.leader.set(raft.None, hs.GetTerm())
	cfg := &raft.Config{
		ID:      n.cfg.ID,
		Storage: n.cfg.Log,
		Applied: n.cfg.Machine.Applied(),
		Yield:   newCourtesy().letOthersRun,
		Logger:  n.cfg.Logger,
	}
	if n.cfg.Watch != nil {
		n.cfg.Watch(cfg)
	}
	if !n.cfg.Log.IsNew() || len(n.cfg.Bootstrap) == 0 {
		return raft.RestartNode(cfg)
	}
	peers := make([]raft.Peer, len(n.cfg.Bootstrap))
	for i, m := range n.cfg.Bootstrap {
		// The request id is zero, because no request waits for these changes.
		data, err := kvstore.EncodeMembers(kvstore.RequestID{}, kvstore.Member{ID: m.ID, URL: m.URL})
		if err != nil {
			return nil, fmt.Errorf("member %d: %w", m.ID, err)
		}
		peers[i] = raft.Peer{ID: m.ID, Context: data}
	}
	return raft.StartNode(cfg, peers)
}

// run starts the goroutines of the member, and one more that waits until they have ended.
func (n *Node) run(node consensus, trim *trimmer) {
	n.raft = node
	close(n.started)
	group, ctx := errgroup.WithContext(n.running)
	group.Go(func() error { n.tickLoop(ctx); return nil })
	group.Go(func() error { return n.effectLoop(ctx) })
	group.Go(func() error { return n.saveLoop(ctx) })
	group.Go(func() error { return n.applyLoop(ctx, trim) })
	group.Go(func() error { return n.compactLoop(ctx) })
	group.Go(func() error { return n.watchLog(ctx) })
	go func() {
		<-ctx.Done()
		// End the requests in progress now. They must not wait until all goroutines have ended.
		n.stop(context.Cause(ctx))
		n.waiting.stop()
		n.peers.stop()
		node.Stop()
		err := group.Wait()
		if err == nil {
			err = context.Cause(n.running)
		}
		if !errors.Is(err, errStopped) {
			n.err = err
		}
		close(n.done)
	}()
}

// errStopped is the cause of the context Node.running after a call of Stop.
var errStopped = fmt.Errorf("%w: Stop was called", raft.ErrStopped)

// Stop stops the member, and waits until its goroutines have ended. Acknowledged writes are
// durable; others may be lost. Stop the transport before you stop this Node.
func (n *Node) Stop() {
	n.stop(errStopped)
	if n.isStarted() {
		<-n.done
	}
}

func (n *Node) isStarted() bool {
	return notify.IsClosed(n.started)
}

// Done is closed after the member has stopped, because of Stop, a failure or its removal.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns the reason why the member has stopped: ErrRemoved or a failure. It returns nil if the
// reason was a call of Stop. Call Err after Done is closed.
func (n *Node) Err() error { return n.err }

// watchLog returns an error when the storage fails permanently. The other goroutines might not
// notice such a failure.
func (n *Node) watchLog(ctx context.Context) error {
	select {
	case <-n.cfg.Log.Failed():
		return fmt.Errorf("storage: %w", n.cfg.Log.Err())
	case <-ctx.Done():
		return nil
	}
}
