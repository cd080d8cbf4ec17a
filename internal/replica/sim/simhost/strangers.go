package simhost

import (
	"encoding/json"
	"errors"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Disturb lets a stranger connect as the host `from`, and send a heartbeat, the news of a removal
// and an introduction. With withID, it knows the id of the cluster, and also names itself as a member.
func (m *Member) Disturb(from uint64, withID bool) error {
	h, g, cluster := m.host, m.group, m.group.Summary().Cluster
	self := h.kernel.ID()
	hello := &wire.Greeting{
		Version: wire.ProtocolVersion, Purpose: wire.PurposeFrames, From: from, To: self, DirID: "stranger", Address: "stranger:1",
	}
	if h.network.accept(hello).Refused != "" {
		return nil
	}
	defer h.network.endIncoming(func(g *wire.Greeting) bool { return g == hello })
	if g.MayFetch(h.network.cfg.Greeter.Sender(hello), cluster) {
		return errors.New("a stranger may fetch its snapshots")
	}
	to := wire.Target{Group: g.ID()}
	var frames []byte
	if withID && cluster != 0 {
		to.Cluster = cluster
		data, _ := json.Marshal(map[string]any{ // a welcome; this cannot fail
			"Begun": true, "Cluster": cluster, "Members": map[uint64]string{from: hello.Address}, "Life": h.network.cfg.Greeter.Self.DirID,
		})
		frames = wire.AppendData(frames, to, wire.FrameWelcome, data)
	}
	frames = wire.AppendData(wire.AppendNumbers(frames, to, wire.FrameRemoved, wire.Numbers{}), to, wire.FrameIntroduction, []byte(hello.DirID))
	frames, err := wire.AppendMessage(frames, to, wire.FrameMessage, &raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, To: self, Term: 1 << 40, Commit: 1 << 40})
	return errors.Join(err, h.Receive(&link{from: h.network.cfg.Greeter.Sender(hello)}, frames))
}

// Pose lets a stranger with this id ask to be added. It claims an address at which it does not listen.
func (m *Member) Pose(id uint64, address string) error {
	h := m.host
	hello := &wire.Greeting{
		Version: wire.ProtocolVersion, Purpose: wire.PurposeFrames, From: id, To: h.kernel.ID(), DirID: "stranger", Address: address,
	}
	if h.network.accept(hello).Refused != "" {
		return nil
	}
	defer h.network.endIncoming(func(g *wire.Greeting) bool { return g == hello })
	to := wire.Target{Group: m.group.ID(), Cluster: m.group.Summary().Cluster}
	return h.Receive(&link{from: h.network.cfg.Greeter.Sender(hello)}, wire.AppendNumbers(nil, to, wire.FrameAddMe, wire.Numbers{}))
}
