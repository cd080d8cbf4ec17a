package sim

import (
	"cmp"
	"slices"

	"github.com/raft/raft/rafttest/internal/coresim"
)

type eventKind uint8

const (
	evTick eventKind = iota
	evDeliver
	evWrite
	evApply
	evClient
	evFault
	evRestart
	evResume
	evHealLinks
	evFlap
	evReport
	evFetch
	evFetched
	evBlock
)

// event is a planned event of the simulation, at a point in virtual time.
type event struct {
	at uint64
	// seq numbers the events as they are planned. Events at the same time happen in this order.
	seq    uint64
	kind   eventKind
	report coresim.ActionKind // for evReport: what the sender learns
	a, b   uint64             // arguments, such as a member's id; their meaning depends on the kind
	fetch  uint64             // for evFetch and evFetched: the OpenFetch.Number
	packet *coresim.Packet
}

// queue holds the planned events. It is a heap in which each node has four children.
type queue struct {
	events []event
	seq    uint64
}

func (e *event) before(o *event) bool { return e.at < o.at || (e.at == o.at && e.seq < o.seq) }

func (q *queue) push(e event) {
	q.seq++
	e.seq = q.seq
	q.events = append(q.events, e)
	h, i := q.events, len(q.events)-1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&h[parent]) {
			break
		}
		h[i] = h[parent]
		i = parent
	}
	h[i] = e
}

// hurryWork reschedules all writes, applies and fetches so that none happens after the given time.
func (q *queue) hurryWork(latest uint64) {
	for i := range q.events {
		if e := &q.events[i]; e.kind == evWrite || e.kind == evApply || e.kind == evFetch || e.kind == evFetched {
			e.at = min(e.at, latest)
		}
	}
	slices.SortFunc(q.events, func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq)) })
}

func (q *queue) pop() event {
	h := q.events
	top, last := h[0], h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	q.events = h
	if len(h) == 0 {
		return top
	}
	i := 0
	for {
		child := 4*i + 1
		if child >= len(h) {
			break
		}
		for k, end := child+1, min(child+4, len(h)); k < end; k++ {
			if h[k].before(&h[child]) {
				child = k
			}
		}
		if !h[child].before(&last) {
			break
		}
		h[i] = h[child]
		i = child
	}
	h[i] = last
	return top
}
