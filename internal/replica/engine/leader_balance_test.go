package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestLeaderResignsToBestVoter(t *testing.T) {
	const even, slow = 1000, 200_000
	for name, c := range map[string]struct {
		change func(second, third *neighbour)
		want   uint64
	}{
		"leads fewer groups": {func(second, _ *neighbour) { second.Load.Leads++ }, 3},
		"higher priority":    {func(_, third *neighbour) { third.Priority, third.Load.Leads = 1, 2*even }, 3},
		"disk is not slow":   {func(second, _ *neighbour) { second.Load = health.Load{Write: slow} }, 3},
		"disk is not full":   {func(_, third *neighbour) { third.Priority, third.Full = 1, true }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			members := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
			m := startEngineMember(t, members, founded(members))
			m.settle()
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
			m.settle()
			m.lead()
			for _, n := range m.engine.neighbours {
				n.Load.Leads = even
				m.in.Frames = append(m.in.Frames, wire.Frame{From: n.id, Kind: wire.FrameMessage, Message: &raftpb.Message{
					Type: raftpb.MsgAppResp, From: n.id, To: 1, Term: 6, Index: m.g.rn.BasicStatus().LastIndex,
				}})
			}
			m.settle()
			c.change(m.engine.neighbour[2], m.engine.neighbour[3])
			leads := m.engine.neighbour[c.want].Load.Leads
			require.True(t, m.engine.Resign(m.g))
			assert.Equal(t, c.want, m.g.rn.BasicStatus().LeadTransferee)
			assert.Equal(t, leads+1, m.engine.neighbour[c.want].Load.Leads, "the next group may go to another host")
		})
	}
}
