package explore

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// move is a transition from one node to another: something happens to one member.
//
// Losses and crashes are usually not separate moves, so they add no states of their own:
//
//   - The loss of a message is part of the move that delivers a later message on the same link.
//   - The crash of a member is part of the move with that member's next action.
type move struct {
	kind   coresim.ActionKind
	spends expense
	member uint8
	target uint8
	n      uint16
	// message is the message that the move delivers, and place is its position on the link.
	message     uint32
	link, place uint8
	// drops is the number of messages that are lost before the move. If the move is a delivery,
	// these are the oldest messages on its link. If the move is a tick, they are all messages from
	// and to the member.
	drops uint8
	// If crashBefore is not 0, the member crashes before the move. Of its pending writes, the first
	// crashBefore-1 units survive. A unit is a snapshot, an entry or a hard state.
	crashBefore uint16
	// duplicated: the network has copied the message. The copy is now the last message on the link.
	duplicated bool
	// If stalls is set, the disk completes no write from this move on, until a crash.
	stalls bool
	// crashAfter is like crashBefore, but the member crashes right after the move.
	crashAfter uint16
}

// moves appends all moves that are possible in state n. Their order depends only on n.
func (x *explorer) moves(n *node, to []move) []move {
	from := len(to)
	for link := range n.links {
		if len(n.links[link]) > 0 {
			to = x.networkMoves(n, link, to)
		}
	}
	for i := range x.size {
		m := &x.members.at(n.members[i]).facts
		id := uint8(i + 1)
		if !m.up {
			continue
		}
		to = x.diskMoves(n, id, m, to)
		to = x.timeMoves(n, id, m, to)
		to = x.requests(n, id, m, to)
		to = x.hookMoves(n, id, to)
	}
	to = x.addCrashesBefore(n, to, from)
	if !x.model.SlowWrites {
		to = x.addCrashesAfter(n, x.addStalls(n, to, from), from)
	}
	return x.fetchMoves(n, to)
}

func (x *explorer) addIfAllowed(n *node, to []move, m move) []move {
	if x.allows(n, m.spends, 1) && x.allows(n, spendDrop, int(m.drops)) {
		return append(to, m)
	}
	return to
}

func (x *explorer) allows(n *node, what expense, times int) bool {
	limit := x.budget[what]
	return what == free || limit == Many || int(n.used[what])+times <= limit
}

// spend charges events to n's budget. It does not count events whose limit is Many.
func (x *explorer) spend(n *node, what expense, times int) {
	if what != free && x.budget[what] != Many {
		n.used[what] += uint8(times)
	}
}

func (x *explorer) networkMoves(n *node, link int, to []move) []move {
	for place, id := range n.links[link] {
		m := move{
			kind: coresim.ActDeliver, member: uint8(link%maxExplored + 1), link: uint8(link), place: uint8(place), message: id,
			drops: uint8(place),
		}
		to = x.addIfAllowed(n, to, m)
		m.drops = 0
		m.spends = spendReorder
		if place > 0 {
			to = x.addIfAllowed(n, to, m)
		}
		m.spends, m.duplicated = spendDuplicate, true
		if place == 0 {
			to = x.addIfAllowed(n, to, m)
		}
	}
	return to
}

func (x *explorer) diskMoves(n *node, id uint8, m *facts, to []move) []move {
	if m.writes > 0 && !n.stalled[id-1] {
		to = append(to, move{kind: coresim.ActWrite, member: id, n: 1})
	}
	if m.batches > 0 {
		to = append(to, move{kind: coresim.ActApply, member: id})
	}
	if m.compactable {
		to = x.addIfAllowed(n, to, move{kind: coresim.ActCompact, spends: spendCompaction, member: id})
	}
	return to
}

// timeMoves appends the moves in which time passes. If Model.Ticks is 0, such a move is a whole
// election timeout for a follower, and one heartbeat for a leader.
func (x *explorer) timeMoves(n *node, id uint8, m *facts, to []move) []move {
	tick := move{kind: coresim.ActTick, member: id, n: 1}
	switch {
	case x.model.Ticks > 0:
		if int(n.used[spendTick]) < x.model.Ticks && int(n.ahead[id-1]) < x.model.Drift {
			to = append(to, tick)
		}
	case m.leads:
		if helps, lost := x.heartbeatHelps(n, id, m); helps {
			tick.spends = spendTick
			tick.drops = uint8(lost)
			to = x.addIfAllowed(n, to, tick)
		}
	case m.term < uint64(x.model.Budget.Terms):
		to = x.addIfAllowed(n, to, move{kind: coresim.ActTimeout, spends: spendTimeout, member: id})
	}
	return to
}

// heartbeatHelps reports whether a heartbeat of this leader would help another member, for example
// one that lacks entries.
//
// It also returns lost, the number of messages in flight from or to the leader. Any of them might
// make the heartbeat unnecessary. So the move that sends the heartbeat first drops them all.
func (x *explorer) heartbeatHelps(n *node, id uint8, lead *facts) (helps bool, lost int) {
	for i := range x.size {
		other := uint64(i + 1)
		lost += len(n.links[linkNumber(uint64(id), other)]) + len(n.links[linkNumber(other, uint64(id))])
		f := &x.members.at(n.members[i]).facts
		helps = helps || f.up && other != uint64(id) && lead.members&(1<<i) != 0 &&
			(lead.lagging&(1<<i) != 0 || f.commit < lead.commit || f.term < lead.term || lead.reads > 0)
	}
	return helps, lost
}

func (x *explorer) requests(n *node, id uint8, m *facts, to []move) []move {
	if m.leads || x.model.ReadAnywhere {
		to = x.addIfAllowed(n, to, move{kind: coresim.ActRead, spends: spendRead, member: id})
	}
	if m.leads || x.setup.FollowerCommit {
		to = x.addIfAllowed(n, to, move{kind: coresim.ActPropose, spends: spendProposal, member: id})
	}
	if !m.leads {
		return to
	}
	for k := range x.model.Changes {
		to = x.addIfAllowed(n, to, move{kind: coresim.ActChange, spends: spendChange, member: id, n: uint16(k)})
	}
	for i := range x.size {
		target := uint8(i + 1)
		if target != id && m.members&(1<<i) != 0 {
			to = x.addIfAllowed(n, to, move{kind: coresim.ActTransfer, spends: spendTransfer, member: id, target: target})
		}
		if m.snapshotPending&(1<<i) != 0 && !x.flies(n, id, target, raftpb.MsgSnap) {
			to = append(to,
				move{kind: coresim.ActSnapshotDone, member: id, target: target},
				move{kind: coresim.ActSnapshotFailed, member: id, target: target})
		}
	}
	return to
}

// flies reports whether a message of one of these types is on its way between two members.
func (x *explorer) flies(n *node, from, to uint8, types ...raftpb.MessageType) bool {
	return slices.ContainsFunc(n.links[linkNumber(uint64(from), uint64(to))], func(id uint32) bool {
		return slices.Contains(types, x.messages.at(id).Type)
	})
}

// addCrashesBefore appends variants of each move in to[from:], in which the member crashes first.
// ActWrite and ActApply get no such variants.
//
// A running member may have no other move to which a crash could be attached. For such a member,
// addCrashesBefore appends a move that consists only of a crash and a restart.
func (x *explorer) addCrashesBefore(n *node, to []move, from int) []move {
	var busy [maxExplored]bool
	for _, m := range to[from:] {
		if m.kind != coresim.ActWrite && m.kind != coresim.ActApply {
			busy[m.member-1] = true
			to = x.crash(n, to, m)
		}
	}
	for i := range x.size {
		if !busy[i] && x.members.at(n.members[i]).facts.up {
			to = x.crash(n, to, move{kind: coresim.ActRestart, member: uint8(i + 1)})
		}
	}
	return to
}

// crash appends variants of the move m in which the member crashes first. Any prefix of the
// member's pending writes may survive the crash, so there is one variant for each prefix.
func (x *explorer) crash(n *node, to []move, m move) []move {
	if !x.allows(n, spendCrash, 1) {
		return to
	}
	f := &x.members.at(n.members[m.member-1]).facts
	units := f.units
	if f.forgets {
		units = max(units, 1) // two variants: the crash loses the unsynced commit index, or it does not
	}
	for k := range units + 1 {
		m.crashBefore = uint16(k) + 1
		to = append(to, m)
	}
	return to
}

// diskWorks reports whether the disk completes the writes of a move. A stalled disk works again
// only if the member crashes before the move.
func (m *move) diskWorks(n *node) bool { return m.crashBefore > 0 || !n.stalled[m.member-1] }

// addStalls appends a variant of each move in to[from:]. In the variant, the member's disk stalls.
func (x *explorer) addStalls(n *node, to []move, from int) []move {
	for _, m := range to[from:] {
		if m.diskWorks(n) && x.allows(n, spendStall, 1) {
			m.stalls = true
			to = append(to, m)
		}
	}
	return to
}

// addCrashesAfter appends copies of each move in to[from:], with a crash right after the move.
//
// It skips moves in which the disk is stalled. Their writes stay pending, so a crash before the
// member's next move can lose the same writes. addCrashesBefore adds that crash.
func (x *explorer) addCrashesAfter(n *node, to []move, from int) []move {
	for _, m := range to[from:] {
		times := 1
		if m.crashBefore > 0 {
			times++
		}
		if m.stalls || !m.diskWorks(n) || !x.allows(n, spendCrash, times) {
			continue
		}
		for k := range x.unitsOf(&m) {
			m.crashAfter = uint16(k) + 1
			to = append(to, m)
		}
	}
	return to
}

// unitsOf returns an upper bound on how many snapshots, entries and hard states a move writes.
func (x *explorer) unitsOf(m *move) int {
	const most = 2 // a snapshot or one entry, and the hard state
	if m.kind == coresim.ActDeliver {
		return most + len(x.messages.at(m.message).Entries)
	}
	return most
}
