package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

const tick = 50 * time.Millisecond

var errUnknown = errors.New("no answer in time, but the write may still take effect")

// node joins the core with a log, a transport and the store.
type node struct {
	raft      *raft.Node
	disk      *raftlog.Log
	log       *raftlog.Group
	transport *rafthttp.Transport
	adapter   *rafthttp.NodeAdapter
	store     *store
	waiting   sync.Map // a chan error for each command.ID

	conf                          *raftpb.ConfState // the members at store.applied
	id, snapshotAt, snapshotEvery uint64
}

// openNode continues from the member's directory, or begins a new one. After an error, the process must end.
func openNode(id uint64, cfg config) (*node, error) {
	dir := filepath.Join(cfg.dir, fmt.Sprint(id))
	disk, err := raftlog.Open(dir, raftlog.Options{ID: id})
	if err != nil {
		return nil, err
	} else if disk.ID() != id {
		return nil, fmt.Errorf("%s belongs to member %d", dir, disk.ID())
	}
	n := &node{id: id, disk: disk, log: disk.Group(1), store: newStore(), snapshotEvery: max(1, cfg.snapshotEvery)}
	snapshot, err := n.log.Snapshot()
	if err != nil && !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) { // that means: none yet
		return nil, err
	}
	n.raft, err = startRaft(&raft.Config{ID: id, Storage: n.log, Applied: snapshot.GetMetadata().GetIndex(), Logger: slog.Default()}, cfg)
	if err != nil {
		return nil, err
	}
	n.adapter = rafthttp.ForNode(n.raft)
	n.transport, err = rafthttp.New(rafthttp.Config{
		ID: id, ClusterID: 1, Raft: n.adapter, AdvertiseURL: "http://" + cfg.members[id],
		AdmitPeer: func(uint64, string) bool { return true }, // it may have joined while this member was down
		OnRemoved: func(uint64) { slog.Warn("this member was removed from the cluster", "id", id) },
	})
	if err != nil {
		return nil, err
	}
	for peer, address := range cfg.members {
		n.connect(peer, address)
	}
	return n, n.restore(snapshot)
}

func startRaft(core *raft.Config, cfg config) (*raft.Node, error) {
	stored, _, err := core.Storage.InitialState()
	if err != nil {
		return nil, err
	} else if stored.GetTerm() > 0 || cfg.join {
		return raft.RestartNode(core)
	}
	var founders []raft.Peer
	for id, address := range cfg.members {
		founders = append(founders, raft.Peer{ID: id, Context: []byte(address)})
	}
	return raft.StartNode(core, founders)
}

// write returns nil once this member has applied a command.
func (n *node) write(ctx context.Context, c command) error {
	c.ID = rand.Text()
	data, _ := json.Marshal(c) // this type cannot fail
	result := make(chan error, 1)
	n.waiting.Store(c.ID, result)
	defer n.waiting.Delete(c.ID)
	// Only a dropped proposal is in no log. Any other might be applied twice if it were repeated.
	for errors.Is(n.raft.Propose(ctx, data), raft.ErrProposalDropped) {
		if err := pause(ctx); err != nil {
			return errors.New("no leader has taken the write, so it has no effect: does a majority run?")
		}
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return errUnknown
	}
}

// read sees each write that was answered before, on any member.
func (n *node) read(ctx context.Context, read func(*state)) error {
	index, err := n.raft.ReadIndex(ctx)
	if err != nil {
		return err
	}
	return n.store.readAt(ctx, index, read)
}

func pause(ctx context.Context) error {
	time.Sleep(tick)
	return ctx.Err()
}

// run is the loop. Another goroutine writes, so heartbeats go on while the disk is slow.
func (n *node) run() error {
	ticks := time.Tick(tick)
	var next []raft.Ready // they will share one sync
	busy, done := false, make(chan error, 1)
	for {
		select {
		case <-ticks:
			n.raft.Tick()
		case rd, ok := <-n.raft.Ready():
			if !ok {
				return n.raft.Err()
			}
			n.transport.Send(rd.Messages) // those that must wait for the disk come in a later Ready
			next = append(next, rd)
		case err := <-done:
			if err != nil {
				return err
			}
			busy = false
		}
		if readys := next; !busy && len(readys) > 0 {
			busy, next = true, nil
			go func() { done <- n.storeAndApply(readys) }()
		}
	}
}

func (n *node) storeAndApply(readys []raft.Ready) error {
	var batch raftlog.Batch
	for _, rd := range readys {
		if err := batch.Save(n.log, rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
	}
	if batch.Size() > 0 {
		if err := n.disk.Write(&batch); err != nil {
			return err
		}
	}
	n.raft.AckAppend(readys[len(readys)-1].Mark)
	for _, rd := range readys {
		if err := n.restore(rd.Snapshot); err != nil {
			return err
		}
		for _, e := range rd.CommittedEntries {
			if err := n.store.advance(e.Index, func(s *state) error { return n.apply(s, e) }); err != nil {
				return err
			}
		}
	}
	n.raft.AckApply(n.store.applied)
	return n.snapshotIfDue()
}

func (n *node) apply(s *state, e *raftpb.Entry) error {
	if e.Type != raftpb.EntryNormal {
		return n.applyChange(s, e)
	} else if len(e.Data) == 0 { // such as the first entry of a leader
		return nil
	}
	var c command
	if err := json.Unmarshal(e.Data, &c); err != nil {
		return err
	}
	refusal := s.apply(c)
	if result, found := n.waiting.LoadAndDelete(c.ID); found {
		result.(chan error) <- refusal
	}
	return nil
}

// snapshotIfDue keeps the log since the previous snapshot, for followers that lag a little.
func (n *node) snapshotIfDue() error {
	if n.store.applied-n.snapshotAt < n.snapshotEvery {
		return nil
	}
	data, _ := json.Marshal(n.store.state) // this type cannot fail
	var batch raftlog.Batch
	if err := batch.CreateSnapshot(n.log, n.store.applied, n.conf, data); err != nil {
		return err
	}
	if err := batch.Compact(n.log, n.snapshotAt); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	n.snapshotAt = n.store.applied
	return n.disk.Write(&batch)
}

func (n *node) restore(snapshot *raftpb.Snapshot) error {
	if snapshot == nil {
		return nil
	}
	n.snapshotAt = snapshot.Metadata.Index
	return n.store.advance(n.snapshotAt, func(s *state) error {
		*s = state{}
		err := json.Unmarshal(snapshot.Data, s)
		n.setMembers(s, snapshot.Metadata.ConfState)
		return err
	})
}
