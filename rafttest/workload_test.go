package rafttest_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/program"
)

func TestExampleWorkloadPassesUnderProgram(t *testing.T) {
	tier.LongWithRace(t)
	seeds := tier.Seeds(tier.Size(1, 10))
	p := rafttest.Program{Start: storeBugs{}.start, Workload: storeWorkload(), Seed: seeds[0]}
	if !tier.Full() {
		p.Only = "deposeLeader installSnapshot crashAll"
	}
	p.Check(t, len(seeds))
}

func TestExampleWorkloadFindsItsBugs(t *testing.T) {
	tier.LongWithRace(t)
	const tooLarge = ` messages with 10\d{5} or more bytes of data that never reached .*your transport may limit the size`
	for _, tt := range []struct {
		name string
		bugs storeBugs
		want string // the first possible cause
	}{
		{"appends of up to 64 KiB", storeBugs{limited: raftpb.MsgApp, limit: 64 << 10}, `DeliverEventually: member \d has sent \d+ MsgApp` + tooLarge},
		{"snapshots of up to 1 MiB", storeBugs{limited: raftpb.MsgSnap, limit: 1 << 20}, `DeliverEventually: member \d has sent \d+ MsgSnap` + tooLarge},
		{"a snapshot is merged", storeBugs{merges: true}, `ApplyInOrder: member \d got a Ready.Snapshot .*replaces the whole state`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer program.EmptyPools()
			workload := (*coresim.Workload)(storeWorkload())
			cfg := program.Config{Workload: workload, Only: "installSnapshot installSnapshot", Start: func(s program.Server) (program.Process, error) {
				p, err := tt.bugs.start(rafttest.Server(s))
				return program.Process(p), err
			}}
			for cfg.Seed = range uint64(10) {
				if f := program.Run(t, cfg).Failure; f != nil {
					t.Logf("seed %d: %v", cfg.Seed, f)
					require.NotEmpty(t, f.Suspects)
					assert.Regexp(t, "^your code breaks rule "+tt.want, f.Suspects[0])
					return
				}
			}
			t.Error("all runs have passed")
		})
	}
}

type storeBugs struct {
	// The transport drops messages of the type limited, if they have over limit bytes.
	limited raftpb.MessageType
	limit   int
	merges  bool
}

// storeMember replicates the store of ExampleWorkload.
type storeMember struct {
	rafttest.Server
	bugs    storeBugs
	node    *raft.Node
	disk    *raftlog.Log
	log     *raftlog.Group
	queues  map[uint64]chan *raftpb.Message
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	waiting sync.Map

	conf                *raftpb.ConfState
	applied, snapshotAt uint64

	mu    sync.Mutex
	store *store
}

func (bugs storeBugs) start(s rafttest.Server) (_ rafttest.Process, err error) {
	m := &storeMember{Server: s, bugs: bugs, store: newStore(), queues: map[uint64]chan *raftpb.Message{}}
	if m.disk, err = raftlog.Open(s.Dir, raftlog.Options{FS: s.FS, Synchronous: true, FileSize: 4 * largeValue, Logger: slog.New(slog.DiscardHandler)}); err != nil {
		return rafttest.Process{}, err
	}
	m.log = m.disk.Group(1)
	snapshot, _ := m.log.Snapshot() // there may be none
	m.restore(snapshot)
	cfg := &raft.Config{ID: s.ID, Storage: m.log, Applied: m.applied, HeartbeatTick: 3} // a lost message is repeated at each heartbeat
	s.Watch(cfg)
	if hs, _, _ := m.log.InitialState(); hs.GetTerm() == 0 {
		m.node, err = raft.StartNode(cfg, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}})
	} else {
		m.node, err = raft.RestartNode(cfg)
	}
	if err != nil {
		return rafttest.Process{}, err
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.running.Go(m.accept)
	m.running.Go(m.loop)
	return rafttest.Process{Do: m.do, Query: m.query, Closer: m}, nil
}

func (m *storeMember) Close() error {
	m.node.Stop()
	m.cancel()
	err := m.Listener.Close()
	m.running.Wait()
	return errors.Join(err, m.disk.Close())
}

func (m *storeMember) do(ctx context.Context, command []byte) ([]byte, error) {
	id, result := rand.Text(), make(chan []byte, 1)
	m.waiting.Store(id, result)
	defer m.waiting.Delete(id)
	if err := m.node.Propose(ctx, append([]byte(id+" "), command...)); err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case answer := <-result:
		return answer, nil
	}
}

func (m *storeMember) query(ctx context.Context, key []byte) ([]byte, error) {
	index, err := m.node.ReadIndex(ctx)
	if err == nil {
		err = m.node.WaitApplied(ctx, index)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.store.Query(key), err
}

func (m *storeMember) loop() {
	for ticks := time.Tick(time.Second / 5); ; {
		select {
		case rd, ok := <-m.node.Ready():
			if !ok {
				return
			}
			m.Fail(m.handle(rd))
		case <-ticks:
			m.node.Tick()
		}
	}
}

func (m *storeMember) handle(rd raft.Ready) error {
	for _, msg := range rd.Messages {
		m.send(msg)
	}
	var batch raftlog.Batch
	if err := errors.Join(batch.Save(m.log, rd.Snapshot, rd.Entries, rd.HardState), m.disk.Write(&batch)); err != nil {
		return err
	}
	m.restore(rd.Snapshot)
	for _, e := range rd.CommittedEntries {
		if err := m.apply(e); err != nil {
			return err
		}
	}
	m.node.Advance()
	if m.applied < m.snapshotAt+20 {
		return nil
	}
	m.snapshotAt = m.applied
	var compaction raftlog.Batch
	return errors.Join(compaction.CreateSnapshot(m.log, m.applied, m.conf, m.store.Snapshot()), compaction.Compact(m.log, m.applied), m.disk.Write(&compaction))
}

func (m *storeMember) restore(snapshot *raftpb.Snapshot) {
	if snapshot == nil {
		return
	}
	m.applied, m.snapshotAt, m.conf = snapshot.Metadata.Index, snapshot.Metadata.Index, snapshot.Metadata.ConfState
	m.mu.Lock()
	defer m.mu.Unlock()
	old := maps.Clone(m.store.values)
	m.Fail(m.store.Restore(snapshot.Data))
	if m.bugs.merges {
		maps.Copy(old, m.store.values)
		m.store.values = old
	}
}

func (m *storeMember) apply(e *raftpb.Entry) error {
	m.applied = e.Index
	if change, err := raftpb.DecodeConfChange(e); err == nil {
		m.conf, err = m.node.ApplyConfChange(change)
		return err
	}
	if id, command, found := bytes.Cut(e.Data, []byte(" ")); found {
		m.mu.Lock()
		defer m.mu.Unlock()
		answer := m.store.Apply(command)
		if result, waits := m.waiting.LoadAndDelete(string(id)); waits {
			result.(chan []byte) <- answer
		}
	}
	return nil
}

func (m *storeMember) send(msg *raftpb.Message) {
	if m.queues[msg.To] == nil {
		queue := make(chan *raftpb.Message, 64)
		m.queues[msg.To] = queue
		m.running.Go(func() { m.stream(m.Members[msg.To], queue) })
	}
	select {
	case m.queues[msg.To] <- msg:
	default:
		m.report(msg)
	}
}

// report says that each snapshot has failed, because there are no receipts.
func (m *storeMember) report(msg *raftpb.Message) {
	if msg.Type == raftpb.MsgSnap {
		m.node.ReportSnapshot(msg.To, raft.SnapshotFailure)
	}
}

func (m *storeMember) stream(address string, queue chan *raftpb.Message) {
	var conn net.Conn
	for m.ctx.Err() == nil {
		select {
		case <-m.ctx.Done():
		case msg := <-queue:
			if conn == nil {
				conn = m.dial(address)
			}
			if conn != nil && (msg.Type != m.bugs.limited || m.bugs.limit == 0 || proto.Size(msg) <= m.bugs.limit) {
				if _, err := protodelim.MarshalTo(conn, msg); err != nil {
					conn.Close()
					conn = nil
				}
			}
			m.report(msg)
		}
	}
}

func (m *storeMember) dial(address string) net.Conn {
	conn, err := m.Dial(m.ctx, address)
	if err != nil {
		return nil
	}
	context.AfterFunc(m.ctx, func() { conn.Close() })
	return conn
}

func (m *storeMember) accept() {
	for conn, err := m.Listener.Accept(); err == nil; conn, err = m.Listener.Accept() {
		m.running.Go(m.receiver(conn))
	}
}

func (m *storeMember) receiver(conn net.Conn) func() {
	return func() {
		defer context.AfterFunc(m.ctx, func() { conn.Close() })()
		defer conn.Close()
		in, unlimited := bufio.NewReader(conn), protodelim.UnmarshalOptions{MaxSize: -1}
		for msg := new(raftpb.Message); unlimited.UnmarshalFrom(in, msg) == nil; msg = new(raftpb.Message) {
			_ = m.node.Step(m.ctx, msg) // it fails only after Stop
		}
	}
}
