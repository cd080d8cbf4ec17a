package coresim

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// Packet is a message on its way.
type Packet struct {
	Message *raftpb.Message
	// place is the index of the packet in Cluster.InFlight, or -1 after it is delivered or lost.
	place int
	// Number identifies the message. Later messages have higher numbers. It is 0 for messages that
	// Inject has added.
	Number uint64
	// Sender is the member that sent the message, at the virtual time SentAt.
	Sender uint64
	SentAt uint64
	// Copied is set if the network made this packet as a duplicate of another one.
	Copied bool
	origin uint64 // the Number of the original packet if Copied is set, otherwise Number
	// Doomed: the network will lose the message.
	Doomed bool
	// content is a checksum of the message's entries, computed when the message was sent.
	content uint64
}

// ByNumber compares messages by the order of sending.
func ByNumber(a, b *Packet) int { return cmp.Compare(a.Number, b.Number) }

// send adds a message to the network. original is the packet that is being duplicated, or nil.
func (c *Cluster) send(m *raftpb.Message, sender uint64, original *Packet) {
	var p *Packet
	if n := len(c.spare); n > 0 {
		p, c.spare = c.spare[n-1], c.spare[:n-1]
	} else {
		p = &Packet{}
	}
	c.sent++
	*p = Packet{Message: m, place: len(c.InFlight), Number: c.sent, Sender: sender, origin: c.sent, content: contentOf(m.Entries)}
	if original != nil {
		p.Copied, p.origin = true, original.origin
	}
	c.InFlight = append(c.InFlight, p)
	c.watch.Sent(p)
}

// Inject adds a message as if sender had sent it.
func (c *Cluster) Inject(m *raftpb.Message, sender uint64) *Packet {
	p := &Packet{Message: m, Sender: sender, place: len(c.InFlight)}
	c.InFlight = append(c.InFlight, p)
	return p
}

func (c *Cluster) transmit(a *Action) bool {
	switch p := a.packet; a.Kind {
	case ActDrop:
		c.remove(p)
	case ActDuplicate:
		c.send(p.Message, p.Sender, p)
	default:
		return c.deliver(a, p)
	}
	return true
}

func (c *Cluster) deliver(a *Action, p *Packet) bool {
	m := c.Member(p.Message.GetTo())
	if m != nil && m.Paused {
		return false
	}
	c.remove(p)
	if m == nil || !m.Up() {
		return true // lost: the receiver does not run
	}
	a.Member = m.ID
	if p.Number > 0 {
		c.checkUnchanged(m, p.Message.Entries, p.content, "a message")
	}
	msg := c.Setup.carried(p.Message)
	c.beforeStep(m, msg)
	c.noteConfirmation(m, msg)
	c.stepped, c.arrived = msg, p.origin
	err := m.Node.Step(msg)
	c.noteError(m, err)
	c.pump(m)
	c.stepped = nil
	if m.Up() {
		c.afterStep(m, msg, err)
		c.toldToCampaign = msg.GetType() == raftpb.MsgTimeoutNow
		c.checkMember(m)
		c.toldToCampaign = false
	}
	return true
}

// The parts of Setup.DropEpoch.
const (
	DropEpochOfAppends = 1 << iota
	DropEpochOfSnapshots
	DropEpochOfHeartbeats
	DropEpochOfOthers
	DropEpochSometimes
)

// carried returns a message as the transport delivers it. The result depends only on the message,
// so it stays the same if a schedule is shortened.
func (s *Setup) carried(m *raftpb.Message) *raftpb.Message {
	kind := DropEpochOfOthers
	switch m.Type {
	case raftpb.MsgApp:
		kind = DropEpochOfAppends
	case raftpb.MsgSnap:
		kind = DropEpochOfSnapshots
	case raftpb.MsgHeartbeat:
		kind = DropEpochOfHeartbeats
	}
	keptThisTime := s.DropEpoch&DropEpochSometimes != 0 && (m.Index+m.Commit)%2 == 0
	if s.DropEpoch&kind == 0 || m.Epoch == 0 || keptThisTime {
		return m
	}
	m = proto.CloneOf(m)
	m.Epoch = 0
	return m
}

// beforeStep records data for the checks, right before a member handles a message.
func (c *Cluster) beforeStep(m *Member, msg *raftpb.Message) {
	switch msg.GetType() {
	case raftpb.MsgSnap:
		c.Mark(marks.SnapshotArrived)
	case raftpb.MsgTransferLeader:
		m.timing.noteTransferTo(msg.GetFrom())
	case raftpb.MsgAppResp:
		if c.timed {
			c.noteAppendAnswer(m, msg)
		}
	case raftpb.MsgHeartbeat:
		if c.Setup.LeaseReads {
			m.heartbeatArrived(msg)
		}
	}
}

func (c *Cluster) remove(p *Packet) {
	last := len(c.InFlight) - 1
	c.InFlight[p.place] = c.InFlight[last]
	c.InFlight[p.place].place = p.place
	c.InFlight = c.InFlight[:last]
	p.place = -1
}

// Recycle lets later messages reuse a packet that was delivered or lost.
func (c *Cluster) Recycle(p *Packet) {
	*p = Packet{}
	c.spare = append(c.spare, p)
}
