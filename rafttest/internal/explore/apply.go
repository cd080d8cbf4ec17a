package explore

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// make performs move m in state n, and stores the new state in *to. It returns whether the state
// has changed, and the broken rule, if any.
func (w *worker) make(n *node, m *move, to *node) (changed bool, v *coresim.Violation) {
	*to = *n
	w.room = w.room[:0]
	w.spend(to, m.spends, 1)
	w.spend(to, spendDrop, int(m.drops))
	w.lose(to, m)
	if m.duplicated {
		w.push(to, int(m.link), m.message)
	}
	o := w.act(n, m)
	if o.violation != nil {
		return false, o.violation
	}
	countsIfIdle := m.kind == coresim.ActDeliver || m.kind == coresim.ActRestart
	if o.impossible || (o.idle && !countsIfIdle) {
		return false, nil
	}
	if m.stalls && w.members.at(o.member).facts.writes == 0 {
		return false, nil // there is no write that could stall
	}
	i := m.member - 1
	to.members[i], to.truth = o.member, o.truth
	if m.crashBefore > 0 {
		w.spend(to, spendCrash, 1)
	}
	if m.crashAfter > 0 {
		w.spend(to, spendCrash, 1)
	}
	if m.stalls {
		w.spend(to, spendStall, 1)
	}
	stillStalled := n.stalled[i] && m.crashBefore == 0
	to.stalled[i] = m.stalls || stillStalled
	memberUnchanged := o.member == n.members[i]
	repeats := memberUnchanged && w.isTimeoutOrPreVote(m)
	for _, id := range o.sent {
		link := linkNumber(uint64(m.member), w.messages.at(id).To)
		if repeats && slices.Contains(to.links[link], id) {
			continue // not sent again, because the same message is still on its way: see Model
		}
		w.push(to, link, id)
	}
	if m.kind == coresim.ActTick && w.model.Ticks > 0 {
		w.ticked(to, m.member)
	}
	w.absorb(to)
	return true, nil
}

func (w *worker) isTimeoutOrPreVote(m *move) bool {
	if m.kind == coresim.ActDeliver {
		return w.messages.at(m.message).Type == raftpb.MsgPreVote
	}
	return m.kind == coresim.ActTimeout
}

// lose removes messages from n's links: those lost before the move m, and the one that m delivers.
func (w *worker) lose(n *node, m *move) {
	switch {
	case m.kind == coresim.ActTick && m.drops > 0:
		for i := range w.size {
			n.links[linkNumber(uint64(m.member), uint64(i+1))] = nil
			n.links[linkNumber(uint64(i+1), uint64(m.member))] = nil
		}
	case m.kind == coresim.ActDeliver:
		n.links[m.link] = n.links[m.link][m.drops:]
		w.take(n, int(m.link), int(m.place-m.drops))
	}
}

func (w *worker) take(n *node, link, place int) {
	queue := n.links[link]
	if place == 0 {
		n.links[link] = queue[1:]
		return
	}
	at := len(w.room)
	w.room = append(append(w.room, queue[:place]...), queue[place+1:]...)
	n.links[link] = w.room[at:len(w.room):len(w.room)]
}

func (w *worker) push(n *node, link int, message uint32) {
	at := len(w.room)
	w.room = append(append(w.room, n.links[link]...), message)
	n.links[link] = w.room[at:len(w.room):len(w.room)]
}

// absorb delivers all messages that can never have an effect on their receivers. This reduces the
// number of states.
func (w *worker) absorb(n *node) {
	if w.keepLateMessages {
		return
	}
	for link := range n.links {
		for place := 0; place < len(n.links[link]); {
			m := move{
				kind: coresim.ActDeliver, member: uint8(link%maxExplored + 1), link: uint8(link), place: uint8(place),
				message: n.links[link][place],
			}
			if !w.idle(n, &m) {
				place++
				continue
			}
			w.take(n, link, place)
			if w.absorbed != nil {
				w.absorbed(&m)
			}
		}
	}
}

// idle reports whether the message that m delivers can never have an effect. Examples are an answer
// of an earlier term, an answer to a finished campaign, and a superseded acknowledgement. To be
// sure, idle also delivers the message to a copy of the receiver, and checks that nothing changes.
func (w *worker) idle(n *node, m *move) bool {
	msg := w.messages.at(m.message)
	f := &w.members.at(n.members[m.member-1]).facts
	follows := !f.leads && !f.campaigns
	acceptsForLeader := f.leads && !msg.Reject
	switch { // an empty case goes on to the trial delivery
	case !f.up || !raftpb.IsResponseMsg(msg.Type):
		return false
	case msg.Type == raftpb.MsgPreVoteResp && w.model.Setup.DisablePreVote && msg.Commit <= f.commit:
	case msg.Term > f.durableTerm:
		return false
	case msg.Term < f.durableTerm:
	case msg.Type == raftpb.MsgPreVoteResp && f.leads:
	case msg.Type == raftpb.MsgVoteResp && !f.campaigns:
	case msg.Type == raftpb.MsgAppResp && (acceptsForLeader || follows):
	case msg.Type == raftpb.MsgHeartbeatResp && follows:
	default:
		return false
	}
	o := w.act(n, m)
	return o.idle && o.violation == nil
}

// ticked advances the clock of a member by one tick, and updates two fields:
//
//   - n.used[spendTick] is the time of the slowest clock among the running members.
//   - n.ahead says how far each clock is ahead of that time.
func (w *worker) ticked(n *node, member uint8) {
	n.ahead[member-1]++
	least := ^uint8(0)
	for i := range w.size {
		if w.members.at(n.members[i]).facts.up {
			least = min(least, n.ahead[i])
		}
	}
	n.used[spendTick] += least
	for i := range w.size {
		n.ahead[i] -= min(n.ahead[i], least)
	}
}
