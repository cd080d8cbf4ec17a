package watch

import (
	"fmt"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// sizes notices messages of one type that are lost, and have more data than any that has ever arrived.
type sizes struct {
	largestArrived int
	// larger describes those that were sent since that one has arrived.
	larger map[route]oversized
}

type oversized struct{ count, smallest int }

// sizesOf returns nil unless a message has data that the core sends again after a loss.
func (c *Cluster) sizesOf(m *raftpb.Message) (_ *sizes, size int) {
	switch m.Type {
	case raftpb.MsgSnap:
		return &c.snapshotSizes, len(m.Snapshot.GetData())
	case raftpb.MsgApp:
		for _, e := range m.Entries {
			size += len(e.GetData())
		}
		return &c.appendSizes, size
	}
	return nil, 0
}

func (c *Cluster) noteSentSize(m *raftpb.Message) {
	s, size := c.sizesOf(m)
	if s == nil || size <= s.largestArrived {
		return
	}
	if s.larger == nil {
		s.larger = map[route]oversized{}
	}
	r := route{from: m.From, to: m.To}
	o := s.larger[r]
	if o.count == 0 || size < o.smallest {
		o.smallest = size
	}
	o.count++
	s.larger[r] = o
}

func (c *Cluster) noteArrivedSize(m *raftpb.Message) {
	if s, size := c.sizesOf(m); s != nil {
		if size > s.largestArrived || m.Type == raftpb.MsgSnap { // the caller may send a snapshot's data apart
			clear(s.larger)
		}
		s.largestArrived = max(s.largestArrived, size)
	}
}

// suspectSize looks for many such losses on a link that delivers heartbeats.
func (m *member) suspectSize(to *member, kind raftpb.MessageType, s *sizes) []rule.Finding {
	lost := s.larger[route{from: m.id, to: to.id}]
	if lost.count < manyMessages || m.cluster.link(m.id, to.id).missing[raftpb.MsgHeartbeat] >= manyMessages {
		return nil
	}
	f := m.finding(rule.DeliverEventually, "has sent %d %v messages with %d or more bytes of data that never reached Step on member %d, "+
		"although heartbeats arrive. ", lost.count, kind, lost.smallest, to.id)
	if s.largestArrived == 0 {
		f.Text += "None with data has ever arrived, so your transport may limit the size of a message, or drop this type"
		return []rule.Finding{f}
	}
	f.Text += fmt.Sprintf("None with over %d bytes has ever arrived, so your transport may limit the size of a message", s.largestArrived)
	f.Fix = "Raise the limits of the sender and the receiver, or split large messages. Config.MaxSizePerMsg limits neither a snapshot nor a single entry."
	return []rule.Finding{f}
}
