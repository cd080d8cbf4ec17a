package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestHandoverWaitsForSlowDisk(t *testing.T) {
	for write, waits := range map[time.Duration]bool{0: false, time.Second: true} {
		t.Run(write.String(), func(t *testing.T) {
			m := newEngineMember(t)
			m.append(3)
			m.lead()
			m.engine.watch(2)
			m.engine.hostOf(2).Load.Write = uint64(write.Microseconds())
			m.event(func(e *Engine) { e.Transfer(m.g, 2) })
			m.settle()
			for range 2 * ElectionTicks {
				answer := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, To: 1, Term: 6}
				m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: answer})
				m.in.Ticked = true
				m.settle()
			}
			require.Equal(t, waits, m.g.facts().HandsOver)
		})
	}
}

// The rest of its log may take minutes to arrive, and these appends would keep the others from an election.
func TestLeaderBehindSlowLinksStepsDownAfterAFailedHandover(t *testing.T) {
	m := newRetainingLeader(t)
	const commands = 100
	for range commands {
		m.in.Calls = append(m.in.Calls, GroupCall{Group: m.g, Call: newCall()})
	}
	m.settle()
	var asked []uint64
	for range commands - 1 {
		m.last++ // one entry arrives in each tick
		for _, id := range []uint64{2, 3} {
			m.engine.hostOf(id).Measures = true
			m.engine.own.ToldTrip(id, health.Trip{Lasting: 40, Latest: 40}, m.engine.now)
			m.in.Frames = append(m.in.Frames, wire.Frame{From: id, Kind: wire.FrameMessage, Message: &raftpb.Message{
				Type: raftpb.MsgAppResp, From: id, To: 1, Term: 6, Index: m.last,
			}})
		}
		m.in.Ticked = true
		m.step()
		m.write()
		for _, f := range m.lastSent(wire.FrameMessage) {
			if f.Message.Type == raftpb.MsgTimeoutNow {
				require.Equal(t, raft.StateFollower, m.g.rn.BasicStatus().RaftState)
				require.EqualValues(t, 6, f.Message.Term)
				asked = append(asked, f.Message.To)
			}
		}
	}
	require.Len(t, asked, 1)
}
