package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A member that remembers its readiness stays ready when a link breaks. Engine.Dialed is never called for a
// connection to an address that is only claimed, so the member must not wait for that.
func TestReadinessIsRememberedOnceAllConnectionsStand(t *testing.T) {
	for _, tt := range []struct {
		name      string
		connected bool
	}{
		{name: "connected at a claimed address", connected: true},
		{name: "the first dial may still fail"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newEngineMember(t)
			m.engine.cfg.Contact = func(uint64) belonging.Contact { return belonging.Contact{Connected: tt.connected} }
			m.append(3)
			for range ElectionTicks {
				m.g.health.LeaderReached(3, m.engine.now)
				m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, Commit: 3})
				m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameAlive})
				m.in.Ticked = true
				m.settle()
			}
			require.Equal(t, tt.connected, m.g.health.WasReady())
		})
	}
}

func TestStatusCountsAConnectionToAClaimedAddressAsALink(t *testing.T) {
	for connected, misses := range map[bool][]uint64{true: nil, false: {2}} {
		m := newEngineMember(t)
		m.engine.cfg.Contact = func(uint64) belonging.Contact { return belonging.Contact{Connected: connected} }
		m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
		m.settle()
		require.Equal(t, misses, m.engine.Status(m.g).Answer.Misses)
	}
}
