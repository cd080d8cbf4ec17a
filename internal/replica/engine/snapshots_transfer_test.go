package engine

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// announce offers the member a snapshot in a term. It returns the file that the member begins to fetch, or nil.
func (m *engineMember) announce(term, index uint64) (wanted *base.SnapshotInfo) {
	meta := &raftpb.SnapshotMetadata{Index: index, Term: 5, ConfState: m.g.members.Conf}
	msg := &raftpb.Message{Type: raftpb.MsgSnap, Snapshot: &raftpb.Snapshot{Metadata: meta}}
	m.receive(msg)
	msg.Term, m.effects = term, nil
	m.settle()
	for _, e := range m.effects {
		if e, ok := e.(FetchSnapshot); ok {
			wanted = e.Info
		}
	}
	return wanted
}

func TestSnapshotIsFetchedOnlyIfNeeded(t *testing.T) {
	fetching := func(m *engineMember) { require.NotNil(m.t, m.announce(5, 100)) }
	failed := func(err error) func(*engineMember) {
		return func(m *engineMember) { m.engine.Fetched(m.g, m.announce(5, 100), nil, err) }
	}
	for name, tt := range map[string]struct {
		before      func(*engineMember)
		term, index uint64
		fetches     bool
	}{
		"after the commit index":       {nil, 5, 4, true},
		"at the commit index":          {nil, 5, 3, false},
		"from a former leader":         {nil, 4, 100, false},
		"the same offer again":         {fetching, 5, 100, false},
		"an older one of that leader":  {fetching, 5, 99, false},
		"a newer one of that leader":   {fetching, 5, 101, true},
		"an older one of a new leader": {fetching, 6, 99, true},
		"after a broken connection":    {failed(io.ErrUnexpectedEOF), 5, 100, true},
		"soon after the disk failed":   {failed(base.ErrSnapshotNotStored), 5, 100, false},
		"the disk is full":             {func(m *engineMember) { m.engine.SetFull(raftlog.ErrFull) }, 5, 100, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			m.append(3)
			if tt.before != nil {
				tt.before(m)
			}
			assert.Equal(t, tt.fetches, m.announce(tt.term, tt.index) != nil)
		})
	}
}

// The leader stops offering a file only if the fault is in that file.
func TestSnapshotFailureIsReportedToLeader(t *testing.T) {
	for err, refused := range map[error]uint64{base.ErrSnapshotCorrupt: 1, wire.ErrRefused: 1, base.ErrSnapshotNotStored: 0, io.ErrUnexpectedEOF: 0} {
		m := newEngineMember(t)
		m.append(3)
		wanted := m.announce(5, 100)
		m.event(func(e *Engine) { e.Fetched(m.g, wanted, nil, err) })
		f := m.sent(&m.in, 2)
		assert.Equal(t, wire.FrameFetchFailed, f.Kind, err)
		assert.Equal(t, wire.Numbers{100, refused}, f.Numbers, err)
	}
}

func TestSnapshotTransferOutlivesTheOneItReplaces(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	first, second := m.announce(5, 100), m.announce(5, 200)
	m.event(func(e *Engine) {
		e.Fetched(m.g, first, nil, io.ErrUnexpectedEOF)
		e.Fetched(m.g, second, &base.SnapshotInfo{Index: 200, Term: 5, Members: m.g.members}, nil)
	})
	m.settle()
	require.EqualValues(t, 200, m.g.Handed())
}

// Otherwise a crash could leave the machine's database with the new state, beside the old log.
func TestSnapshotIsInstalledOnlyAfterTheLogIsSynced(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	wanted := m.announce(5, 100)
	m.event(func(e *Engine) {
		e.Fetched(m.g, wanted, &base.SnapshotInfo{Index: 100, Term: 5, Members: m.g.members}, nil)
	})
	for range 3 {
		m.step()
		m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
	}
	require.EqualValues(t, 3, m.g.Handed())
	m.settle()
	require.EqualValues(t, 100, m.g.Handed())
}
