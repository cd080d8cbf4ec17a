package stack

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// maxInFlight limits the bytes of the commands that one member waits for, as in examples/kv.
const maxInFlight = 8 << 20

// ours follows loop.go, save.go and apply.go of examples/kv, which explain the steps. Change them together.
// It never restarts, so it omits the steps that only matter after a crash during a membership change or a restore.
// It also omits those for a full disk: it does not limit a batch, and writes a snapshot and its compaction with one sync.
type ours struct {
	raft      *raft.Node
	disk      *raftlog.Log
	log       *raftlog.Group
	transport transport
	state     StateMachine

	term     atomic.Uint64
	requests *requests
	inFlight *semaphore.Weighted

	toSave, toApply *queue[raft.Ready]
	snapshots       chan snapshot

	// Only for the saver.
	batch raftlog.Batch

	// Only for the applier.
	conf                        *raftpb.ConfState
	appliedIndex, snapshotIndex uint64
	logBytes                    int
}

type snapshot struct {
	index, previous uint64
	conf            *raftpb.ConfState
	data            []byte
}

// Ours starts a member with raft.Node, raftlog and rafthttp.
func Ours(cfg Config) (Member, error) { return startOurs(cfg, overHTTP) }

// OursOnGRPC is like Ours, with raftgrpc.
func OursOnGRPC(cfg Config) (Member, error) { return startOurs(cfg, overGRPC) }

func startOurs(cfg Config, over carrier) (Member, error) {
	disk, err := raftlog.Open(cfg.Dir, raftlog.Options{ID: cfg.ID})
	if err != nil {
		return nil, err
	}
	n := &ours{
		disk:      disk,
		log:       disk.Group(1),
		state:     cfg.State,
		requests:  newRequests(cfg),
		inFlight:  semaphore.NewWeighted(maxInFlight),
		toSave:    newQueue[raft.Ready](),
		toApply:   newQueue[raft.Ready](),
		snapshots: make(chan snapshot),
	}
	var peers []raft.Peer
	for _, id := range slices.Sorted(maps.Keys(cfg.Members)) {
		peers = append(peers, raft.Peer{ID: id})
	}
	n.raft, err = raft.StartNode(&raft.Config{
		ID: cfg.ID, Storage: n.log, Yield: runtime.Gosched, FollowerCommit: true, BackgroundFetch: true,
	}, peers)
	if err != nil {
		return nil, err
	}
	if n.transport, err = over.connect(cfg, n.raft); err != nil {
		return nil, err
	}
	spawn(n.runLoop)
	spawn(n.runSaver)
	spawn(func() error { return n.toApply.drain(n.applyReadys) })
	return n, nil
}

func (n *ours) Leader() uint64 { return n.raft.Status().Lead }

func (n *ours) Write(ctx context.Context, command []byte) error {
	size := int64(len(command))
	if err := n.inFlight.Acquire(ctx, size); err != nil {
		return err
	}
	defer n.inFlight.Release(size)
	err := n.requests.do(ctx, command, n.propose)
	if errors.Is(err, raft.ErrProposalDropped) {
		return ErrRepeat
	}
	return err
}

func (n *ours) propose(ctx context.Context, data []byte) error {
	return n.raft.ProposeIn(ctx, n.term.Load(), data)
}

func (n *ours) runLoop() error {
	ticks := time.Tick(tick)
	for {
		select {
		case <-ticks:
			n.raft.Tick()
		case rd, ok := <-n.raft.Ready():
			if !ok {
				return n.raft.Err()
			}
			n.dispatch(rd)
		}
	}
}

func (n *ours) dispatch(rd raft.Ready) {
	n.transport.Send(rd.Messages)
	if rd.HardState != nil {
		n.term.Store(rd.HardState.Term)
	}
	if rd.Snapshot != nil || len(rd.Entries) > 0 || rd.HardState != nil {
		n.toSave.push(rd)
	}
	if rd.Snapshot != nil || len(rd.CommittedEntries) > 0 {
		n.toApply.push(rd)
	}
}

func (n *ours) runSaver() (err error) {
	for err == nil {
		select {
		case <-n.toSave.pushed:
			err = n.saveReadys()
		case snap := <-n.snapshots:
			err = n.saveSnapshot(snap)
		}
	}
	return err
}

func (n *ours) saveReadys() error {
	readys := n.toSave.takeAll()
	if len(readys) == 0 {
		return nil
	}
	mustSync := false
	for _, rd := range readys {
		if err := n.batch.Save(n.log, rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
		mustSync = mustSync || rd.MustSync
	}
	if mustSync {
		if err := n.sync(); err != nil {
			return err
		}
	}
	n.raft.AckAppend(readys[len(readys)-1].Mark)
	return nil
}

func (n *ours) saveSnapshot(snap snapshot) error {
	if err := n.saveReadys(); err != nil {
		return err
	}
	err := n.batch.CreateSnapshot(n.log, snap.index, snap.conf, snap.data)
	if errors.Is(err, raft.ErrSnapOutOfDate) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := n.batch.Compact(n.log, snap.previous); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return n.sync()
}

func (n *ours) sync() error {
	defer n.batch.Reset()
	return n.disk.Write(&n.batch)
}

func (n *ours) applyReadys(readys []raft.Ready) error {
	for _, rd := range readys {
		if rd.Snapshot != nil {
			if err := n.restore(rd.Snapshot); err != nil {
				return err
			}
		}
		for _, e := range rd.CommittedEntries {
			if err := n.applyEntry(e); err != nil {
				return err
			}
		}
		n.raft.AckApply(n.appliedIndex)
	}
	if n.logBytes >= SnapshotBytes {
		return n.takeSnapshot()
	}
	return nil
}

func (n *ours) applyEntry(e *raftpb.Entry) error {
	n.appliedIndex = e.Index
	n.logBytes += len(e.Data)
	if e.Type == raftpb.EntryNormal {
		n.requests.apply(e.Term, e.Data)
		return nil
	}
	change, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	n.conf, err = n.raft.ApplyConfChange(change)
	return err
}

func (n *ours) restore(snap *raftpb.Snapshot) error {
	n.conf = snap.Metadata.ConfState
	n.appliedIndex = snap.Metadata.Index
	n.snapshotIndex = n.appliedIndex
	n.logBytes = 0
	n.requests.expire()
	return n.state.Restore(snap.Data)
}

func (n *ours) takeSnapshot() error {
	data, err := n.state.Snapshot()
	if err != nil {
		return err
	}
	snap := snapshot{index: n.appliedIndex, previous: n.snapshotIndex, conf: n.conf, data: data}
	n.snapshotIndex = n.appliedIndex
	n.logBytes = 0
	go func() { n.snapshots <- snap }()
	return nil
}
