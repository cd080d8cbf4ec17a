package core

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// server is a RawNode on raftlog, for the tests of the manual's recipes.
type server struct {
	*raft.RawNode
	t     *testing.T
	cfg   raft.Config
	fs    *memfs.FS
	log   *raftlog.Log
	group *raftlog.Group

	state   string // all applied commands, joined
	applied uint64
	conf    *raftpb.ConfState

	down    bool               // it gets no ticks or messages
	instead raftpb.ConfChangeI // if set, it replaces the changes after the bootstrap
	err     error
	reads   []raft.ReadState
}

// reboot cuts the power, opens the log, and restores its snapshot.
func (s *server) reboot() {
	s.fs = s.fs.Clone()
	s.fs.PowerFailure(nil, 0)
	log, err := raftlog.Open("log", raftlog.Options{
		FS: s.fs, FileSize: 64 << 10, Synchronous: true, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = log.Close() })
	s.log, s.group = log, log.Group(1)
	snap, err := s.group.Snapshot()
	if err != nil {
		require.ErrorIs(s.t, err, raft.ErrSnapshotTemporarilyUnavailable)
	}
	s.restore(snap)
}

func (s *server) restore(snap *raftpb.Snapshot) {
	s.state = string(snap.GetData())
	s.applied = snap.GetMetadata().GetIndex()
	s.conf = snap.GetMetadata().GetConfState()
}

func (s *server) startOn(storage raft.Storage) {
	cfg := s.cfg
	cfg.Storage = storage
	if _, reports := storage.(raft.AppliedStorage); !reports {
		cfg.Applied = s.applied
	}
	s.RawNode, s.err = raft.NewRawNode(&cfg)
	require.NoError(s.t, s.err)
	s.down = false
}

func (s *server) restart() {
	s.reboot()
	s.startOn(s.group)
}

func (s *server) save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hard *raftpb.HardState) error {
	var b raftlog.Batch
	require.NoError(s.t, b.Save(s.group, snap, entries, hard))
	return s.log.Write(&b)
}

func (s *server) snapshot() error {
	var b raftlog.Batch
	if err := b.CreateSnapshot(s.group, s.applied, s.conf, []byte(s.state)); err != nil {
		return err
	}
	return s.log.Write(&b)
}

func (s *server) compact(index uint64) {
	var b raftlog.Batch
	require.NoError(s.t, b.Compact(s.group, index))
	require.NoError(s.t, s.log.Write(&b))
}

func (s *server) snapshotAndCompact() {
	require.NoError(s.t, s.snapshot())
	s.compact(s.applied)
}

// handleReady returns the messages to send.
func (s *server) handleReady() []*raftpb.Message {
	rd, err := s.Ready()
	if err != nil {
		s.down, s.err = true, err
		return nil
	}
	require.NoError(s.t, s.save(rd.Snapshot, rd.Entries, rd.HardState))
	if rd.Snapshot != nil {
		s.restore(rd.Snapshot)
	}
	for _, e := range rd.CommittedEntries {
		s.apply(e)
	}
	s.reads = append(s.reads, rd.ReadStates...)
	s.Advance()
	return rd.Messages
}

func (s *server) apply(e *raftpb.Entry) {
	s.applied = e.Index
	if e.Type == raftpb.EntryNormal {
		s.state += strings.TrimSpace(string(e.Data)) // spaces fill only the log
		return
	}
	change, err := raftpb.DecodeConfChange(e)
	require.NoError(s.t, err)
	if s.instead != nil && e.Term > 1 && !change.AsV2().LeavesJoint() {
		change = s.instead
	}
	conf, err := s.ApplyConfChange(change)
	if err != nil {
		require.ErrorIs(s.t, err, raft.ErrConfChangeRefused)
		return
	}
	s.conf = conf
}

// deployment connects servers, and takes an operator's steps.
type deployment struct {
	t       *testing.T
	cfg     raft.Config
	servers []*server
	send    func(*raftpb.Message) // deliver, unless a test replaces it
}

// deploy returns three voters that have applied "a". The first one leads.
func deploy(t *testing.T, cfg raft.Config) (d *deployment, one, two, three *server) {
	d = &deployment{t: t, cfg: cfg}
	d.send = d.deliver
	for id := range uint64(3) {
		require.NoError(t, d.startEmpty(id+1).Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}))
	}
	d.settle()
	require.NoError(t, d.servers[0].Campaign())
	d.write("a")
	return d, d.servers[0], d.servers[1], d.servers[2]
}

func (d *deployment) startEmpty(id uint64) *server {
	s := &server{t: d.t, cfg: d.cfg, fs: memfs.New()}
	s.cfg.ID = id
	s.restart()
	d.servers = append(d.servers, s)
	return s
}

func (d *deployment) running() []*server {
	return slices.DeleteFunc(slices.Clone(d.servers), func(s *server) bool { return s.down })
}

func (d *deployment) deliver(m *raftpb.Message) {
	status := raft.SnapshotFailure
	for _, s := range d.running() {
		if s.cfg.ID == m.To && s.Step(m) == nil {
			status = raft.SnapshotFinish
		}
	}
	for _, s := range d.running() {
		if s.cfg.ID == m.From && m.Type == raftpb.MsgSnap {
			s.ReportSnapshot(m.To, status)
		}
	}
}

func (d *deployment) settle() {
	for busy := true; busy; {
		busy = false
		for _, s := range d.running() {
			if !s.HasReady() {
				continue
			}
			busy = true
			for _, m := range s.handleReady() {
				d.send(m)
			}
		}
	}
}

func (d *deployment) tick(n int) {
	for range n {
		for _, s := range d.running() {
			s.Tick()
		}
		d.settle()
	}
}

// leader waits until a running server leads.
func (d *deployment) leader() *server {
	for range 1000 {
		d.tick(1)
		for _, s := range d.running() {
			if s.Status().RaftState == raft.StateLeader {
				return s
			}
		}
	}
	require.FailNow(d.t, "no leader")
	return nil
}

func (d *deployment) write(command string) {
	require.NoError(d.t, d.leader().Propose([]byte(command)))
	d.tick(3)
}

// change returns once the change has settled.
func (d *deployment) change(cc raftpb.ConfChangeI) {
	require.NoError(d.t, d.leader().ProposeConfChange(cc))
	d.write("")
	require.True(d.t, d.leader().Status().ConfigSettled)
}

// add makes an empty server a voter, in place of any given servers.
func (d *deployment) add(id uint64, replaced ...*server) {
	d.startEmpty(id)
	d.change(simple(raftpb.ConfChangeAddLearnerNode, id))
	require.Contains(d.t, responding(d.leader().Status(), 3), id)
	steps := []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode, NodeId: id}}
	for _, s := range replaced {
		steps = append(steps, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: s.cfg.ID})
	}
	d.change(&raftpb.ConfChangeV2{Changes: steps})
	for _, s := range replaced {
		s.down = true
	}
}

func (d *deployment) replaceChangesBy(cc raftpb.ConfChangeI) {
	for _, s := range d.servers {
		s.instead = cc
	}
}

func simple(kind raftpb.ConfChangeType, id uint64) raftpb.ConfChangeI {
	return &raftpb.ConfChange{Type: kind, NodeId: id}
}

// requireDurable cuts the power of all running servers. They must then accept a write, and agree.
func (d *deployment) requireDurable(state string, voters ...uint64) {
	d.t.Helper()
	servers := d.running()
	for _, s := range servers {
		s.restart()
	}
	d.write(".")
	for _, s := range servers {
		require.Equal(d.t, state+".", s.state, "member %d", s.cfg.ID)
		require.Equal(d.t, voters, s.Status().Config.Voters, "member %d", s.cfg.ID)
	}
}

// The function below is a copy from example_status_test.go. A test in internal/testing/repotests keeps them equal.

// responding returns the leader, and the members that have responded to it within maxSilence
// ticks. It returns nil if s is not the status of a leader.
func responding(s raft.Status, maxSilence uint64) (ids []uint64) {
	for _, p := range s.Progress {
		if p.ID == s.ID || p.Match > 0 && s.PeerSilence[p.ID] <= maxSilence {
			ids = append(ids, p.ID)
		}
	}
	return ids
}
