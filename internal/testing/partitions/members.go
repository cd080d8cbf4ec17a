package partitions

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Member is a member with its storage. Only a leader is asked to propose.
type Member interface {
	// Tick advances the member's clock.
	Tick()
	// Propose proposes a small command.
	Propose()
	// ProposeAndTick proposes, and ticks before the next Ready.
	ProposeAndTick()
	// Step delivers a message.
	Step(Message)
	// Flush handles Readys until none is left.
	Flush(send func(Message)) State
	// Stop ends the member after a run.
	Stop()
}

// Message is a message of the library that all members run.
type Message interface {
	// GetTo returns the receiver's id.
	GetTo() uint64
}

// State is the part of a member's status that decides the outcome.
type State struct {
	Leads        bool
	Term, Commit uint64
}

// Start starts a member of a new cluster.
type Start func(t testing.TB, id uint64, voters []uint64, seed uint64) Member

var command = []byte("x")

// Check is like require.NoError, but cheap enough for each message.
func Check(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

// configure completes a Config, and returns its storage.
func configure(t testing.TB, cfg *raft.Config, id uint64, voters []uint64, seed uint64) *raft.MemoryStorage {
	disk := raft.NewMemoryStorage()
	first := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: voters}}
	Check(t, disk.Save(&raftpb.Snapshot{Metadata: first}, nil, &raftpb.HardState{Term: 1, Commit: 1}))
	cfg.ID, cfg.Storage = id, disk
	cfg.ElectionTick, cfg.MaxInflightMsgs = ElectionTick, MaxInflightMsgs
	cfg.Rand = rand.New(rand.NewPCG(seed, id))
	return disk
}

// RawNodes starts each member as a raft.RawNode with these options.
func RawNodes(options raft.Config) Start {
	return func(t testing.TB, id uint64, voters []uint64, seed uint64) Member {
		cfg := options
		disk := configure(t, &cfg, id, voters, seed)
		rn, err := raft.NewRawNode(&cfg)
		Check(t, err)
		return &rawMember{t: t, rn: rn, disk: disk}
	}
}

type rawMember struct {
	t    testing.TB
	rn   *raft.RawNode
	disk *raft.MemoryStorage
	// fetches end at the next call of Flush.
	fetches []raft.Fetch
}

func (m *rawMember) Tick()            { m.rn.Tick() }
func (m *rawMember) Propose()         { Check(m.t, m.rn.Propose(command)) }
func (m *rawMember) Step(msg Message) { Check(m.t, m.rn.Step(msg.(*raftpb.Message))) }
func (m *rawMember) Stop()            { Check(m.t, m.rn.CheckInvariants()) }

func (m *rawMember) ProposeAndTick() {
	m.Propose()
	m.Tick()
}

func (m *rawMember) Flush(send func(Message)) State {
	for _, f := range m.fetches {
		Check(m.t, m.rn.Fetched(f.Do(m.disk)))
	}
	for m.rn.HasReady() {
		rd, err := m.rn.Ready()
		Check(m.t, err)
		Check(m.t, m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
		for _, msg := range rd.Messages {
			send(msg)
		}
		m.rn.Advance()
	}
	m.fetches = m.rn.TakeFetches()
	s := m.rn.BasicStatus()
	return State{Leads: s.RaftState == raft.StateLeader, Term: s.Term, Commit: s.Commit}
}

// Nodes starts each member as a raft.Node with these options. It needs a bubble of testing/synctest.
func Nodes(options raft.Config) Start {
	return func(t testing.TB, id uint64, voters []uint64, seed uint64) Member {
		m := &nodeMember{t: t, resume: make(chan struct{})}
		cfg := options
		cfg.Yield = m.yield
		m.disk = configure(t, &cfg, id, voters, seed)
		var err error
		m.node, err = raft.RestartNode(&cfg)
		Check(t, err)
		return m
	}
}

type nodeMember struct {
	t     testing.TB
	node  *raft.Node
	disk  *raft.MemoryStorage
	state State
	// If hold is set, the Node's goroutine waits for resume when a call wakes it next.
	hold   atomic.Bool
	resume chan struct{}
}

func (m *nodeMember) Tick()            { m.node.Tick() }
func (m *nodeMember) Propose()         { Check(m.t, m.node.Propose(m.t.Context(), command)) }
func (m *nodeMember) Step(msg Message) { Check(m.t, m.node.Step(m.t.Context(), msg.(*raftpb.Message))) }
func (m *nodeMember) Stop()            { m.node.Stop() }

func (m *nodeMember) yield() {
	if m.hold.Swap(false) {
		<-m.resume
	}
}

// ProposeAndTick holds the Node's goroutine meanwhile, as a busy processor might. Otherwise the
// goroutine would mostly prepare a Ready between the two.
func (m *nodeMember) ProposeAndTick() {
	m.hold.Store(true)
	m.node.AckApply(1) // only wakes the goroutine
	synctest.Wait()
	m.Propose()
	m.Tick()
	m.resume <- struct{}{}
}

func (m *nodeMember) Flush(send func(Message)) State {
	for {
		synctest.Wait()
		select {
		case rd := <-m.node.Ready():
			Check(m.t, m.node.Err())
			m.handle(rd, send)
		default:
			return m.state
		}
	}
}

func (m *nodeMember) handle(rd raft.Ready, send func(Message)) {
	Check(m.t, m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
	for _, msg := range rd.Messages {
		send(msg)
	}
	if s := rd.SoftState; s != nil {
		m.state.Leads = s.RaftState == raft.StateLeader
	}
	if s := rd.HardState; s != nil {
		m.state.Term, m.state.Commit = s.Term, s.Commit
	}
	m.node.Advance()
}
