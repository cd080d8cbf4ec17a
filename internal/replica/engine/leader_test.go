package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
