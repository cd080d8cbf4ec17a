package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// The rest of the reserved room is for votes and compactions.
func TestDiskFullFollowerAcceptsOnlyItsAllowance(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	for range 2 { // each time that the disk becomes full
		m.engine.SetFull(raftlog.ErrFull)
		for _, tt := range []struct {
			size     int
			accepted bool
		}{{fullAllowance / 2, true}, {fullAllowance/2 + 1, false}, {fullAllowance / 2, true}, {1, false}, {0, true}} {
			last := m.g.rn.BasicStatus().LastIndex
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: last, LogTerm: 5, Entries: []*raftpb.Entry{
				{Term: 5, Index: last + 1, Data: make([]byte, tt.size)},
			}})
			m.settle()
			require.Equal(t, tt.accepted, m.g.rn.BasicStatus().LastIndex > last, "%d bytes", tt.size)
		}
		m.engine.SetFull(nil)
	}
}

// One of two voters is enough to prevent a commit.
func TestDiskFullOnFollowerMakesLeaderRefuse(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	m.lead()
	m.in.Frames = append(m.in.Frames, known(wire.Frame{From: 2, Kind: wire.FrameAlive, Numbers: wire.Numbers{0, 0, aliveShares | aliveFull}}, 0))
	m.settle()
	c := newCall()
	m.in.Calls = append(m.in.Calls, GroupCall{Group: m.g, Call: c})
	m.settle()
	assert.ErrorIs(t, c.Err, base.ErrNoEffect)
	assert.ErrorIs(t, c.Err, base.ErrFull)
	assert.ErrorContains(t, c.Err, "members [2]")
}
