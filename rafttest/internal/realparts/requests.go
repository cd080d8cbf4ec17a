package realparts

import (
	"context"
	"crypto/rand"
	"encoding/json"

	"github.com/raft/raft/raftpb"
)

// Put sets a key to a value, both in UTF-8. After an error other than raft.ErrProposalDropped, the outcome is unknown.
func (m *Member) Put(ctx context.Context, key, value string) error {
	id := rand.Text()
	data, err := json.Marshal(command{ID: id, Key: key, Value: value})
	if err != nil {
		return err
	}
	forget := m.machine.track(id)
	defer forget()
	if err := m.node.Propose(ctx, data); err != nil {
		return err
	}
	return m.await(ctx, func() bool { return m.machine.done[id] })
}

// Get is a linearizable read. A missing key has the empty value.
func (m *Member) Get(ctx context.Context, key string) (string, error) {
	index, err := m.node.ReadIndex(ctx)
	if err != nil {
		return "", err
	}
	if err := m.await(ctx, func() bool { return m.machine.applied >= index }); err != nil {
		return "", err
	}
	m.machine.mu.Lock()
	defer m.machine.mu.Unlock()
	return m.machine.Values[key], nil
}

// Add adds a voter that was started with Config.Join.
func (m *Member) Add(ctx context.Context, id uint64, address string) error {
	cc := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id, Context: []byte(address)}
	if err := m.node.ProposeConfChange(ctx, cc); err != nil {
		return err
	}
	return m.await(ctx, func() bool { return m.machine.Addresses[id] == address })
}

// Remove removes a member.
func (m *Member) Remove(ctx context.Context, id uint64) error {
	cc := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: id}
	if err := m.node.ProposeConfChange(ctx, cc); err != nil {
		return err
	}
	return m.await(ctx, func() bool { return m.machine.Addresses[id] == "" })
}

func (m *Member) await(ctx context.Context, holds func() bool) error {
	return m.machine.await(ctx, m.node.Done(), holds)
}
