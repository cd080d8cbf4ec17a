package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestLeaderBalanceSurplus(t *testing.T) {
	for _, tt := range []struct {
		name       string
		own, other load
		want       uint64
	}{
		{"even", load{leads: 5}, load{leads: 5}, 0},
		{"one more cannot be shared", load{leads: 6}, load{leads: 5}, 0},
		{"two more", load{leads: 7}, load{leads: 5}, 1},
		{"many more", load{leads: 1000}, load{leads: 200}, 200},
		{"fewer", load{leads: 1}, load{leads: 5}, 0},
		{"a slow disk", load{leads: 3, write: 50_000}, load{leads: 9, write: 1000}, 3},
		{"slow disks on both", load{leads: 3, write: 50_000}, load{leads: 9, write: 40_000}, 0},
		{"the other disk is slow", load{leads: 9, write: 1000}, load{leads: 0, write: 50_000}, 0},
		{"the other host closes", load{leads: 9, write: 1000}, load{leads: 0, write: closing}, 0},
		{"both hosts close", load{leads: 9, write: closing}, load{leads: 9, write: closing}, 0},
		{"slower, but fast enough", load{leads: 3, write: 5000}, load{leads: 3, write: 100}, 0},
	} {
		assert.Equal(t, tt.want, tt.own.surplus(tt.other), tt.name)
	}
}

func TestLeaderResignsToBestVoter(t *testing.T) {
	const even, slow = 1000, 10 * slowWrite
	for name, c := range map[string]struct {
		change func(e *Engine, second, third *neighbour)
		want   uint64
	}{
		"leads fewer groups": {func(_ *Engine, second, _ *neighbour) { second.load.leads++ }, 3},
		"higher priority":    {func(e *Engine, _, third *neighbour) { e.priorities[3], third.load.leads = 1, 2*even }, 3},
		"disk is not slow":   {func(_ *Engine, second, _ *neighbour) { second.load = load{write: slow} }, 3},
		"disk is not full":   {func(e *Engine, _, third *neighbour) { e.priorities[3], third.full = 1, true }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			members := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
			m := startEngineMember(t, members, founded(members))
			m.settle()
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
			m.settle()
			m.lead()
			for _, n := range m.engine.neighbours {
				n.load.leads = even
				m.in.Frames = append(m.in.Frames, wire.Frame{From: n.id, Kind: wire.FrameMessage, Message: &raftpb.Message{
					Type: raftpb.MsgAppResp, From: n.id, To: 1, Term: 6, Index: m.g.rn.BasicStatus().LastIndex,
				}})
			}
			m.settle()
			c.change(m.engine, m.engine.neighbour[2], m.engine.neighbour[3])
			leads := m.engine.neighbour[c.want].load.leads
			require.True(t, m.engine.Resign(m.g))
			assert.Equal(t, c.want, m.g.rn.BasicStatus().LeadTransferee)
			assert.Equal(t, leads+1, m.engine.neighbour[c.want].load.leads, "the next group may go to another host")
		})
	}
}
