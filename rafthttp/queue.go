package rafthttp

import (
	"sync"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// queue holds the messages that wait to be written to a stream. Many goroutines call push, and one
// calls take.
//
// Raft repeats a lost append, but not a lost proposal, and no flow control limits the proposals
// that a follower forwards. So proposals have maxBytes to themselves, and maxLen does not apply to
// them. If the follower becomes the leader, its appends overtake their backlog.
type queue struct {
	maxLen, maxBytes int
	// wake receives a value when a message was pushed or the queue was closed.
	wake wakeup
	// lostProposals counts the proposals that the last setDown dropped. Only its caller may read it.
	lostProposals int

	mu    sync.Mutex
	state queueState
	// msgs is the result of the next take.
	msgs []*raftpb.Message
	// backlog holds the proposals that do not fit into msgs: see proposalWindow.
	backlog []*raftpb.Message
	// next counts msgs, and taken the batch that is being written. total counts both and the backlog.
	// A batch counts towards the limits until release, or the next call of take.
	next, taken, total usage
}

// proposalWindow is the size of the proposals, in bytes, from which a batch takes no further one.
const proposalWindow = 256 << 10

// amount is a number of messages, and their size by queuedBytes.
type amount struct{ length, bytes int }

// usage counts proposals and other messages apart.
type usage struct{ proposals, others amount }

func usageOf(msgs ...*raftpb.Message) (u usage) {
	for _, m := range msgs {
		a := &u.others
		if m.GetType() == raftpb.MsgProp {
			a = &u.proposals
		}
		a.length++
		a.bytes += queuedBytes(m)
	}
	return u
}

func (u usage) length() int { return u.proposals.length + u.others.length }

func (u *usage) add(v usage) {
	u.proposals.length += v.proposals.length
	u.proposals.bytes += v.proposals.bytes
	u.others.length += v.others.length
	u.others.bytes += v.others.bytes
}

func (u *usage) subtract(v usage) {
	u.proposals.length -= v.proposals.length
	u.proposals.bytes -= v.proposals.bytes
	u.others.length -= v.others.length
	u.others.bytes -= v.others.bytes
}

// wakeup wakes one goroutine. A signal is kept until it is received. Several signals count as one.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

type queueState uint8

const (
	// queueOpen: the queue accepts messages if it has room.
	queueOpen queueState = iota
	// queueDown: there is no connection, and the queue refuses messages. If it stored them, they
	// would delay newer messages once the connection is back.
	queueDown
	// queueClosed: the queue refuses new messages for good. take still returns the waiting ones.
	queueClosed
)

type pushed uint8

const (
	pushQueued pushed = iota
	pushFull
	pushDown
)

func newQueue(maxLen, maxBytes int) *queue {
	return &queue{maxLen: maxLen, maxBytes: maxBytes, wake: newWakeup()}
}

func (q *queue) push(m *raftpb.Message) pushed {
	u := usageOf(m)
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.state != queueOpen:
		return pushDown
	case !q.fits(u):
		return pushFull
	case u.proposals.length > 0 && q.next.proposals.bytes >= proposalWindow:
		q.backlog = append(q.backlog, m)
	default:
		q.msgs = append(q.msgs, m)
		q.next.add(u)
	}
	q.total.add(u)
	notify.Send(q.wake)
	return pushQueued
}

// fits reports whether the limits allow one more message, which has this usage.
func (q *queue) fits(u usage) bool {
	if u.proposals.length > 0 {
		have := q.total.proposals
		bytes := have.bytes + u.proposals.bytes
		if have.length < q.maxLen {
			bytes -= (have.length + 1) * messageOverhead // up to maxLen, only the entries count, as for other messages
		}
		return have.length == 0 || bytes <= q.maxBytes
	}
	have := q.total.others
	return have.length == 0 || have.length < q.maxLen && have.bytes+u.others.bytes <= q.maxBytes
}

// take returns the next batch, which is empty only if no message waits. spare is a slice that the
// caller no longer needs; the queue reuses its memory. closed reports that no more messages will come.
func (q *queue) take(spare []*raftpb.Message) (msgs []*raftpb.Message, closed bool) {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	msgs, q.msgs = q.msgs, spare[:0]
	q.total.subtract(q.taken)
	q.taken, q.next = q.next, usage{}
	q.refill()
	return msgs, q.state == queueClosed && len(q.msgs) == 0
}

// refill moves proposals from the backlog to the next batch. A backlog remains only behind a full
// window, so push keeps the proposals in order.
func (q *queue) refill() {
	for len(q.backlog) > 0 && q.next.proposals.bytes < proposalWindow {
		m := q.backlog[0]
		q.backlog[0] = nil
		q.backlog = q.backlog[1:]
		q.msgs = append(q.msgs, m)
		q.next.add(usageOf(m))
	}
	if len(q.backlog) == 0 {
		q.backlog = nil // frees the array after a burst
	}
}

// release makes room for new messages in place of taken ones that are written. It clears msgs.
func (q *queue) release(msgs []*raftpb.Message) {
	u := usageOf(msgs...)
	clear(msgs)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken.subtract(u)
	q.total.subtract(u)
}

// setDown refuses new messages, and drops the waiting ones. It returns how many it dropped.
func (q *queue) setDown() (lost int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == queueOpen {
		q.state = queueDown
	}
	lost = len(q.msgs) + len(q.backlog)
	q.lostProposals = q.next.proposals.length + len(q.backlog)
	clear(q.msgs)
	q.msgs, q.backlog = q.msgs[:0], nil
	q.next, q.taken, q.total = usage{}, usage{}, usage{}
	return lost
}

func (q *queue) setUp() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == queueDown {
		q.state = queueOpen
	}
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.state = queueClosed
	notify.Send(q.wake)
}

func (q *queue) is(state queueState) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state == state
}

func (q *queue) size() (length, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.total.length(), q.total.proposals.bytes + q.total.others.bytes
}

// messageOverhead is roughly the memory of a Message without its entries, in bytes.
const messageOverhead = 256

// queuedBytes estimates how much memory a waiting message uses.
func queuedBytes(m *raftpb.Message) int {
	n := len(m.GetContext())
	if m.GetType() == raftpb.MsgProp {
		n += messageOverhead // maxLen limits this cost for other messages
	}
	for _, e := range m.GetEntries() {
		n += len(e.GetData()) + entryCost
	}
	return n
}
