package explore

import (
	"slices"
	"sort"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/schedule"
)

// explain sets e.Violation and e.Schedule for b, a move that breaks a rule. The schedule needs
// actions, so explain repeats all moves up to b in one cluster, which records their actions.
func (x *explorer) explain(b *broken, e *Exploration) {
	c, err := x.begin()
	if err != nil {
		panic("rafttest: internal error, please report it: Explore cannot recreate the initial cluster to explain a violation: " + err.Error())
	}
	w := x.workers[0]
	var n, to node
	x.first.node(0, x.size, &n)
	for _, key := range x.trail(b) {
		m := &x.moves(&n, nil)[key&(1<<keyMoves-1)]
		x.retrace(c, &n, m)
		if c.Violation != nil {
			break
		}
		w.absorbed = func(m *move) {
			c.Do(queueOf(c, m.link)[m.place].Action(coresim.ActDeliver))
		}
		w.make(&n, m, &to)
		n, w.room = to, nil // n points into w.room, so the next move must not reuse that memory
	}
	e.Violation = c.Violation
	if e.Violation == nil {
		// The search broke a rule, but the repeated moves did not. This can happen if Restore of the
		// user's state machine loses state, because the search uses Restore to copy machines.
		e.Violation = b.violation
	}
	e.Schedule = x.schedule(e.Violation, c.Actions)
}

// schedule returns a schedule that breaks the rule of v. It omits the compactions that
// explorer.begin has made, if the rule is also broken without them.
func (x *explorer) schedule(v *coresim.Violation, actions []coresim.Action) *schedule.Schedule {
	s := &schedule.Schedule{Setup: coresim.Trimmed(x.setup), Actions: actions, Rule: v.Rule}
	short := *s
	short.Actions = slices.DeleteFunc(slices.Clone(actions), func(a coresim.Action) bool {
		return a.Kind == coresim.ActCompact && x.model.Budget.Compactions == 0
	})
	if schedule.Fails(&short, nil) {
		return &short
	}
	return s
}

// retrace repeats the move m in the cluster c, which records its actions. n is the state before m.
func (x *explorer) retrace(c *coresim.Cluster, n *node, m *move) {
	if m.drops > 0 {
		for _, p := range lost(c, m) {
			c.Do(p.Action(coresim.ActDrop))
		}
	}
	var p *coresim.Packet
	if m.kind == coresim.ActDeliver {
		p = queueOf(c, m.link)[m.place-m.drops]
	}
	if m.duplicated {
		c.Do(p.Action(coresim.ActDuplicate))
	}
	if m.crashBefore > 0 {
		x.crashNow(c, m)
	}
	x.happen(c, n, m, p)
}

// lost returns the messages that are lost before a move.
func lost(c *coresim.Cluster, m *move) []*coresim.Packet {
	if m.kind == coresim.ActDeliver {
		return queueOf(c, m.link)[:m.drops]
	}
	return inFlight(c, func(from, to uint64) bool { return from == uint64(m.member) || to == uint64(m.member) })
}

func queueOf(c *coresim.Cluster, link uint8) []*coresim.Packet {
	return inFlight(c, func(from, to uint64) bool { return linkNumber(from, to) == int(link) })
}

// inFlight returns the messages on the links for which on(from, to) is true, oldest first.
func inFlight(c *coresim.Cluster, on func(from, to uint64) bool) []*coresim.Packet {
	all := slices.DeleteFunc(slices.Clone(c.InFlight), func(p *coresim.Packet) bool { return !on(p.Sender, p.Message.GetTo()) })
	slices.SortFunc(all, coresim.ByNumber)
	return all
}

// trail returns the keys of the moves that lead from the first state to b. The last key is b's.
func (x *explorer) trail(b *broken) (keys []uint64) {
	for key := b.key; key >= keyOf(1, 0); key = x.keyOf(key >> keyMoves) {
		keys = append(keys, key)
	}
	slices.Reverse(keys)
	return keys
}

// keyOf returns the key of the move that leads to a node.
func (x *explorer) keyOf(number uint64) uint64 {
	l := sort.Search(len(x.levels), func(i int) bool { return x.levels[i].first > number }) - 1
	chunks := x.levels[l].chunks
	k := sort.Search(len(chunks), func(i int) bool { return chunks[i].first > number }) - 1
	return chunks[k].keys[number-chunks[k].first]
}
