package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// The tests set the fields of the fakes before the member uses them, and read them after
// synctest.Wait. Fields that change while the member uses them have the type guarded.

// guarded is a value that several goroutines use at the same time.
type guarded[T any] struct {
	mu    sync.Mutex
	value T
}

func (g *guarded[T]) get() T {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.value
}

func (g *guarded[T]) set(value T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.value = value
}

type journal struct{ guarded[[]string] }

func (j *journal) add(event string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.value = append(j.value, event)
}

// fakeRaft replaces raft. The test supplies its Readys and answers.
type fakeRaft struct {
	journal *journal
	ready   chan raft.Ready
	done    chan struct{}
	err     error
	stop    sync.Once

	pause    atomic.Int64 // the time that TickN takes
	propose  func(ctx context.Context, term uint64, data []byte) error
	change   func(ctx context.Context, cc raftpb.ConfChangeI) error
	read     func(ctx context.Context) (uint64, error)
	transfer func(ctx context.Context, target uint64) error
	conf     *raftpb.ConfState
	confErr  error
	status   guarded[raft.Status]

	ticks     []int
	acked     uint64
	stepped   []*raftpb.Message
	snapshots []raft.SnapshotStatus
}

func (f *fakeRaft) TickN(k int) {
	f.ticks = append(f.ticks, k)
	time.Sleep(time.Duration(f.pause.Load()))
}

func (f *fakeRaft) Step(_ context.Context, m *raftpb.Message) error {
	f.stepped = append(f.stepped, m)
	return nil
}

func (f *fakeRaft) Ready() <-chan raft.Ready { return f.ready }

func (f *fakeRaft) AckAppend(uint64) { f.journal.add("ack append") }

func (f *fakeRaft) AckApply(index uint64) {
	f.acked = index
	f.journal.add("ack apply")
}

func (f *fakeRaft) ApplyConfChange(raftpb.ConfChangeI) (*raftpb.ConfState, error) {
	f.journal.add("apply conf change")
	return f.conf, f.confErr
}

func (f *fakeRaft) ProposeIn(ctx context.Context, term uint64, data []byte) error {
	return f.propose(ctx, term, data)
}

func (f *fakeRaft) ProposeConfChangeIn(ctx context.Context, _ uint64, cc raftpb.ConfChangeI) error {
	return f.change(ctx, cc)
}

func (f *fakeRaft) ReadIndex(ctx context.Context) (uint64, error) { return f.read(ctx) }

func (f *fakeRaft) TransferLeadership(ctx context.Context, target uint64) error {
	return f.transfer(ctx, target)
}

func (f *fakeRaft) ReportUnreachable(uint64) {}

func (f *fakeRaft) ReportSnapshot(_ uint64, status raft.SnapshotStatus) {
	f.snapshots = append(f.snapshots, status)
}

func (f *fakeRaft) Status() raft.Status   { return f.status.get() }
func (f *fakeRaft) Done() <-chan struct{} { return f.done }
func (f *fakeRaft) Err() error            { return f.err }
func (f *fakeRaft) Stop()                 { f.stop.Do(func() { close(f.done) }) }

// fakeLog is a log in memory. The test can make writes block or fail.
type fakeLog struct {
	*raft.MemoryStorage
	journal *journal
	failed  chan struct{}
	failure error

	gate      chan struct{} // if set, Save waits until it is closed
	saveErr   error
	saves     []raft.Ready
	compacted []uint64
}

func (f *fakeLog) Save(rd raft.Ready) error {
	if f.gate != nil {
		<-f.gate
	}
	if f.saveErr != nil {
		return f.saveErr
	}
	if rd.Snapshot != nil {
		f.journal.add("save snapshot")
	} else {
		f.journal.add("save")
	}
	f.saves = append(f.saves, rd)
	return nil
}

func (f *fakeLog) Compact(index uint64) error {
	f.compacted = append(f.compacted, index)
	return f.saveErr
}

func (f *fakeLog) IsNew() bool             { return true }
func (f *fakeLog) Failed() <-chan struct{} { return f.failed }
func (f *fakeLog) Err() error              { return f.failure }

// fakeMachine replaces the state machine. The test supplies the results of entries.
type fakeMachine struct {
	journal  *journal
	gate     chan struct{} // if set, Apply waits until it is closed
	applyErr error
	results  func(e *raftpb.Entry) (kvstore.Result, bool)
	value    string

	members guarded[[]kvstore.Member]
	conf    guarded[*raftpb.ConfState]
	removed guarded[uint64] // the id for which WasRemoved returns true

	mu      sync.Mutex
	applied uint64
	moved   chan struct{} // closed when the applied index changes
}

func (f *fakeMachine) Apply(
	entries []*raftpb.Entry, applyConf func(raftpb.ConfChangeI) (*raftpb.ConfState, error),
) ([]kvstore.Result, error) {
	if f.gate != nil {
		<-f.gate
	}
	if f.applyErr != nil {
		return nil, f.applyErr
	}
	var all []kvstore.Result
	for _, e := range entries {
		if e.Type == raftpb.EntryConfChange {
			cc, err := raftpb.DecodeConfChange(e)
			if err != nil {
				return nil, err
			}
			conf, err := applyConf(cc)
			if err != nil {
				return nil, err
			}
			f.conf.set(conf)
		}
		if f.results == nil {
			continue
		}
		if res, ok := f.results(e); ok {
			all = append(all, res)
		}
	}
	f.journal.add("apply")
	f.setApplied(entries[len(entries)-1].Index)
	return all, nil
}

func (f *fakeMachine) setApplied(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = index
	close(f.moved)
	f.moved = make(chan struct{})
}

func (f *fakeMachine) Applied() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied
}

func (f *fakeMachine) WaitApplied(ctx context.Context, index uint64) error {
	for {
		f.mu.Lock()
		applied, moved := f.applied, f.moved
		f.mu.Unlock()
		if applied >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *fakeMachine) Get([]byte, func(int) error) (api.Value, error) {
	if f.value == "" {
		return api.Value{}, kvstore.ErrNotFound
	}
	return api.Value{Data: []byte(f.value)}, nil
}

func (f *fakeMachine) List(kvstore.ListRequest) (kvstore.List, error) { return kvstore.List{}, nil }
func (f *fakeMachine) Members() ([]kvstore.Member, error)             { return f.members.get(), nil }
func (f *fakeMachine) ConfState() *raftpb.ConfState                   { return f.conf.get() }
func (f *fakeMachine) WasRemoved(id uint64) (bool, error)             { return f.removed.get() == id, nil }

func (f *fakeMachine) OpenSnapshot() (*kvstore.SnapshotReader, error) {
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// ReceiveSnapshot refuses every snapshot as out of date.
func (f *fakeMachine) ReceiveSnapshot(*raftpb.SnapshotMetadata, io.Reader) error {
	return raft.ErrSnapOutOfDate
}

// fakeTransport records its peers, and the receivers of messages.
type fakeTransport struct {
	peers  map[uint64]string
	sentTo []uint64
	away   guarded[uint64] // a member without a connection
}

func newFakeTransport() *fakeTransport { return &fakeTransport{peers: map[uint64]string{}} }

func (f *fakeTransport) Send(msgs []*raftpb.Message) {
	for _, m := range msgs {
		f.sentTo = append(f.sentTo, m.To)
	}
}

func (f *fakeTransport) SendSnapshot(*raftpb.Message, io.ReadCloser, int64) {
	panic("the fake machine has no snapshots")
}

func (f *fakeTransport) AddPeer(id uint64, url string) error {
	f.peers[id] = url
	return nil
}

func (f *fakeTransport) RemovePeer(id uint64)     { delete(f.peers, id) }
func (f *fakeTransport) Connected(id uint64) bool { return f.away.get() != id }

// bench is a Node with fake parts.
type bench struct {
	*Node
	journal   *journal
	raft      *fakeRaft
	log       *fakeLog
	machine   *fakeMachine
	transport *fakeTransport
}

var errUnexpected = errors.New("not expected by this test")

// onBench runs a test in virtual time, on a member with fake parts. The cluster has three members.
// The member stops at the end of the test.
func onBench(t *testing.T, cfg Config, test func(t *testing.T, b *bench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newBench(t, cfg)) })
}

func benchCase(t *testing.T, name string, test func(t *testing.T, b *bench)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { onBench(t, Config{}, test) })
}

func newBench(t *testing.T, cfg Config) *bench {
	t.Helper()
	j := &journal{}
	b := &bench{
		journal: j,
		raft: &fakeRaft{
			journal:  j,
			ready:    make(chan raft.Ready),
			done:     make(chan struct{}),
			propose:  func(context.Context, uint64, []byte) error { return errUnexpected },
			change:   func(context.Context, raftpb.ConfChangeI) error { return errUnexpected },
			read:     func(context.Context) (uint64, error) { return 0, errUnexpected },
			transfer: func(context.Context, uint64) error { return errUnexpected },
		},
		log:       &fakeLog{MemoryStorage: raft.NewMemoryStorage(), journal: j, failed: make(chan struct{})},
		machine:   &fakeMachine{journal: j, moved: make(chan struct{})},
		transport: newFakeTransport(),
	}
	b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2, 3}})
	b.machine.members.set(membersAt(1, 2, 3))
	cfg.ID, cfg.Log, cfg.Machine = 1, b.log, b.machine
	node := must.Do(New(cfg))
	b.Node = node
	trim := must.Do(node.measureLog())
	node.transport = b.transport
	node.peers = newPeers(1, b.transport, node.cfg.RemovalGrace, node.log)
	require.NoError(t, node.introducePeers())
	node.run(b.raft, trim)
	t.Cleanup(b.Stop)
	return b
}

// handle passes a Ready to the member, and waits until all goroutines are idle.
func (b *bench) handle(rd raft.Ready) {
	b.raft.ready <- rd
	synctest.Wait()
}

func membersAt(ids ...uint64) (members []kvstore.Member) {
	for _, id := range ids {
		members = append(members, kvstore.Member{ID: id, URL: fmt.Sprint("http://h:", id)})
	}
	return members
}

func entries(lo, hi uint64) []*raftpb.Entry {
	var all []*raftpb.Entry
	for i := lo; i <= hi; i++ {
		all = append(all, &raftpb.Entry{Index: i, Term: 1, Data: []byte("x")})
	}
	return all
}

// begin calls a function on another goroutine. The channel gets the result.
func begin(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	return done
}
