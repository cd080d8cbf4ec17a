package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/trace"
)

// network decides what happens to each message.
type network struct {
	// cut holds the cut links: if bit b-1 of cut[a] is set, messages from a to b are lost.
	cut [coresim.MaxIDs + 1]uint64
	// last[a][b] is the arrival time of the latest ordered message from a to b (see arriveAfter).
	last [coresim.MaxIDs + 1][coresim.MaxIDs + 1]uint64
	// links has a factor for each link, and types has one for each message type. The fault rates
	// for a message are multiplied by both of its factors.
	links [coresim.MaxIDs + 1]float64
	types [32]float64
	// healedAt is the time at which faults last ended. A message that was sent before healedAt is
	// lost if it would arrive more than 0.2 seconds after healedAt.
	healedAt uint64
	// epoch is the number of the last partition. The planned end of an earlier partition is
	// ignored.
	epoch uint64
}

func (n *network) init(s *simulation) {
	for _, factors := range [2][]float64{n.links[:], n.types[:]} {
		for i := range factors {
			factors[i] = 1
			if s.faults.Uneven {
				factors[i] = 2 * s.rng.Float64()
			}
		}
	}
}

func (n *network) isCut(from, to uint64) bool { return n.cut[from]&(1<<(to-1)) != 0 }

func (n *network) cutLink(from, to uint64) { n.cut[from] |= 1 << (to - 1) }

// linkOf returns the sender and the receiver of a message. The sender of a forwarded message is the
// member that has forwarded it, not the member in From.
func linkOf(p *coresim.Packet) (from, to uint64) { return p.Sender, p.Message.GetTo() }

// Sent decides what happens to a message that a member has sent.
func (s *simulation) Sent(p *coresim.Packet) {
	s.messages++
	m := p.Message
	from, to := linkOf(p)
	if m.GetType() == raftpb.MsgSnap {
		s.sendSnapshot(p)
		return
	}
	n := &s.net
	if n.isCut(from, to) {
		s.lose(p)
		return
	}
	if s.calm {
		if proposesChange(m) { // drop it: the change was requested before the faults ended
			s.lose(p)
			return
		}
		s.arriveAfter(p, 100+s.rng.Uint64N(400), true)
		return
	}
	f := s.faults
	scale := n.links[(from*7+to)%coresim.MaxIDs] * n.types[int(m.GetType())%len(n.types)]
	if s.chance(f.Drop * scale) {
		s.lose(p)
		return
	}
	// Never duplicate proposals: transports must not deliver a MsgProp twice (docs/core/proposals.md).
	if m.GetType() != raftpb.MsgProp && !p.Copied && s.chance(f.Duplicate*scale) {
		s.copyLater(p)
	}
	delay := 50 + s.drawTime(f.Delay)
	switch {
	case s.chance(f.Late * scale):
		s.c.Mark(marks.MessageSecondsLate)
		s.arriveAfter(p, delay+s.rng.Uint64N(3_000_000), false)
	case m.GetType() == raftpb.MsgTimeoutNow && f.Late+f.Reorder > 0 && s.rng.IntN(3) == 0:
		// MsgTimeoutNow is rare, so chance alone would hardly ever delay one. Delay a third of them.
		s.arriveAfter(p, delay+s.rng.Uint64N(1_000_000), false)
	case s.chance(f.Reorder * scale):
		s.arriveAfter(p, delay+s.rng.Uint64N(50_000), false)
	default:
		s.arriveAfter(p, delay, true)
	}
}

// arriveAfter plans the arrival of a message. If ordered is set, the message does not overtake
// earlier ordered messages from the same sender to the same receiver.
func (s *simulation) arriveAfter(p *coresim.Packet, delay uint64, ordered bool) {
	at := s.c.Now + delay
	if ordered {
		from, to := linkOf(p)
		at = max(at, s.net.last[from][to])
		s.net.last[from][to] = at
	}
	p.SentAt = s.c.Now
	s.queue.push(event{at: at, kind: evDeliver, packet: p})
}

// copyLater duplicates a message. The copy has its own delay.
func (s *simulation) copyLater(p *coresim.Packet) {
	s.do(p.Action(coresim.ActDuplicate))
	s.c.Mark(marks.MessageDuplicated)
}

// lose drops a message. Sometimes it plans a report to the sender that messages may be lost.
func (s *simulation) lose(p *coresim.Packet) {
	from, to := linkOf(p)
	s.do(p.Action(coresim.ActDrop))
	s.c.Recycle(p)
	s.c.Mark(marks.MessageLost)
	if s.rng.IntN(4) == 0 {
		s.queue.push(event{at: s.c.Now + s.rng.Uint64N(20_000), kind: evReport, report: coresim.ActUnreachable, a: from, b: to})
	}
}

// arrive handles a message whose delay is over. The message is lost if its link is cut, and waits
// if the receiver is suspended.
func (s *simulation) arrive(e *event) {
	p := e.packet
	from, to := linkOf(p)
	const graceAfterHealing = 200_000 // for messages that were sent before it
	old := p.SentAt < s.net.healedAt && s.c.Now > s.net.healedAt+graceAfterHealing
	if old || p.Doomed || s.net.isCut(from, to) {
		s.lose(p)
		return
	}
	if m := s.c.Member(to); m.Up() && s.hostOf(m).frozen {
		h := s.hostOf(m)
		h.waiting = append(h.waiting, p)
		return
	}
	s.hand(p)
}

func (s *simulation) hand(p *coresim.Packet) {
	m := s.c.Member(p.Message.GetTo())
	up := m.Up()
	s.do(p.Action(coresim.ActDeliver))
	s.c.Recycle(p)
	if up && !m.Up() && !m.Lost { // the message made the member stop, so restart it
		s.restartStopped(m)
	}
}

// sendSnapshot sends a snapshot over a separate connection, and tells the sender whether the
// snapshot arrives.
func (s *simulation) sendSnapshot(p *coresim.Packet) {
	from, to := linkOf(p)
	after := 200 + s.drawTime(2*s.faults.Delay)
	if p.Copied {
		after += s.rng.Uint64N(1_000_000)
	}
	failed := s.net.isCut(from, to) || (!s.calm && s.chance(s.faults.SnapshotLoss))
	failed = failed || !s.c.Member(to).Up()
	report := coresim.ActSnapshotDone
	if failed {
		report = coresim.ActSnapshotFailed
	}
	s.queue.push(event{
		at:     s.c.Now + after + s.rng.Uint64N(5_000),
		kind:   evReport,
		report: report,
		a:      from,
		b:      to,
	})
	if failed {
		s.do(p.Action(coresim.ActDrop))
		s.c.Recycle(p)
		s.c.Mark(marks.SnapshotLost)
		return
	}
	if !s.calm && !p.Copied && s.chance(s.faults.Duplicate) {
		s.copyLater(p)
		s.c.Mark(marks.SnapshotArrivedTwice)
	}
	s.arriveAfter(p, after, false)
}

// report tells a sender that its messages may have been lost, or whether its snapshot has arrived.
func (s *simulation) report(e *event) {
	m := s.c.Member(e.a)
	if !m.Up() {
		return
	}
	if m.Paused {
		later := *e
		later.at += uint64(coresim.TickLength.Microseconds())
		s.queue.push(later)
		return
	}
	s.do(&coresim.Action{Kind: e.report, Member: m.ID, Target: e.b})
}

// partition cuts links in one of several patterns that have revealed bugs in other systems.
func (s *simulation) partition() {
	ids := s.c.Voting()
	if len(ids) < 2 {
		return
	}
	s.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	s.leaderFirst(ids)
	k := 1 + s.rng.IntN(len(ids)-1)
	// cut blocks the messages from ids[i] to ids[j] for each pair for which cuts(i, j) is true.
	// apart is like cut, but blocks both directions. It calls cuts only with i < j.
	cut := func(cuts func(i, j int) bool) {
		for i := range ids {
			for j := range ids {
				if i != j && cuts(i, j) {
					s.net.cutLink(ids[i], ids[j])
				}
			}
		}
	}
	apart := func(cuts func(i, j int) bool) { cut(func(i, j int) bool { return cuts(min(i, j), max(i, j)) }) }
	switch s.rng.IntN(8) {
	case 0:
		apart(func(i, j int) bool { return i < k && j >= k })
		s.c.Mark(marks.PartitionInTwo)
	case 1:
		cut(func(i, _ int) bool { return i == 0 })
		s.c.Mark(marks.MemberIsNotHeard)
	case 2:
		cut(func(_, j int) bool { return j == 0 })
		s.c.Mark(marks.MemberHearsNobody)
	case 3: // ids[0] is the only bridge between two sides
		apart(func(i, j int) bool { return i > 0 && i%2 != j%2 })
		s.c.Mark(marks.BridgeBetweenTwoSides)
	case 4: // each member hears a different majority
		cut(func(i, j int) bool { return (j-i+len(ids))%len(ids) > len(ids)/2 })
		s.c.Mark(marks.RingOfMajorities)
	case 5: // ids[0] is connected to all members, the others only to ids[0]
		apart(func(i, _ int) bool { return i > 0 })
		s.c.Mark(marks.StarAroundOneMember)
	case 6:
		apart(func(i, j int) bool { return j > i+1 })
		s.c.Mark(marks.ChainOfMembers)
	default:
		apart(func(i, j int) bool { return i == 0 && j == 1 })
		s.c.Mark(marks.OneLinkCut)
	}
	s.healLater()
}

// healLater plans the end of a partition. Some partitions last until the faults end.
func (s *simulation) healLater() {
	n := &s.net
	n.epoch++
	if s.rng.IntN(4) > 0 {
		s.queue.push(event{at: s.c.Now + 50_000 + s.rng.Uint64N(1_000_000), kind: evHealLinks, a: n.epoch})
	}
}

// partHalves partitions a joint configuration. One side has the leader and the newly added voters.
// The other side has all old voters except the leader.
func (s *simulation) partHalves(lead *coresim.Member) {
	outgoing := lead.Config.GetVotersOutgoing()
	for _, id := range s.c.Voting() {
		onLeaderSide := id == lead.ID || !slices.Contains(outgoing, id)
		for _, other := range outgoing {
			if onLeaderSide && other != lead.ID {
				s.net.cutLink(id, other)
				s.net.cutLink(other, id)
			}
		}
	}
	s.c.Mark(marks.JointConfigurationPartitioned)
	s.healLater()
}

// leaderFirst moves the leader to ids[0] in half of the calls. Most partition patterns single out the
// member at ids[0].
func (s *simulation) leaderFirst(ids []uint64) {
	lead := s.c.Leader()
	if lead == nil || s.rng.IntN(2) == 0 {
		return
	}
	if i := slices.Index(ids, lead.ID); i >= 0 {
		ids[0], ids[i] = ids[i], ids[0]
	}
}

// restore ends a partition by healing all links, unless a newer partition has begun.
func (n *network) restore(e *event) {
	if e.a == n.epoch {
		n.healAll()
	}
}

func (n *network) healAll() {
	n.epoch++
	clear(n.cut[:])
}

// flap toggles a link: it cuts a working link, or heals a cut one. e.b is the number of toggles
// left. If none is left, flap heals the link and plans no further toggle.
func (n *network) flap(s *simulation, e *event) {
	from, to := e.a>>8, e.a&0xff
	if s.calm {
		return // the faults are over, and all links are healed
	}
	if e.b == 0 {
		n.cut[from] &^= 1 << (to - 1)
		return
	}
	n.cut[from] ^= 1 << (to - 1)
	s.c.Mark(marks.LinkFlaps)
	s.queue.push(event{at: s.c.Now + s.rng.Uint64N(uint64(100*time.Millisecond/time.Microsecond)), kind: evFlap, a: e.a, b: e.b - 1})
}

func (s *simulation) noteLinks() {
	if !s.c.Traced() {
		return
	}
	var cut []string
	for _, from := range s.c.Members {
		for _, to := range s.c.Members {
			if s.net.isCut(from.ID, to.ID) {
				cut = append(cut, itoa(from.ID)+"->"+itoa(to.ID))
			}
		}
	}
	if len(cut) == 0 {
		s.c.Note(trace.Network, "all links work")
		return
	}
	s.c.Note(trace.Network, "cut: %s", strings.Join(cut, " "))
}
