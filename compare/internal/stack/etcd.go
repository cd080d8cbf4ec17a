package stack

import (
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"path/filepath"
	"runtime"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2stats"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// Etcd chooses a way to drive etcd's raft. The fastest one depends on the number of clients.
type Etcd struct {
	// Async sets AsyncStorageWrites.
	Async bool
	// Batched puts concurrent proposals into one message. Otherwise each causes an append to each follower.
	Batched bool
}

// etcd takes snapshots only to compact its MemoryStorage. Unlike ours, it never writes them, and deletes no files.
type etcd struct {
	raft.Node
	id        uint64
	wal       *wal.WAL
	storage   *raft.MemoryStorage
	transport *rafthttp.Transport
	state     StateMachine
	requests  *requests
	proposals *queue[*raftpb.Entry] // nil unless Batched

	// Only for the goroutine that applies.
	conf                        *raftpb.ConfState
	appliedIndex, snapshotIndex uint64
	logBytes                    int
}

// Start starts a member.
func (e Etcd) Start(cfg Config) (Member, error) {
	w, err := wal.Create(zap.NewNop(), filepath.Join(cfg.Dir, "wal"), nil)
	if err != nil {
		return nil, err
	}
	n := &etcd{id: cfg.ID, wal: w, storage: raft.NewMemoryStorage(), state: cfg.State, requests: newRequests(cfg)}
	var peers []raft.Peer
	for _, id := range slices.Sorted(maps.Keys(cfg.Members)) {
		peers = append(peers, raft.Peer{ID: id})
	}
	n.Node = raft.StartNode(&raft.Config{ // the defaults of our core
		ID:                       cfg.ID,
		Storage:                  n.storage,
		AsyncStorageWrites:       e.Async,
		ElectionTick:             10,
		HeartbeatTick:            1,
		PreVote:                  true,
		CheckQuorum:              true,
		MaxSizePerMsg:            1 << 20,
		MaxCommittedSizePerReady: 16 << 20,
		MaxInflightMsgs:          256,
		Logger:                   &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}, peers)
	if err := n.startTransport(cfg); err != nil {
		return nil, err
	}
	if e.Batched {
		n.proposals = newQueue[*raftpb.Entry]()
		spawn(func() error { return n.proposals.drain(n.proposeBatch) })
	}
	if e.Async {
		spawn(n.runAsyncLoop)
	} else {
		spawn(n.runLoop)
	}
	return n, nil
}

func (n *etcd) startTransport(cfg Config) error {
	self := types.ID(cfg.ID)
	n.transport = &rafthttp.Transport{
		Logger:      zap.NewNop(),
		ID:          self,
		ClusterID:   1,
		Raft:        n,
		ServerStats: v2stats.NewServerStats(self.String(), self.String()),
		LeaderStats: v2stats.NewLeaderStats(zap.NewNop(), self.String()),
		ErrorC:      make(chan error, 1),
	}
	if err := n.transport.Start(); err != nil {
		return err
	}
	spawn(func() error { return <-n.transport.ErrorC })
	for id, address := range cfg.Members {
		if id != cfg.ID {
			n.transport.AddPeer(types.ID(id), []string{"http://" + address})
		}
	}
	return serve(cfg.Listen, n.transport.Handler())
}

func (n *etcd) Process(ctx context.Context, m *raftpb.Message) error { return n.Step(ctx, m) }

func (n *etcd) IsIDRemoved(uint64) bool { return false }

func (n *etcd) Leader() uint64 { return n.Status().Lead }

func (n *etcd) Write(ctx context.Context, command []byte) error {
	err := n.requests.do(ctx, command, n.propose)
	if errors.Is(err, raft.ErrProposalDropped) {
		return ErrRepeat
	}
	return err
}

func (n *etcd) propose(ctx context.Context, data []byte) error {
	if n.proposals == nil {
		return n.Propose(ctx, data)
	}
	n.proposals.push(&raftpb.Entry{Data: data})
	return nil
}

func (n *etcd) proposeBatch(entries []*raftpb.Entry) error {
	runtime.Gosched() // lets more clients join the batch
	entries = append(entries, n.proposals.takeAll()...)
	return n.Step(context.Background(), &raftpb.Message{Type: raftpb.MsgProp.Enum(), Entries: entries})
}

func (n *etcd) apply(entries []*raftpb.Entry) error {
	for _, e := range entries {
		n.appliedIndex = e.GetIndex()
		n.logBytes += len(e.GetData())
		if e.GetType() == raftpb.EntryNormal {
			n.requests.apply(e.GetTerm(), e.GetData())
			continue
		}
		change := &raftpb.ConfChange{} // the only changes are those of the bootstrap
		if err := proto.Unmarshal(e.GetData(), change); err != nil {
			return err
		}
		n.conf = n.ApplyConfChange(change)
	}
	return nil
}

func (n *etcd) restore(snap *raftpb.Snapshot) error {
	n.appliedIndex = snap.GetMetadata().GetIndex()
	n.snapshotIndex = n.appliedIndex
	n.conf = snap.GetMetadata().GetConfState()
	n.logBytes = 0
	n.requests.expire()
	return n.state.Restore(snap.GetData())
}

// maybeCompact keeps the entries since the previous snapshot, as ours does.
func (n *etcd) maybeCompact() error {
	if n.logBytes < SnapshotBytes {
		return nil
	}
	data, err := n.state.Snapshot()
	if err != nil {
		return err
	}
	if _, err := n.storage.CreateSnapshot(n.appliedIndex, n.conf, data); err != nil && !errors.Is(err, raft.ErrSnapOutOfDate) {
		return err
	}
	if err := n.storage.Compact(n.snapshotIndex); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	n.snapshotIndex = n.appliedIndex
	n.logBytes = 0
	return nil
}
