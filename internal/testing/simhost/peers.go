package simhost

import (
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
)

// identify does the same as Transport.Identify. The result arrives with the next tick, and may be out of date by then.
func (h *Host) identify(address string) {
	there := belonging.Identity{Trouble: "nothing answers there"}
	if to := h.dial(address); to != nil {
		answer, _ := to.greeter.Answer(h.greeter.Greet(0, wire.Greeting{Purpose: wire.PurposeIdentify}))
		there = belonging.Identity{ID: answer.ID, Address: answer.Address, Trouble: answer.Refused}
	}
	h.atTick = append(h.atTick, func() { h.event(func(e *engine.Engine) { e.Identified(address, there) }) })
}

// Pose lets a stranger with this id ask to be added. It claims an address at which it does not listen.
func (m *Member) Pose(id uint64, address string) error {
	h := m.host
	hello := &wire.Greeting{
		Version: wire.ProtocolVersion, Purpose: wire.PurposeFrames, From: id, To: h.greeter.Self.ID, DirID: "stranger", Address: address, Features: wire.AllFeatures.Names(),
	}
	if h.accept(hello).Refused != "" {
		return nil
	}
	to := wire.Target{Group: m.group.ID(), Cluster: m.group.Summary().Cluster}
	return h.Receive(&link{from: h.greeter.Sender(hello)}, wire.AppendNumbers(nil, to, wire.FrameAddMe, wire.Numbers{}))
}

// Explain says what keeps the member from answering calls. Call it only after a Step.
func (m *Member) Explain() string { return m.group.Explain(engine.CallCommand, 0, "") }
