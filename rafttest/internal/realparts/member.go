package realparts

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

const tickInterval = 100 * time.Millisecond

// Config describes a member. All fields but Join and Watch are required.
type Config struct {
	ID uint64
	// Members has the addresses of the initial members, and of this one.
	Members map[uint64]string
	// Join is set for a member that Add will add.
	Join bool
	// The member closes these three, also if Start fails.
	Listener  net.Listener
	Transport Transport
	Database  Database
	// SnapshotEvery is the number of entries between snapshots.
	SnapshotEvery uint64
	// Fail gets the errors after which the member cannot go on.
	Fail func(error)
	// Watch is for tests: see rafttest.Watch.
	Watch func(*raft.Config)
}

// Member is a running member of a replicated map.
type Member struct {
	cfg     Config
	log     Log
	machine *machine
	node    *raft.Node
	peers   *peers
	// snapshotIndex belongs to the loop.
	snapshotIndex uint64

	stop         context.CancelFunc
	loop, server sync.WaitGroup
}

// Start starts a member from the data in its Database.
func Start(cfg Config) (*Member, error) {
	m := &Member{cfg: cfg, log: Log{cfg.Database}, machine: newMachine()}
	m.peers = &peers{address: cfg.Members[cfg.ID], transport: cfg.Transport, queues: map[uint64]chan *raftpb.Message{}}
	m.learnAddresses(cfg.Members)
	node, err := m.startNode()
	if err != nil {
		return nil, errors.Join(err, cfg.Listener.Close(), cfg.Transport.Close(), cfg.Database.Close())
	}
	m.node = node
	m.peers.node = node

	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	m.loop.Go(func() { m.report(m.run(ctx)) })
	m.server.Go(func() { m.report(cfg.Transport.Serve(cfg.Listener, m.peers.receive)) })
	return m, nil
}

func (m *Member) startNode() (*raft.Node, error) {
	snap, err := m.log.Snapshot()
	if err == nil {
		err = m.restore(snap)
	}
	if err != nil && !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		return nil, err
	}
	last, err := m.log.LastIndex()
	if err != nil {
		return nil, err
	}
	cfg := &raft.Config{ID: m.cfg.ID, Storage: m.log, Applied: m.machine.applied}
	if m.cfg.Watch != nil {
		m.cfg.Watch(cfg)
	}
	if last > 0 || m.cfg.Join {
		return raft.RestartNode(cfg)
	}
	var initial []raft.Peer
	for _, id := range slices.Sorted(maps.Keys(m.cfg.Members)) {
		initial = append(initial, raft.Peer{ID: id, Context: []byte(m.cfg.Members[id])})
	}
	return raft.StartNode(cfg, initial)
}

// Close stops the member. It closes the Database last, because the Node reads it.
func (m *Member) Close() error {
	m.stop()
	m.loop.Wait()
	m.peers.senders.Wait()
	err := m.cfg.Transport.Close()
	m.server.Wait()
	return errors.Join(err, m.log.Close())
}

func (m *Member) report(err error) {
	if err != nil {
		m.cfg.Fail(err)
	}
}

func (m *Member) run(ctx context.Context) error {
	defer m.node.Stop()
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			m.node.Tick()
		case rd, ok := <-m.node.Ready():
			if !ok {
				return m.node.Err()
			}
			if err := m.handle(ctx, rd); err != nil {
				return err
			}
		}
	}
}

func (m *Member) handle(ctx context.Context, rd raft.Ready) error {
	for _, message := range rd.Messages {
		m.peers.send(ctx, message)
	}
	if err := m.log.SaveReady(rd); err != nil {
		return err
	}
	if rd.Snapshot != nil {
		if err := m.restore(rd.Snapshot); err != nil {
			return err
		}
	}
	for _, e := range rd.CommittedEntries {
		if err := m.apply(e); err != nil {
			return err
		}
	}
	m.node.Advance()
	return m.maybeCompact()
}

func (m *Member) restore(snap *raftpb.Snapshot) error {
	if err := m.machine.restore(snap); err != nil {
		return err
	}
	m.snapshotIndex = snap.Metadata.Index
	m.learnAddresses(m.machine.Addresses)
	return nil
}

func (m *Member) apply(e *raftpb.Entry) error {
	if e.Type == raftpb.EntryNormal {
		return m.machine.applyCommand(e)
	}
	if err := m.machine.applyConfChange(e, m.node); err != nil {
		return err
	}
	m.learnAddresses(m.machine.Addresses)
	return nil
}

func (m *Member) learnAddresses(addresses map[uint64]string) {
	for id, address := range addresses {
		m.peers.addresses.Store(id, address)
	}
}

// maybeCompact keeps some entries before the snapshot, for followers that lag a little.
func (m *Member) maybeCompact() error {
	if m.machine.applied-m.snapshotIndex < m.cfg.SnapshotEvery {
		return nil
	}
	if err := m.saveSnapshot(); err != nil {
		return err
	}
	return m.log.Compact(m.snapshotIndex - m.cfg.SnapshotEvery/4)
}

func (m *Member) saveSnapshot() error {
	data, err := json.Marshal(m.machine.state)
	if err != nil {
		return err
	}
	m.snapshotIndex = m.machine.applied
	return m.log.SaveSnapshot(m.snapshotIndex, m.machine.conf, data)
}
