package replica

import (
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// call is a request of one caller: a command, a read or a change of the members. Each call is
// finished exactly once, even if its caller has given up.
type call struct {
	kind callKind
	// data is a tag that identifies the proposal, followed by the encoded command.
	data   []byte
	change *raftpb.ConfChangeV2 // only for callChange
	// term and at are the term and the tick at which the call was proposed.
	term uint64
	at   uint64

	state atomic.Int32 // a callState

	// result points to the variable for the state machine's result. err says why there is no result.
	// After the signal on the channel done, result and err belong to the caller.
	result any
	err    error
	done   chan struct{}
	// slots limits the group's unfinished calls. This call holds one slot until it is finished.
	slots *limit
}

type callKind uint8

const (
	callCommand callKind = iota
	callRead
	callChange
)

// callState decides which error a caller gets if it gives up.
type callState = int32

const (
	// callWaiting: the command was not proposed yet, or its former proposal is certainly lost.
	callWaiting callState = iota
	// callProposed: the command was proposed, and may take effect.
	callProposed
	// callAbandoned: the caller has given up. The command is not proposed again.
	callAbandoned
)

// finish ends the call with this error, or with the result if err is nil.
func (c *call) finish(err error) {
	c.err = err
	c.slots.leave()
	c.done <- struct{}{}
}

// abandon is called when the caller gives up. The returned error wraps cause, and says whether the
// command may still take effect. The engine may still finish the call afterwards.
func (c *call) abandon(cause error) error {
	if c.kind == callRead {
		c.state.Store(callAbandoned)
		return cause
	}
	if c.state.CompareAndSwap(callWaiting, callAbandoned) {
		return &outcomeError{outcome: ErrNoEffect, cause: cause}
	}
	c.state.CompareAndSwap(callProposed, callAbandoned)
	return &outcomeError{outcome: ErrUnknownOutcome, cause: cause}
}

// fail finishes a call with an error. Except for a read, the error says whether the call may have
// an effect.
func (c *call) fail(cause error) {
	if c.kind == callRead {
		c.finish(cause)
		return
	}
	outcome := ErrNoEffect
	if c.state.Load() != callWaiting {
		outcome = ErrUnknownOutcome
	}
	c.finish(&outcomeError{outcome: outcome, cause: cause})
}

// errAbandoned is the error of a call whose caller gave up before the call had an effect.
var errAbandoned = errors.New("replica: the caller has given up")

// If the caller has given up, dropAbandoned finishes the call and returns true.
func (c *call) dropAbandoned() bool {
	abandoned := c.state.Load() == callAbandoned
	if abandoned {
		c.finish(errAbandoned)
	}
	return abandoned
}

// queue holds calls until package raft accepts them.
type queue struct {
	waiting []*call
	// held is set when package raft could not accept a call yet. No call is tried again until the
	// flag is cleared, for example by a tick or a new leader.
	held bool
}

// tick allows another attempt, and drops calls whose callers have given up.
func (q *queue) tick() {
	q.held = false
	q.waiting = slices.DeleteFunc(q.waiting, (*call).dropAbandoned)
}

// calls are the commands and the membership changes for which callers of this group wait.
//
// Each call must take effect at most once. So a call is proposed again only if its former proposal
// is certainly lost (docs/proposals.md).
type calls struct {
	self uint64
	// judge applies this package's own checks to a change of the members, before it is proposed.
	judge func(*raftpb.ConfChangeV2) refusal
	queue
	// proposed[i] is the call whose proposal has the number first+i. It is nil if that proposal was
	// applied or lost.
	proposed []*call
	first    uint64
	// All proposals with numbers below firstUnsent were sent to a leader. Later ones may still wait
	// in package raft, which sends no proposal until the term is durable. Proposals are always sent
	// in order.
	firstUnsent uint64
	fence       fence
}

// fence detects proposals that were lost on their way to the leader. This member sends the leader a
// frameFence, which asks for the leader's last log index. A frameFence never overtakes a proposal.
// So each earlier proposal is either in the log up to that index, or lost. Once this member has
// applied the log up to that index, it knows which ones are lost.
type fence struct {
	// number identifies the latest frameFence. It starts at a random value, so that an answer from
	// before a restart does not match.
	number      uint64
	askedAt     uint64 // the tick at which the frameFence was sent
	term        uint64 // the term of the leader that was asked
	firstUnsent uint64 // the fence checks the proposals whose numbers are below firstUnsent
	leaderLast  uint64 // the leader's answer: its last log index; 0 before the answer
}

// next returns the number of the next proposal. Each process starts at a random number, so numbers
// do not repeat after a restart.
func (q *calls) next() uint64 { return q.first + uint64(len(q.proposed)) }

// propose proposes the waiting calls to rn. If rn cannot accept a call at the moment, this call
// and the later ones go on waiting.
func (q *calls) propose(rn *raft.RawNode, now uint64) {
	if q.held || len(q.waiting) == 0 {
		return
	}
	term := rn.BasicStatus().Term
	n := 0
	for _, c := range q.waiting {
		if !c.state.CompareAndSwap(callWaiting, callProposed) {
			c.finish(errAbandoned)
			n++
			continue
		}
		c.term, c.at = term, now
		err := q.proposeOne(rn, c)
		if err == nil {
			q.proposed = append(q.proposed, c)
			n++
			continue
		}
		c.state.CompareAndSwap(callProposed, callWaiting)
		if refused := refusalOf(err); refused != tryAgain {
			c.fail(refused)
			n++
			continue
		}
		q.held = true
		break
	}
	q.waiting = slices.Delete(q.waiting, 0, n)
}

func (q *calls) proposeOne(rn *raft.RawNode, c *call) error {
	t := tag{origin: q.self, seq: q.next()}
	if c.kind == callChange {
		if refused := q.judge(c.change); refused != accepted {
			return refused
		}
		t.put(c.change.Context)
		return rn.ProposeConfChangeIn(c.term, c.change)
	}
	t.put(c.data)
	return rn.ProposeIn(c.term, c.data)
}

// take removes the call with this tag and returns it, or nil if there is none.
func (q *calls) take(t tag) *call {
	i := t.seq - q.first // if seq is smaller, this wraps around to a number beyond the end
	if t.origin != q.self || i >= uint64(len(q.proposed)) {
		return nil
	}
	c := q.proposed[i]
	q.proposed[i] = nil
	q.trim()
	return c
}

// trim removes nil elements from the front of q.proposed.
func (q *calls) trim() {
	n := 0
	for n < len(q.proposed) && q.proposed[n] == nil {
		n++
	}
	q.first += uint64(n)
	if n == len(q.proposed) {
		q.proposed = q.proposed[:0] // keep the array
	} else {
		q.proposed = q.proposed[n:]
	}
}

// The method lost moves a call back to the queue if its proposal has a number below `end` and a
// term below `before`. Use it only if these proposals can never take effect.
func (q *calls) lost(end, before uint64) {
	q.proposeAgain(end, func(term uint64) bool { return term < before })
}

// proposeAgain moves calls from q.proposed back to the queue. It moves a call if the number of its
// proposal is below `end`, and the callback `lost` returns true for the proposal's term.
func (q *calls) proposeAgain(end uint64, lost func(term uint64) bool) {
	var again []*call
	for i := uint64(0); i < uint64(len(q.proposed)) && q.first+i < end; i++ {
		if c := q.proposed[i]; c != nil && lost(c.term) {
			q.proposed[i] = nil
			if c.again() {
				again = append(again, c)
			}
		}
	}
	q.trim()
	q.waiting = slices.Insert(q.waiting, 0, again...)
}

// again prepares a call for another proposal, after its former proposal was lost. If the caller has
// given up, the call is finished instead, and the result is false.
func (c *call) again() bool {
	if !c.state.CompareAndSwap(callProposed, callWaiting) {
		c.finish(errAbandoned)
		return false
	}
	// The next proposal writes a new tag into c.data. Make a copy, because package raft may still
	// use the old bytes.
	c.data = slices.Clone(c.data)
	if c.change != nil {
		c.change = proto.CloneOf(c.change)
	}
	return true
}

// dropped handles the leader's refusal of the proposal with this number. Depending on the reason,
// the call is proposed again later, or fails.
func (q *calls) dropped(seq uint64, why error) {
	c := q.take(tag{origin: q.self, seq: seq})
	switch {
	case c == nil || !c.again():
	case why == tryAgain:
		q.waiting, q.held = slices.Insert(q.waiting, 0, c), true
	default:
		c.fail(why)
	}
}

// errSnapshot is the reason for a call's unknown outcome after this member has received a snapshot.
var errSnapshot = errors.New("this member lagged and received a snapshot, which may contain the effect")

// replaced handles a received snapshot whose last entry has the given term. The snapshot may or may
// not contain the effects of calls that were proposed in this term or earlier. So these calls fail
// with an unknown outcome.
func (q *calls) replaced(term uint64) {
	for i, c := range q.proposed {
		if c != nil && c.term <= term {
			q.proposed[i] = nil
			c.fail(errSnapshot)
		}
	}
	q.trim()
}

// refuse fails the calls that wait to be proposed.
func (q *calls) refuse(cause error) {
	for _, c := range q.waiting {
		c.fail(cause)
	}
	q.waiting = nil
}

func (q *calls) end(cause error) {
	q.refuse(cause)
	for _, c := range q.proposed {
		if c != nil {
			c.fail(cause)
		}
	}
	q.proposed = nil
}

// askFence reports whether it is time to ask the leader of this term for its last log index. If so,
// it prepares q.fence, and the caller must send the frameFence.
func (q *calls) askFence(term, now uint64) bool {
	f := &q.fence
	if f.term == term && (f.leaderLast > 0 || now < f.askedAt+electionTicks) {
		return false // this member has just asked, or checkFence has not used the answer yet
	}
	if q.firstUnsent <= q.first {
		return false // the oldest call was not sent yet
	}
	*f = fence{number: f.number + 1, askedAt: now, term: term, firstUnsent: q.firstUnsent}
	return true
}

// noteSent records that the proposal with this tag was sent to the leader.
func (q *calls) noteSent(t tag) {
	if t.origin == q.self {
		q.firstUnsent = t.seq + 1
	}
}

// fenced handles the leader's answer to a frameFence.
func (q *calls) fenced(term, number, last uint64) {
	if f := &q.fence; f.number == number && f.term == term {
		f.leaderLast = last
	}
}

// checkFence proposes calls again if the fence shows that their proposals are lost. index is the
// last entry that was given to the state machine. Once index has reached the leader's answer, each
// proposal that the fence covers has either appeared in the log or is lost.
func (q *calls) checkFence(index uint64) {
	if f := &q.fence; f.leaderLast > 0 && index >= f.leaderLast {
		f.leaderLast = 0
		// Do not repeat proposals of earlier terms. Even if this leader's log lacks one of them, the
		// next leader may have it and commit it.
		q.proposeAgain(f.firstUnsent, func(term uint64) bool { return term == f.term })
	}
}

func (q *calls) oldest() *call {
	if len(q.proposed) == 0 {
		return nil
	}
	return q.proposed[0]
}
