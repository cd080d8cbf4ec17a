//go:build slow

package rafttest_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
)

// watchedTest collects what Watch reports.
type watchedTest struct {
	testing.TB
	end    func()
	failed bool

	mu           sync.Mutex
	errors, logs []string
}

func (w *watchedTest) Cleanup(f func()) { w.end = f }
func (w *watchedTest) Failed() bool     { return w.failed }

func (w *watchedTest) Errorf(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.errors = append(w.errors, fmt.Sprintf(format, args...))
}

func (w *watchedTest) Logf(format string, args ...any) {
	w.logs = append(w.logs, fmt.Sprintf(format, args...))
}

// firstError returns "" if there is none.
func (w *watchedTest) firstError() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(w.errors[:min(1, len(w.errors))], "")
}

// rawCluster is a watched cluster without goroutines. Tests replace its parts by wrong or unusual ones.
type rawCluster struct {
	t       *testing.T
	reports *watchedTest
	watch   func(*raft.Config)
	members map[uint64]*rawMember
	// carry is the transport. It gets a copy of each message.
	carry func(*raftpb.Message) []*raftpb.Message
	// cut is a member that reaches no other.
	cut uint64
	// logged has the errors that the cores have logged.
	logged   strings.Builder
	commands int
}

type rawMember struct {
	*raft.RawNode
	t       *testing.T
	disk    *raft.MemoryStorage
	applied uint64
	conf    *raftpb.ConfState
	// handle does the work of a Ready, except for sending.
	handle func(*rawMember, raft.Ready)
}

var threePeers = []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}

// ownStorage hides from Watch that the storage is a MemoryStorage.
func ownStorage(cfg *raft.Config) { cfg.Storage = struct{ raft.Storage }{cfg.Storage} }

func only(m *raftpb.Message) []*raftpb.Message { return []*raftpb.Message{m} }

func newRawCluster(t *testing.T) *rawCluster {
	reports := &watchedTest{TB: t}
	return &rawCluster{t: t, reports: reports, watch: rafttest.Watch(reports), members: map[uint64]*rawMember{}, carry: only}
}

// bootstrap starts three members, of which 1 leads.
func (c *rawCluster) bootstrap(adjust ...func(*raft.Config)) {
	for _, p := range threePeers {
		require.NoError(c.t, c.start(p.ID, raft.NewMemoryStorage(), adjust...).Bootstrap(threePeers))
	}
	c.elect()
}

func (c *rawCluster) elect() {
	c.settle()
	require.NoError(c.t, c.members[1].Campaign())
	c.tick(1)
}

// start leaves the member out if the core refuses its Config.
func (c *rawCluster) start(id uint64, disk *raft.MemoryStorage, adjust ...func(*raft.Config)) *rawMember {
	m := &rawMember{t: c.t, disk: disk, handle: (*rawMember).handleSerially}
	snapshot, _ := disk.Snapshot() // there may be none
	m.restore(snapshot)
	cfg := &raft.Config{ID: id, Storage: disk, Applied: m.applied}
	cfg.Logger = slog.New(slog.NewTextHandler(&c.logged, &slog.HandlerOptions{Level: slog.LevelError}))
	for _, f := range adjust {
		f(cfg)
	}
	c.watch(cfg)
	delete(c.members, id)
	var err error
	if m.RawNode, err = raft.NewRawNode(cfg); err == nil {
		c.members[id] = m
	}
	return m
}

func (c *rawCluster) restart(id uint64, adjust ...func(*raft.Config)) *rawMember {
	return c.start(id, c.members[id].disk, adjust...)
}

func (c *rawCluster) settle() {
	for busy := true; busy; {
		busy = false
		for _, id := range slices.Sorted(maps.Keys(c.members)) {
			if m := c.members[id]; m.HasReady() && c.reports.firstError() == "" {
				rd, err := m.Ready()
				require.NoError(c.t, err)
				c.send(rd.Messages)
				m.handle(m, rd)
				busy = true
			}
		}
	}
}

func (c *rawCluster) send(messages []*raftpb.Message) {
	for _, m := range messages {
		if to := c.members[m.To]; to != nil && m.To != c.cut && m.From != c.cut {
			for _, carried := range c.carry(proto.CloneOf(m)) {
				_ = to.Step(carried) // some tests send wrong messages
			}
		}
		if m.Type == raftpb.MsgSnap {
			c.members[m.From].ReportSnapshot(m.To, raft.SnapshotFailure)
		}
	}
}

func (c *rawCluster) tick(n int) {
	for range n {
		for _, m := range c.members {
			m.Tick()
		}
		c.settle()
	}
}

// propose proposes n commands at once.
func (c *rawCluster) propose(id uint64, n int) {
	for range n {
		c.commands++
		require.NoError(c.t, c.members[id].Propose(fmt.Append(nil, "command ", c.commands)))
	}
	c.settle()
}

func (c *rawCluster) change(kind raftpb.ConfChangeType, id uint64) {
	require.NoError(c.t, c.members[1].ProposeConfChange(&raftpb.ConfChange{Type: kind, NodeId: id}))
	c.tick(1)
}

// overwrite makes member 1 append five entries, which a new leader replaces by one.
func (c *rawCluster) overwrite() {
	c.cut = 1
	c.propose(1, 5)
	c.tick(60)
	c.cut = 0
	c.tick(3)
}

// appendTo gives a member the entries from first to last of member 1, with a commit index. It bypasses the cut, and the
// checks of the transport.
func (c *rawCluster) appendTo(id, first, last, commit uint64) {
	entries, err := c.members[1].disk.Entries(first-1, last+1, raft.NoLimit)
	require.NoError(c.t, err)
	const unwatched = 9
	require.NoError(c.t, c.members[id].Step(&raftpb.Message{
		Type: raftpb.MsgApp, From: unwatched, To: id, Term: entries[0].Term + 1,
		Index: first - 1, LogTerm: entries[0].Term, Entries: entries[1:], Commit: commit,
	}))
	c.settle()
}

// sendSnapshot makes member 3 need a snapshot.
func (c *rawCluster) sendSnapshot() {
	c.cut = 3
	c.propose(1, 3)
	c.members[1].compact()
	c.cut = 0
	c.tick(5)
}

func (m *rawMember) handleSerially(rd raft.Ready) {
	m.save(rd)
	m.apply(rd)
	m.Advance()
}

func (m *rawMember) save(rd raft.Ready) {
	require.NoError(m.t, m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
}

func (m *rawMember) restore(snapshot *raftpb.Snapshot) {
	if snapshot != nil {
		m.applied, m.conf = snapshot.Metadata.Index, snapshot.Metadata.ConfState
	}
}

// apply skips entries that the member has applied before.
func (m *rawMember) apply(rd raft.Ready) {
	m.restore(rd.Snapshot)
	for _, e := range rd.CommittedEntries {
		if change, err := raftpb.DecodeConfChange(e); err == nil && e.Index > m.applied {
			m.conf, err = m.ApplyConfChange(change)
			require.NoError(m.t, err)
		}
		m.applied = max(m.applied, e.Index)
	}
}

func (m *rawMember) compact() { m.snapshot(m.applied, m.conf, m.applied) }

func (m *rawMember) snapshot(index uint64, conf *raftpb.ConfState, compactTo uint64) {
	_, err := m.disk.CreateSnapshot(index, conf, nil)
	require.NoError(m.t, err)
	require.NoError(m.t, m.disk.Compact(compactTo))
}

func (m *rawMember) editHardState(edit func(*raftpb.HardState)) {
	hs, _, err := m.disk.InitialState()
	require.NoError(m.t, err)
	edit(hs)
	m.disk.SetHardState(hs)
}
