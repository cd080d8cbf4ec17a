package nodes

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"sync"
	"time"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type etcdStorage struct {
	*etcd.MemoryStorage
	disk disk
}

func (s etcdStorage) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := s.MemoryStorage.Entries(lo, hi, maxBytes)
	s.disk.read(lo, len(entries))
	return entries, err
}

type etcdMember struct {
	etcd.Node
	id      uint64
	cluster *cluster
	storage etcdStorage
	leads   bool

	mu       sync.Mutex
	lastRead uint64
	reads    map[uint64]chan uint64 // the waiting calls, by the number of their read
}

func (l limits) startEtcd(c *cluster, id uint64, commands [][]byte) (member, error) {
	storage := etcdStorage{etcd.NewMemoryStorage(), disk{c, id}}
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(uint64(1)), Term: new(uint64(1)),
		ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}, AutoLeave: new(false)},
	}}
	last := uint64(1)
	var entries []*raftpb.Entry
	for _, command := range commands {
		last++
		entries = append(entries, &raftpb.Entry{Term: new(uint64(1)), Index: new(last), Data: command})
	}
	hard := &raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(0)), Commit: new(last)}
	if err := errors.Join(storage.ApplySnapshot(snapshot), storage.Append(entries), storage.SetHardState(hard)); err != nil {
		return nil, err
	}
	node := etcd.RestartNode(&etcd.Config{
		ID:                        id,
		Storage:                   storage,
		Applied:                   last,
		MaxSizePerMsg:             l.append,
		MaxInflightBytes:          l.window,
		DisableProposalForwarding: true,
		Logger:                    &etcd.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		// These are the defaults of our core.
		ElectionTick:             10,
		HeartbeatTick:            1,
		PreVote:                  true,
		CheckQuorum:              true,
		MaxCommittedSizePerReady: 16 << 20,
		MaxInflightMsgs:          l.messages,
	})
	return &etcdMember{Node: node, id: id, cluster: c, storage: storage, reads: map[uint64]chan uint64{}}, nil
}

func (m *etcdMember) propose(ctx context.Context, command []byte) error {
	if err := m.Propose(ctx, command); !errors.Is(err, etcd.ErrProposalDropped) {
		return err
	}
	return nil
}

func (m *etcdMember) step(ctx context.Context, message any) {
	_ = m.Step(ctx, message.(*raftpb.Message)) // a refused message is like a lost one
}

func (m *etcdMember) term() uint64 { return m.Status().GetTerm() }

func (m *etcdMember) readIndex(ctx context.Context) (uint64, error) {
	answer := make(chan uint64, 1)
	m.mu.Lock()
	m.lastRead++
	number := m.lastRead
	m.reads[number] = answer
	m.mu.Unlock()
	if err := m.ReadIndex(ctx, binary.BigEndian.AppendUint64(nil, number)); err != nil {
		return 0, err
	}
	select {
	case index := <-answer:
		return index, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (m *etcdMember) answer(read etcd.ReadState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	number := binary.BigEndian.Uint64(read.RequestCtx)
	if answer, waits := m.reads[number]; waits {
		answer <- read.Index
		delete(m.reads, number)
	}
}

func (m *etcdMember) handleReadys(ctx context.Context) error {
	return receive(ctx, m.Ready(), m.handle)
}

// handle syncs as late as it may. So a leader's followers and its client do not wait for its sync.
func (m *etcdMember) handle(rd etcd.Ready) error {
	if rd.SoftState != nil {
		m.leads = rd.RaftState == etcd.StateLeader
		if m.leads {
			m.cluster.leader.Store(m.id)
		}
	}
	if m.leads {
		m.send(rd.Messages)
	}
	for _, e := range rd.CommittedEntries {
		m.cluster.apply(m.id, e.GetIndex(), e.GetData())
	}
	for _, read := range rd.ReadStates {
		m.answer(read)
	}
	if err := m.save(rd); err != nil {
		return err
	}
	if !m.leads {
		m.send(rd.Messages)
	}
	m.Advance()
	return nil
}

func (m *etcdMember) send(messages []*raftpb.Message) {
	for _, msg := range messages {
		m.cluster.send(m.id, msg.GetTo(), msg, func() int { return proto.Size(msg) })
	}
}

func (m *etcdMember) save(rd etcd.Ready) error {
	err := m.storage.Append(rd.Entries)
	if err == nil && !etcd.IsEmptyHardState(rd.HardState) {
		err = m.storage.SetHardState(rd.HardState)
	}
	if rd.MustSync {
		time.Sleep(m.cluster.syncTime)
	}
	return err
}
