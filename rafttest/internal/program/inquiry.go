package program

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// theEnd is later than all answers.
const theEnd = math.MaxInt64 - 1

// inquiry looks for the cause of a history that is not linearizable. It edits the calls that concern the same key as
// the wrong answer, and asks the Model whether they fit then. A key is a part of the Model's Partition.
type inquiry struct {
	// model has no Partition.
	model           porcupine.Model
	isMap, hasKeys  bool
	all, ops, drops []porcupine.Operation // of all keys; of this key; its doubtful writes
	byKey           [][]porcupine.Operation
	repeats         []watch.Repeat
	// first is the first answer with which the history no longer fits. An earlier one may be the wrong one.
	first porcupine.Operation
	// undecided is set once a check has taken too long. From then on, nothing fits.
	undecided bool
}

// diagnosis is the result of an inquiry.
type diagnosis struct {
	suspects []rule.Finding
	// wrong is the answer to blame. If that is not the verdict's, explanation replaces the verdict's too.
	wrong       porcupine.Operation
	explanation string
	// isAboutState is set if the member of that answer seems to have a wrong state.
	isAboutState bool
}

func (r *run) newInquiry(first porcupine.Operation) *inquiry {
	return newInquiry(r.Workload.Model, r.defaultWorkload, &r.history, r.watch.Repeats(), first)
}

func newInquiry(model porcupine.Model, isMap bool, h *history, repeats []watch.Repeat, first porcupine.Operation) *inquiry {
	q := &inquiry{model: model, isMap: isMap, hasKeys: model.Partition != nil, all: h.ops, repeats: repeats, first: first}
	q.model.Partition = nil
	q.ops, q.drops = h.ops, h.doubtful
	if !q.hasKeys {
		q.byKey = [][]porcupine.Operation{h.ops}
		return q
	}
	// A Partition need not keep the order or the Metadata, but it must keep the times.
	for _, part := range model.Partition(slices.Concat(h.ops, h.doubtful)) {
		calls := map[int64]bool{}
		for _, op := range part {
			calls[op.Call] = true
		}
		inKey := func(op porcupine.Operation) bool { return calls[op.Call] }
		ops := slices.Clone(filter(h.ops, inKey)) // drops the spare capacity
		q.byKey = append(q.byKey, ops)
		if inKey(first) {
			q.ops, q.drops = ops, filter(h.doubtful, inKey)
		}
	}
	return q
}

func filter(ops []porcupine.Operation, keep func(porcupine.Operation) bool) []porcupine.Operation {
	return slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool { return !keep(op) })
}

func (q *inquiry) isFirst(op porcupine.Operation) bool { return op.Call == q.first.Call }

// fits reports whether the answers up to a time are certainly linearizable.
func (q *inquiry) fits(ops []porcupine.Operation, through int64) bool {
	if q.undecided {
		return false
	}
	result := coresim.CheckThrough(q.model, simplify(ops, q.isMap), through)
	q.undecided = result == porcupine.Unknown
	return result == porcupine.Ok
}

// edited returns the calls of the key, after a change to each.
func (q *inquiry) edited(edit func(*porcupine.Operation)) []porcupine.Operation {
	ops := slices.Clone(q.ops)
	for i := range ops {
		edit(&ops[i])
	}
	return ops
}

// without leaves out some answers. A write among them has still taken effect in time, but its result is unknown.
func (q *inquiry) without(isDoubted func(porcupine.Operation) bool) (ops []porcupine.Operation) {
	for _, op := range q.ops {
		switch {
		case !isDoubted(op):
			ops = append(ops, op)
		case !inputOf(op).Read:
			op.Output = []byte(nil)
			ops = append(ops, op)
		}
	}
	return ops
}

// unknown returns a write as if its call had not returned.
func unknown(write porcupine.Operation) porcupine.Operation {
	write.Output, write.Return = []byte(nil), math.MaxInt64
	return write
}

// fitsWith reports whether further writes would explain the first wrong answer, and all others until the next of those writes.
// The other members' answers thus refute a write that only one member seems to have applied.
func (q *inquiry) fitsWith(writes []porcupine.Operation) (last porcupine.Operation, fits bool) {
	const most = 16 // each doubles the time of a check that fails
	slices.SortStableFunc(writes, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	n := sort.Search(len(writes), func(i int) bool { return writes[i].Call > q.first.Return })
	through := int64(theEnd)
	if n < len(writes) {
		through = writes[n].Call
	}
	if writes = writes[max(0, n-most):n]; len(writes) == 0 || !q.fits(slices.Concat(q.ops, writes), through) {
		return last, false
	}
	// Some of them may be needless.
	needed := sort.Search(len(writes)-1, func(i int) bool { return q.fits(slices.Concat(q.ops, writes[:i+1]), q.first.Return) })
	q.undecided = false
	return writes[needed], true
}

// blame assumes that only doubted answers are wrong, and returns the first of them that contradicts the others.
// That may be an earlier one than q.first, because a write with an unknown outcome can explain a wrong answer for a while.
func (q *inquiry) blame(isDoubted func(porcupine.Operation) bool) diagnosis {
	doubted := filter(q.ops, func(op porcupine.Operation) bool { return op.Return <= q.first.Return && isDoubted(op) })
	from := func(i int) func(porcupine.Operation) bool {
		return func(op porcupine.Operation) bool { return op.Return >= doubted[i].Return && isDoubted(op) }
	}
	if len(doubted) == 0 {
		return diagnosis{wrong: q.first}
	}
	i := sort.Search(len(doubted)-1, func(i int) bool { return !q.fits(q.without(from(i+1)), q.first.Return) })
	wrong := doubted[i]
	if q.undecided || q.isFirst(wrong) {
		return diagnosis{wrong: q.first}
	}
	right := q.without(from(i))
	for j, op := range right {
		if from(i)(op) {
			right[j] = unknown(op) // so that it is not shown
		}
	}
	return diagnosis{wrong: wrong, explanation: coresim.Blame(q.model, simplify(right, q.isMap), q.first.Return, wrong, describeOperation)}
}

// before returns a time of the history at which no member had got an entry as committed yet.
func (q *inquiry) before(index uint64) (time int64) {
	for _, op := range q.all {
		if when := circumstancesOf(op); when.call.Watched() && when.call.Committed < index {
			time = max(time, op.Call)
		}
	}
	return time
}

// writesTo returns the writes of the key that began before a time.
func (q *inquiry) writesTo(end int64) []porcupine.Operation {
	return filter(q.ops, func(op porcupine.Operation) bool { return !inputOf(op).Read && op.Call < end })
}

// isOld reports whether an answer is that of a read, and would have been right at an earlier time.
func (q *inquiry) isOld(wrong porcupine.Operation, isDoubted func(porcupine.Operation) bool) bool {
	wrong.Call = 0
	return inputOf(wrong).Read && q.fits(append(q.without(isDoubted), wrong), q.first.Return)
}
