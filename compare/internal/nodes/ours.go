package nodes

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

type ourStorage struct {
	*raft.MemoryStorage
	disk disk
}

func (s ourStorage) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := s.MemoryStorage.Entries(lo, hi, maxBytes)
	s.disk.read(lo, len(entries))
	return entries, err
}

type ourMember struct {
	*raft.Node
	id      uint64
	cluster *cluster
	storage ourStorage
}

func startOurs(c *cluster, id uint64, commands [][]byte) (member, error) {
	storage := ourStorage{raft.NewMemoryStorage(), disk{c, id}}
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}}
	last := uint64(1)
	var entries []*raftpb.Entry
	for _, command := range commands {
		last++
		entries = append(entries, &raftpb.Entry{Term: 1, Index: last, Data: command})
	}
	if err := storage.Save(snapshot, entries, &raftpb.HardState{Term: 1, Commit: last}); err != nil {
		return nil, err
	}
	node, err := raft.RestartNode(&raft.Config{
		ID:                        id,
		Storage:                   storage,
		Applied:                   last,
		BackgroundFetch:           c.onRead != nil,
		MaxInflightMsgs:           ourLimits.messages,
		MaxSizePerMsg:             ourLimits.append,
		MaxInflightBytes:          ourLimits.window,
		DisableProposalForwarding: true,
		// By default, timeouts follow from the id and the log, so all these clusters would draw the same ones.
		Rand: rand.New(rand.NewPCG(rand.Uint64(), id)),
	})
	return &ourMember{Node: node, id: id, cluster: c, storage: storage}, err
}

func (m *ourMember) propose(ctx context.Context, command []byte) error {
	if err := m.Propose(ctx, command); !errors.Is(err, raft.ErrProposalDropped) {
		return err
	}
	return nil
}

func (m *ourMember) step(ctx context.Context, message any) {
	_ = m.Step(ctx, message.(*raftpb.Message)) // a refused message is like a lost one
}

func (m *ourMember) term() uint64 { return m.Status().Term }

func (m *ourMember) readIndex(ctx context.Context) (uint64, error) { return m.ReadIndex(ctx) }

func (m *ourMember) handleReadys(ctx context.Context) error {
	err := receive(ctx, m.Ready(), m.handle)
	return errors.Join(err, m.Err())
}

func (m *ourMember) handle(rd raft.Ready) error {
	if rd.SoftState != nil && rd.SoftState.RaftState == raft.StateLeader {
		m.cluster.leader.Store(m.id)
	}
	for _, msg := range rd.Messages {
		m.cluster.send(m.id, msg.To, msg, func() int { return raftpb.MessageSize(msg) })
	}
	for _, e := range rd.CommittedEntries {
		m.cluster.apply(m.id, e.Index, e.Data)
	}
	if err := m.storage.Save(nil, rd.Entries, rd.HardState); err != nil {
		return err
	}
	if rd.MustSync {
		time.Sleep(m.cluster.syncTime)
	}
	m.Advance()
	return nil
}
