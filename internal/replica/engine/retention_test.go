package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// retainingLeader leads {1, 2, 3}, and takes a snapshot after each command. It keeps at most five
// commands for a follower: 4,500 bytes, and four times the 200 bytes of a snapshot.
type retainingLeader struct {
	*engineMember
	last uint64 // the last index of the log
}

// newRetainingLeader returns a leader whose followers both have the whole log, up to index 8.
func newRetainingLeader(t *testing.T) *retainingLeader {
	all := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	m := &retainingLeader{engineMember: startEngineMember(t, all, founded(all)), last: 5}
	m.settle()
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
	m.settle()
	m.lead()
	m.acknowledge(2, 3)
	m.engine.cfg.LeastRetained, m.g.snapshots.interval = 4500, 1
	m.runSlow()
	m.commit(3, 2, 3)
	require.EqualValues(t, 7, m.removed(), "the log reaches back to the older snapshot")
	return m
}

func (m *retainingLeader) answer(msg *raftpb.Message) {
	msg.To, msg.Term = 1, 6
	m.in.Frames = append(m.in.Frames, wire.Frame{From: msg.From, Kind: wire.FrameMessage, Message: msg})
	m.settle()
}

// acknowledge says that the followers have the whole log.
func (m *retainingLeader) acknowledge(followers ...uint64) {
	for _, id := range followers {
		m.answer(&raftpb.Message{Type: raftpb.MsgAppResp, From: id, Index: m.last})
	}
}

// commit commits n commands of 1,000 bytes, which only these followers acknowledge.
func (m *retainingLeader) commit(n int, followers ...uint64) {
	for range n {
		c := newCall()
		c.Data = make([]byte, 1000)
		m.in.Calls = append(m.in.Calls, GroupCall{Group: m.g, Call: c})
		m.settle()
		m.last++
		m.acknowledge(followers...)
		require.Equal(m.t, m.last, m.g.Handed())
		m.runSlow()
	}
}

// pass lets ticks pass, in which only member 2 answers.
func (m *retainingLeader) pass(ticks int) {
	for range ticks {
		m.in.Ticked = true
		m.acknowledge(2)
	}
}

// removed returns the last index that was removed from the log.
func (m *retainingLeader) removed() uint64 {
	first, err := m.g.log.FirstIndex()
	require.NoError(m.t, err)
	return first - 1
}

// offered returns the index of the snapshot that member 3 is to receive, or 0.
func (m *retainingLeader) offered() (index uint64) {
	m.g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID == 3 {
			index = p.PendingSnapshot
		}
	})
	return index
}

// beginTransfer lets member 3 fall behind until the leader offers it a snapshot, and returns its index.
func (m *retainingLeader) beginTransfer() uint64 {
	m.commit(6, 2)
	m.g.rn.ReportUnreachable(3)
	m.answer(&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, Index: m.last, Reject: true, RejectHint: m.last - 6})
	require.Equal(m.t, m.last, m.offered())
	return m.last
}

// Member 3 stays at index 8 while the others go on.
func TestLeaderKeepsLogForLaggingFollower(t *testing.T) {
	for _, tt := range []struct {
		name     string
		before   func(*retainingLeader)
		commands int
		removed  uint64
	}{
		{name: "the log begins right after its last entry", commands: 2, removed: 8},
		{name: "just within the limit", commands: 5, removed: 8},
		{name: "beyond the limit", commands: 6, removed: 13},
		{name: "silent", before: func(m *retainingLeader) { m.engine.now += ElectionTicks }, commands: 3, removed: 10},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newRetainingLeader(t)
			if tt.before != nil {
				tt.before(m)
			}
			m.commit(tt.commands, 2)
			assert.Equal(t, tt.removed, m.removed())
		})
	}
}

// The log that was kept for a follower goes without a further command.
func TestLeaderReleasesKeptLog(t *testing.T) {
	for name, tt := range map[string]struct {
		change  func(*retainingLeader)
		removed uint64
	}{
		"the follower catches up":             {func(m *retainingLeader) { m.acknowledge(3) }, 11},
		"the follower is silent for a moment": {func(*retainingLeader) {}, 8},
		"the follower stays silent":           {func(m *retainingLeader) { m.pass(holdTicks) }, 11},
		"its connection breaks":               {func(m *retainingLeader) { m.g.rn.ReportUnreachable(3) }, 8},
		"the disk is full":                    {func(m *retainingLeader) { m.event(func(e *Engine) { e.SetFull(raftlog.ErrFull) }) }, 12},
	} {
		t.Run(name, func(t *testing.T) {
			m := newRetainingLeader(t)
			m.commit(4, 2)
			require.EqualValues(t, 8, m.removed())
			tt.change(m)
			m.pass(3 * ElectionTicks)
			assert.Equal(t, tt.removed, m.removed())
		})
	}
}

func TestLeaderKeepsSnapshotAndLogDuringTransfer(t *testing.T) {
	m := newRetainingLeader(t)
	index := m.beginTransfer()
	m.commit(5, 2)
	assert.Equal(t, index, m.removed())
	assert.Equal(t, index, m.g.snapshots.kept[0].Index, "the file is being sent")
	assert.Equal(t, index, m.offered())

	m.commit(1, 2)
	assert.Equal(t, m.last-1, m.removed())
	assert.Len(t, m.g.snapshots.kept, keptSnapshots)
	assert.NotEqual(t, index, m.offered(), "the log after that snapshot is gone")
}

func TestSnapshotTransferEndsOnLeader(t *testing.T) {
	for name, tt := range map[string]struct {
		kind    wire.Kind // that member 3 sends at each tick, or 0
		refused uint64
		ticks   int
		ends    bool
	}{
		"signs of life":           {kind: wire.FrameFetching, ticks: 2 * fetchTicks},
		"a short silence":         {ticks: fetchTicks - 1},
		"a long silence":          {ticks: fetchTicks + ElectionTicks, ends: true},
		"a broken connection":     {kind: wire.FrameFetchFailed, ticks: 1, ends: true},
		"the file is not correct": {kind: wire.FrameFetchFailed, refused: 1, ticks: 1, ends: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newRetainingLeader(t)
			index := m.beginTransfer()
			for range tt.ticks {
				if m.in.Ticked = true; tt.kind != 0 {
					m.in.Frames = append(m.in.Frames, wire.Frame{From: 3, Kind: tt.kind, Numbers: wire.Numbers{index, tt.refused}})
				}
				m.acknowledge(2)
			}
			assert.Equal(t, tt.ends, m.offered() == 0)
			assert.Equal(t, index-tt.refused, m.g.snapshots.newestWhole().Index, "the next offer")
		})
	}
}

func TestLogIsCutOnlyAtSnapshots(t *testing.T) {
	var r retention
	for index := uint64(10); index <= 30; index += 10 {
		r.grow(100)
		r.saved(&base.SnapshotInfo{Index: index, Size: int64(index), Stateless: index == 30, LogBytes: r.total})
	}
	assert.EqualValues(t, 20, r.state, "a snapshot without state says nothing about the size of the state")
	for index, want := range map[uint64]cut{9: {}, 10: {10, 100}, 19: {10, 100}, 20: {20, 200}, 99: {30, 300}} {
		assert.Equal(t, want, r.before(index), "index %d", index)
	}
	r.replaced(&base.SnapshotInfo{Index: 50, Size: 7})
	r.saved(&base.SnapshotInfo{Index: 40, Stateless: true, LogBytes: 300}) // was begun before the other one arrived
	assert.Equal(t, retention{begin: cut{50, 300}, total: 300, state: 7}, r)
}

func TestLogLimitForFollowers(t *testing.T) {
	for _, tt := range []struct{ interval, state, most int64 }{
		{1 << 20, 0, 64 << 20},
		{100 << 20, 0, 800 << 20},
		{1 << 20, 100 << 20, 464 << 20},
	} {
		g := &Group{node: node{engine: testEngine()}, snapshots: snapshots{interval: tt.interval}, retention: retention{state: tt.state}}
		assert.Equal(t, tt.most, g.retention.mostRetained(&g.node, &g.snapshots), "%+v", tt)
	}
}
