package replica

import (
	"fmt"

	"github.com/raft/raft/raftpb"
)

func (g *group) target() target { return target{group: g.id, cluster: g.cluster} }

func (g *group) send(m *raftpb.Message) error {
	if _, added := g.members.candidates[m.To]; added && g.engine.dirOf(m.To) == "" {
		return nil // the host at that address may belong to another cluster, and must not get the log
	}
	switch m.Type {
	case raftpb.MsgSnap:
		g.counts.sent++
		g.snapshots.sent(m.To, m.Snapshot.GetMetadata().GetIndex(), g.engine.now)
	case raftpb.MsgProp:
		for _, e := range m.Entries {
			g.calls.noteSent(tagOf(e))
		}
	case raftpb.MsgReadIndexResp:
		if err := g.tellReader(m); err != nil {
			return err
		}
	}
	kind := frameMessage
	if g.isSpare(m) {
		kind = frameSpare
	}
	return g.sendMessage(kind, m)
}

func (g *group) sendMessage(kind frameKind, m *raftpb.Message) error {
	return g.encode(&g.engine.out.frames, kind, m)
}

// encode adds a message to the frames for its route.
func (g *group) encode(frames *framesByRoute, kind frameKind, m *raftpb.Message) error {
	buf := frames.to(route{host: m.To, lane: laneOf(m)})
	if len(*buf) > maxQueued {
		return nil // too many frames wait already: peer.send will drop some, and report the loss
	}
	b, err := appendMessage(*buf, g.target(), kind, m)
	if err != nil {
		return fmt.Errorf("replica: encoding %v: %w", m.Type, err)
	}
	*buf = b
	return nil
}

func (g *group) sendData(to uint64, kind frameKind, data []byte) {
	buf := g.engine.out.frames.to(route{host: to})
	*buf = appendData(*buf, g.target(), kind, data)
}

func (g *group) sendNumbers(to uint64, kind frameKind, n numbers) {
	r := route{host: to}
	if kind == frameFence {
		r.lane = laneBulk // a frameFence must not overtake the proposals that it checks
	}
	buf := g.engine.out.frames.to(r)
	*buf = appendNumbers(*buf, g.target(), kind, n)
}
