package realparts

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// command is the data of a normal entry. Its ID is random, and so unique across members and restarts.
type command struct{ ID, Key, Value string }

// state is the data of a snapshot.
type state struct {
	Values    map[string]string
	Addresses map[uint64]string // of the current members
}

// machine is the state machine. Only the loop changes its state, so the loop may read it without the mutex.
type machine struct {
	mu sync.Mutex
	state
	applied uint64
	conf    *raftpb.ConfState
	// done says, for each command that a client awaits, whether it is applied.
	done map[string]bool
	// changed is closed and replaced at each change.
	changed chan struct{}
}

func newMachine() *machine {
	empty := state{Values: map[string]string{}, Addresses: map[uint64]string{}}
	return &machine{state: empty, done: map[string]bool{}, changed: make(chan struct{})}
}

// advance makes a change that leads to the state at index.
func (m *machine) advance(index uint64, change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
	m.applied = index
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *machine) restore(snap *raftpb.Snapshot) error {
	var restored state
	if err := json.Unmarshal(snap.Data, &restored); err != nil {
		return err
	}
	m.advance(snap.Metadata.Index, func() {
		m.state = restored
		m.conf = snap.Metadata.ConfState
	})
	return nil
}

func (m *machine) applyCommand(e *raftpb.Entry) error {
	if len(e.Data) == 0 { // a leader's first entry
		m.advance(e.Index, func() {})
		return nil
	}
	var c command
	if err := json.Unmarshal(e.Data, &c); err != nil {
		return err
	}
	m.advance(e.Index, func() {
		m.Values[c.Key] = c.Value
		if _, awaited := m.done[c.ID]; awaited {
			m.done[c.ID] = true
		}
	})
	return nil
}

func (m *machine) applyConfChange(e *raftpb.Entry, node *raft.Node) error {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	conf, err := node.ApplyConfChange(cc)
	if errors.Is(err, raft.ErrConfChangeRefused) { // on all members alike
		m.advance(e.Index, func() {})
		return nil
	}
	if err != nil {
		return err
	}
	m.advance(e.Index, func() {
		m.conf = conf
		for _, change := range cc.AsV2().Changes {
			if change.Type == raftpb.ConfChangeRemoveNode {
				delete(m.Addresses, change.NodeId)
			} else {
				m.Addresses[change.NodeId] = string(cc.AsV2().Context)
			}
		}
	})
	return nil
}

// track adds a command to m.done, until forget is called.
func (m *machine) track(id string) (forget func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done[id] = false
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.done, id)
	}
}

// await waits for a condition, which it calls with the mutex held.
func (m *machine) await(ctx context.Context, stopped <-chan struct{}, holds func() bool) error {
	for {
		m.mu.Lock()
		ok, changed := holds(), m.changed
		m.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-stopped:
			return raft.ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
