package explore

import (
	"hash/maphash"
	"strconv"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// worker tries the moves from nodes, on one core.
type worker struct {
	*explorer
	// scratch is the cluster in which a move is performed. Only the member that acts is copied into
	// it. The other members are shared with other states.
	scratch coresim.Cluster
	encoder coresim.Encoder
	memo    []memoSlot
	sums    []fingerprint
	moved   []move
	room    []uint32
	marks   *marks.Marks
	// absorbed, if set, is called for each message that absorb delivers.
	absorbed func(*move)
}

// outcome is the effect of a move on the member that acts.
type outcome struct {
	member, truth uint32
	// sent holds the messages that the member sends, as numbers in the pool.
	sent       []uint32
	idle       bool // the move has no effect, except for a crash before it
	impossible bool
	violation  *coresim.Violation
}

// A memoSlot caches the outcome of a move that has passed all checks. A cache hit skips the checks.
// That is safe, because the key covers all their inputs, such as the other members and the
// committed entries.
type memoSlot struct {
	key              memoKey
	member, truth    uint32
	sent             [6]uint32
	count            uint8
	idle, impossible bool
}

type memoKey struct {
	members                 [maxExplored]uint32
	truth, message          uint32
	n                       uint16
	crashBefore, crashAfter uint16
	number                  uint8
	kind                    coresim.ActionKind
	member, target          uint8
	atomic                  bool
}

// The size of a memo is a power of two between these limits.
const minMemoSlots, maxMemoSlots = 1 << 12, 1 << 20

// growMemo lets the memo grow with the search. A small search would spend most of its time on clearing a large one.
func (w *worker) growMemo() {
	if n := len(w.memo); n < maxMemoSlots && 4*w.states.Load() > uint64(n) {
		old := w.memo
		w.memo = make([]memoSlot, 4*n)
		for i := range old {
			*w.slotOf(old[i].key) = old[i]
		}
	}
}

func (w *worker) slotOf(key memoKey) *memoSlot {
	return &w.memo[maphash.Comparable(memoSeed, key)&uint64(len(w.memo)-1)]
}

var memoSeed = maphash.MakeSeed()

// act returns the outcome of a move. outcome.sent is valid until the next call.
func (w *worker) act(n *node, m *move) outcome {
	key := memoKey{
		members: n.members, truth: n.truth, message: m.message, kind: m.kind, member: m.member, target: m.target, n: m.n,
		crashBefore: m.crashBefore, crashAfter: m.crashAfter, number: requestNumber(n, m), atomic: w.atomic(n, m),
	}
	slot := w.slotOf(key)
	if slot.key == key {
		return outcome{member: slot.member, truth: slot.truth, sent: slot.sent[:slot.count], idle: slot.idle, impossible: slot.impossible}
	}
	o := w.perform(n, m)
	if len(o.sent) <= len(slot.sent) && o.violation == nil {
		*slot = memoSlot{key: key, member: o.member, truth: o.truth, count: uint8(len(o.sent)), idle: o.idle, impossible: o.impossible}
		copy(slot.sent[:], o.sent)
	}
	return o
}

// perform performs a move on a copy of the member that acts, and runs all checks.
func (w *worker) perform(n *node, m *move) outcome {
	c := &w.scratch
	c.Members = c.Members[:0]
	for i := range w.size {
		c.Members = append(c.Members, w.members.at(n.members[i]).Member)
	}
	acts := c.Members[m.member-1].Clone()
	c.Members[m.member-1] = acts
	c.Truth = w.truths.at(n.truth).Clone()
	c.InFlight, c.Violation = c.InFlight[:0], nil

	o := outcome{member: n.members[m.member-1], truth: n.truth}
	before := o.member
	if m.crashBefore > 0 {
		w.crashNow(c, m)
		before = w.keepMember(acts, c.Members)
		acts = acts.Clone()
		c.Members[m.member-1] = acts
	}
	var p *coresim.Packet
	if m.kind == coresim.ActDeliver {
		p = c.Inject(w.messages.at(m.message).Message, uint64(m.link/maxExplored)+1)
	}
	if !w.happen(c, n, m, p) {
		o.impossible = true
		return o
	}
	if c.Violation != nil {
		return outcome{violation: c.Violation}
	}
	o.member = w.keepMember(acts, c.Members)
	o.truth = w.keepTruth(&c.Truth)
	for _, p := range c.InFlight {
		if p.Message.GetTo() <= uint64(w.size) {
			o.sent = append(o.sent, w.keepMessage(p))
		}
	}
	o.idle = len(o.sent) == 0 && o.member == before && o.truth == n.truth
	return o
}

// crashNow crashes the member that acts in the move m, and restarts it at once.
func (x *explorer) crashNow(c *coresim.Cluster, m *move) {
	c.Do(&coresim.Action{Kind: coresim.ActCrash, Member: uint64(m.member), N: uint64(m.crashBefore) - 1})
	x.settle(c, c.Member(uint64(m.member)), true)
}

// happen performs a move's action and its immediate effects, or returns false if the action is
// impossible.
func (x *explorer) happen(c *coresim.Cluster, n *node, m *move, p *coresim.Packet) bool {
	if c.Violation != nil || m.kind == coresim.ActRestart {
		return true // the move is only a crash
	}
	a := x.action(n, m)
	if p != nil {
		a = *p.Action(m.kind)
	}
	if a.Kind == coresim.ActApply && !c.CopyMachine(c.Member(uint64(m.member))) {
		return true
	}
	if !c.Do(&a) {
		return false
	}
	acts := c.Member(uint64(m.member))
	x.settle(c, acts, x.atomic(n, m))
	if m.crashAfter == 0 || c.Violation != nil || !acts.Up() {
		return m.crashAfter == 0 || c.Violation != nil
	}
	if f := factsOf(acts); int(m.crashAfter) > f.units {
		// All writes would survive this crash. That equals a crash before the member's next move,
		// which addCrashesBefore already covers.
		return false
	}
	c.Do(&coresim.Action{Kind: coresim.ActCrash, Member: acts.ID, N: uint64(m.crashAfter) - 1})
	x.settle(c, acts, true)
	return true
}

// settle completes the move of the last action: writes become durable (if atomic is set), committed
// entries are applied, and a crashed member restarts.
func (x *explorer) settle(c *coresim.Cluster, m *coresim.Member, atomic bool) {
	for !m.Lost && !m.Removed && c.Violation == nil {
		a := coresim.Action{Member: m.ID}
		switch {
		case !m.Up():
			a.Kind = coresim.ActRestart
		case len(m.Disk.Writes) > 0 && atomic:
			a.Kind, a.N = coresim.ActWrite, 1
		case len(m.Batches) > 0 && !(x.model.SlowApply && m.Batches[0].ChangesConfig()):
			a.Kind = coresim.ActApply
			if !c.CopyMachine(m) {
				return
			}
		default:
			if atomic {
				m.Disk.Sync()
			}
			return
		}
		c.Do(&a)
	}
}

// atomic reports whether the writes caused by a move are durable at once.
func (x *explorer) atomic(n *node, m *move) bool {
	return !x.model.SlowWrites && !m.stalls && m.crashAfter == 0 && m.diskWorks(n)
}

func requestNumber(n *node, m *move) uint8 {
	if m.kind == coresim.ActPropose || m.kind == coresim.ActRead {
		return n.used[m.spends] + 1
	}
	return 0
}

// action returns the action of the move m. For a delivery, the caller uses Packet.Action instead.
func (x *explorer) action(n *node, m *move) coresim.Action {
	a := coresim.Action{Kind: m.kind, Member: uint64(m.member), Target: uint64(m.target), N: uint64(m.n)}
	op := coresim.Request{Number: uint64(requestNumber(n, m))}
	switch m.kind {
	case coresim.ActPropose:
		a.Data = append(op.AppendTo(nil), "k="+strconv.FormatUint(op.Number, 10)...)
	case coresim.ActRead:
		op.Client = 1
		a.Data = append(op.AppendTo(nil), 'k')
	case coresim.ActChange:
		a.N, a.Change = 0, x.model.Changes[m.n]
	}
	return a
}
