package program

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// diagnose returns the first cause that passes two tests. Something that Watch has seen, or a later answer, must point
// to it, for this key and this member. And the answers must fit once its effect is taken into account.
//
// Neither test is enough alone. Correct programs restart, lag and repeat commands, and most wrong answers have several
// explanations. The causes with the rarest signs come first.
func (q *inquiry) diagnose() diagnosis {
	withoutCause := diagnosis{wrong: q.first}
	for _, cause := range []func() diagnosis{
		q.earlyAnswer, q.emptyResult, q.staleRead, q.falseDrop, q.repeatedCommand, q.orphanAnswer,
		q.lateRestore, q.lateState, q.wrongState, q.secondProposal,
	} {
		q.undecided = false
		d := cause()
		if len(d.suspects) > 0 {
			return d
		}
		if d.isAboutState {
			withoutCause = d
		}
	}
	return withoutCause
}

func (q *inquiry) suspect(r rule.Rule, format string, args ...any) diagnosis {
	return diagnosis{wrong: q.first, suspects: []rule.Finding{r.Findingf(format, args...)}}
}

// isEarly reports whether a write was acknowledged although its entry cannot have come back as committed.
func isEarly(op porcupine.Operation) bool {
	when := circumstancesOf(op)
	if inputOf(op).Read || !isAnswered(op) || !when.call.Watched() || restoresOf(when.answer) != restoresOf(when.call) {
		return false
	}
	hasProposed := when.answer.Proposals > when.call.Proposals
	return hasProposed && when.answer.Returned <= when.call.Proposals || when.answer.Committed == when.call.Committed
}

func (q *inquiry) earlyAnswer() diagnosis {
	early := filter(q.ops, func(op porcupine.Operation) bool { return op.Return <= q.first.Return && isEarly(op) })
	for _, write := range slices.Backward(early) {
		ops := q.edited(func(op *porcupine.Operation) {
			if op.Return >= write.Return && isEarly(*op) {
				*op = unknown(*op)
			}
		})
		if !q.fits(ops, q.first.Return) {
			continue
		}
		when, other := circumstancesOf(write), ""
		if when.answer.Orphans > when.call.Orphans {
			other = "; during that call, the member applied a proposal from before its restart"
		}
		return q.suspect(rule.AnswerAfterApply, "member %d returned success from Process.Do(%s) at %.3fs, "+
			"before that command was in the CommittedEntries of any Ready%s",
			when.member, quoteShort(inputOf(write).Data), when.at.Seconds(), other)
	}
	return diagnosis{}
}

// orphanAnswer finds a write that got the result of an entry from before a restart, while its own entry was in the same Ready.
// Each replay has such entries, so the member must also show that its state is right.
func (q *inquiry) orphanAnswer() diagnosis {
	isDoubted := func(op porcupine.Operation) bool {
		when := circumstancesOf(op)
		return !inputOf(op).Read && isAnswered(op) && when.answer.Orphans > when.call.Orphans
	}
	when := circumstancesOf(q.first)
	showsState := func(op porcupine.Operation) bool {
		return isAnswered(op) && !isDoubted(op) && op.Call > q.first.Return && circumstancesOf(op).process == when.process
	}
	ops := q.edited(func(op *porcupine.Operation) {
		if isDoubted(*op) {
			*op = unknown(*op)
		}
	})
	if !isDoubted(q.first) || !slices.ContainsFunc(q.ops, showsState) || !q.fits(ops, theEnd) {
		return diagnosis{}
	}
	return q.suspect(rule.AnswerAfterApply, "while the client waited for the wrong response, member %d applied a proposal from before its restart. "+
		"Its later responses are right, so it may have given the client the result of that old proposal", when.member)
}

// emptyResult applies only to the first write that succeeds without a result. After that, the Model is known to expect some.
func (q *inquiry) emptyResult() diagnosis {
	i := slices.IndexFunc(q.all, func(op porcupine.Operation) bool {
		return !inputOf(op).Read && isAnswered(op) && len(op.Output.([]byte)) == 0
	})
	if i < 0 || !q.isFirst(q.all[i]) || !q.fits(q.without(q.isFirst), q.first.Return) {
		return diagnosis{}
	}
	return q.suspect(rule.Setup, "Process.Do succeeded on member %d with an empty result, which Workload.Model rejects: "+
		"return the state machine's result, or let Model.Step accept an empty, non-nil []byte as the output", circumstancesOf(q.first).member)
}

// isBehind reports whether a member has answered a read before it acknowledged all entries that were committed at its start.
// While it restores a snapshot, the acknowledged index says too little.
func isBehind(op porcupine.Operation) bool {
	when := circumstancesOf(op)
	isRestoring := slices.ContainsFunc(when.answer.Restores, func(r watch.Restore) bool { return r.IsSnapshot && r.Index == when.answer.Applying })
	return inputOf(op).Read && (when.answer.Applying < when.call.Committed || when.answer.Applied < when.call.Committed && !isRestoring)
}

// staleRead lets each read of a member that was behind begin when that member's state was the latest.
func (q *inquiry) staleRead() diagnosis {
	ops := q.edited(func(op *porcupine.Operation) {
		if isBehind(*op) {
			op.Call = q.before(circumstancesOf(*op).answer.Applied)
		}
	})
	if !slices.ContainsFunc(q.ops, isBehind) || !q.fits(ops, theEnd) {
		return diagnosis{}
	}
	isDoubted := func(op porcupine.Operation) bool { return isBehind(op) && q.hasMissedACall(op) }
	if !q.fits(q.without(isDoubted), q.first.Return) {
		isDoubted = isBehind
	}
	d := q.blame(isDoubted)
	wrong := d.wrong
	when := circumstancesOf(wrong)
	had := fmt.Sprintf("with the entries up to index %d", when.answer.Applying)
	if when.answer.Applying >= when.call.Committed {
		had = fmt.Sprintf("when it had acknowledged the applied entries only up to index %d", when.answer.Applied)
	}
	f := rule.ReadAfterIndex.Findingf("member %d served a read %s, but entry %d was committed before the read began",
		when.member, had, when.call.Committed)
	isLaterTerm := func(op porcupine.Operation) bool {
		return op.Return < wrong.Call && circumstancesOf(op).answer.Term > when.answer.Term
	}
	if when.answer.Leads && slices.ContainsFunc(q.all, isLaterTerm) {
		f.Text += fmt.Sprintf(". It still acted as the leader of term %d, but was deposed", when.answer.Term)
	}
	d.suspects = []rule.Finding{f}
	return d
}

// hasMissedACall reports whether a write of the key, or another answer, came before a read, and from a later state.
// Otherwise the read's member may lack only entries of other keys.
func (q *inquiry) hasMissedACall(read porcupine.Operation) bool {
	return slices.ContainsFunc(q.ops, func(op porcupine.Operation) bool {
		differs := !inputOf(op).Read || !bytes.Equal(op.Output.([]byte), read.Output.([]byte))
		return differs && op.Return < read.Call && circumstancesOf(op).answer.Applying > circumstancesOf(read).answer.Applied
	})
}

// lateState finds a stale read without the help of Watch: the member has caught up later, by nothing but waiting.
func (q *inquiry) lateState() diagnosis {
	reads := filter(q.ops, func(op porcupine.Operation) bool { return inputOf(op).Read && op.Return <= q.first.Return })
	for _, read := range slices.Backward(reads) {
		isSame := func(op porcupine.Operation) bool {
			return isSameRead(op, read) && bytes.Equal(op.Output.([]byte), read.Output.([]byte))
		}
		i := slices.IndexFunc(q.ops, func(op porcupine.Operation) bool { return op.Call > read.Return && isSameRead(op, read) && !isSame(op) })
		if i < 0 || len(q.writesTo(q.ops[i].Return)) > len(q.writesTo(read.Call)) {
			continue
		}
		ops := q.edited(func(op *porcupine.Operation) {
			if isSame(*op) && op.Call < q.ops[i].Call {
				op.Call = 0
			}
		})
		if q.fits(ops, theEnd) {
			d := q.blame(isSame)
			later := circumstancesOf(q.ops[i])
			d.suspects = []rule.Finding{rule.ReadAfterIndex.Findingf("member %d served a read from an old state. At %.3fs, the same read returned %s instead, "+
				"although no write had begun between the two reads", later.member, later.at.Seconds(), quoteShort(q.ops[i].Output.([]byte)))}
			return d
		}
	}
	return diagnosis{}
}

// lateRestore finds a member whose state got a snapshot only after the member had acknowledged it. Such a restore also
// overwrites later writes, and the wrong state spreads by snapshots. So the sign may come from any key.
func (q *inquiry) lateRestore() (d diagnosis) {
	isSnapshot := func(r watch.Restore) bool { return r.IsSnapshot }
	if !slices.ContainsFunc(q.ops, func(op porcupine.Operation) bool {
		return op.Return <= q.first.Return && slices.ContainsFunc(circumstancesOf(op).answer.Restores, isSnapshot)
	}) {
		return diagnosis{}
	}
	for _, ops := range q.byKey {
		key := &inquiry{model: q.model, isMap: q.isMap, ops: ops}
		for _, read := range filter(ops, key.isCorrectedLater) {
			restores := key.restoresBefore(read)
			if len(restores) == 0 {
				return diagnosis{} // the program's reads are stale without a restore too
			}
			if last, when := restores[len(restores)-1], circumstancesOf(read); last.IsSnapshot && d.suspects == nil {
				d = q.suspect(rule.AckEveryReady, "member %d had acknowledged the snapshot at index %d, "+
					"but served Process.Query(%s) from an older state at %.3fs. Later its response was right, "+
					"so it may call Advance or AckApply while it still restores in the background",
					when.member, last.Index, quoteShort(inputOf(read).Data), when.at.Seconds())
				d.suspects[0].Fix = "Finish the restore before you acknowledge the snapshot, and before you apply later entries. " +
					"If another goroutine restores, call AckAppend in place of Advance, and let that goroutine apply and call AckApply."
			}
		}
		if key.undecided {
			return diagnosis{}
		}
	}
	return d
}

// isCorrectedLater reports whether a read was stale although its member had acknowledged all committed entries,
// and the member gave the right answer later, without a further write.
func (q *inquiry) isCorrectedLater(read porcupine.Operation) bool {
	if when := circumstancesOf(read); !inputOf(read).Read || when.answer.Applied < when.call.Committed {
		return false
	}
	i := slices.IndexFunc(q.ops, func(op porcupine.Operation) bool {
		return op.Call > read.Return && isSameRead(op, read) && !bytes.Equal(op.Output.([]byte), read.Output.([]byte))
	})
	if i < 0 || len(q.writesTo(q.ops[i].Return)) > len(q.writesTo(read.Call)) {
		return false
	}
	writes := q.without(func(porcupine.Operation) bool { return true })
	fits := func(op porcupine.Operation) bool { return q.fits(append(slices.Clip(writes), op), op.Return) }
	early := read
	early.Call = 0
	return !fits(read) && fits(early) && fits(q.ops[i])
}

// isSameRead reports whether two calls ask the same of the same member, without a restart or a snapshot in between.
func isSameRead(a, b porcupine.Operation) bool {
	x, y := circumstancesOf(a), circumstancesOf(b)
	return inputOf(a).Read && inputOf(b).Read && bytes.Equal(inputOf(a).Data, inputOf(b).Data) &&
		x.process == y.process && restoresOf(x.answer) == restoresOf(y.answer)
}

func restoresOf(s watch.Status) int {
	if len(s.Restores) == 0 {
		return 0
	}
	return s.Restores[len(s.Restores)-1].Number
}

func (q *inquiry) falseDrop() diagnosis {
	write, fits := q.fitsWith(q.drops)
	if !fits {
		return diagnosis{}
	}
	return q.suspect(rule.ProposeOnce, "member %d returned ErrProposalDropped for Process.Do(%s), but the responses suggest that this command was applied",
		circumstancesOf(write).member, quoteShort(inputOf(write).Data))
}

// repeatedCommand adds a write for each entry that repeats an earlier one, and that a call about this key may have proposed.
func (q *inquiry) repeatedCommand() diagnosis {
	var copies []porcupine.Operation
	for _, repeat := range q.repeats {
		for _, write := range q.writesTo(theEnd) {
			if mayHaveProposed(write, repeat) {
				write.Call = max(write.Call, q.before(repeat.Index))
				write.Metadata = repetition{circumstancesOf(write), repeat}
				copies = append(copies, unknown(write))
			}
		}
	}
	write, fits := q.fitsWith(copies)
	if !fits {
		return diagnosis{}
	}
	r := write.Metadata.(repetition)
	return q.suspect(rule.ProposeOnce, "the committed entries %d and %d have the same data, "+
		"and the responses suggest that Process.Do(%s) of member %d was applied more than once",
		r.Earlier, r.Index, quoteShort(inputOf(write).Data), r.member)
}

// repetition is the Metadata of a write that repeatedCommand adds.
type repetition struct {
	*circumstances
	watch.Repeat
}

func mayHaveProposed(write porcupine.Operation, r watch.Repeat) bool {
	when := circumstancesOf(write)
	if when.call.Committed >= r.Earlier {
		return false
	}
	if when.answer.Proposals == when.call.Proposals { // the member may have passed the call on to another one
		return isAnswered(write) && r.Earlier <= when.answer.Committed
	}
	return when.member == r.Member && when.call.Proposals < r.Proposal && r.Proposal <= when.answer.Proposals
}

// secondProposal finds a write that was proposed again with other data, such as a new request id.
func (q *inquiry) secondProposal() diagnosis {
	var copies []porcupine.Operation
	for _, write := range q.writesTo(theEnd) {
		for range min(q.surplus(write), 8) {
			copies = append(copies, unknown(write))
		}
	}
	write, fits := q.fitsWith(copies)
	if !fits {
		return diagnosis{}
	}
	return q.suspect(rule.ProposeOnce, "during Process.Do(%s), member %d proposed more commands than clients gave it, "+
		"and the responses suggest that the command of this call was applied more than once", quoteShort(inputOf(write).Data), circumstancesOf(write).member)
}

// surplus returns how many more proposals than writes began on a member during a write.
func (q *inquiry) surplus(write porcupine.Operation) int {
	when := circumstancesOf(write)
	n := when.answer.Proposals - when.call.Proposals
	for _, op := range q.all {
		other := circumstancesOf(op)
		isQuery := inputOf(op).Read && other.answer.Proposals == other.call.Proposals // a read may go through the log
		if other.process == when.process && op.Call >= write.Call && other.call.Proposals < when.answer.Proposals && !isQuery {
			n--
		}
	}
	return n
}

// wrongState looks for members whose state is wrong, while the answers of the others fit.
func (q *inquiry) wrongState() diagnosis {
	isRestored := func(op porcupine.Operation) bool { return len(q.restoresBefore(op)) > 0 }
	members := []uint64{circumstancesOf(q.first).member}
	for _, op := range q.ops {
		if id := circumstancesOf(op).member; op.Return <= q.first.Return && !slices.Contains(members, id) {
			members = append(members, id)
		}
	}
	for _, id := range members {
		isDoubted := func(op porcupine.Operation) bool { return circumstancesOf(op).member == id && isRestored(op) }
		if slices.ContainsFunc(q.ops, isDoubted) && q.fits(q.without(isDoubted), theEnd) {
			return q.wrongRestore(isDoubted)
		}
	}
	if slices.ContainsFunc(q.ops, isRestored) && q.fits(q.without(isRestored), theEnd) {
		return q.wrongRestore(func(op porcupine.Operation) bool {
			return isRestored(op) && (!isRestored(q.first) || op.Return >= q.first.Return)
		})
	}
	for _, id := range members {
		isDoubted := func(op porcupine.Operation) bool { return circumstancesOf(op).member == id }
		if q.fits(q.without(isDoubted), theEnd) {
			return q.outvoted(isDoubted)
		}
	}
	return diagnosis{}
}

// outvoted explains the answers of a member that has neither restarted nor got a snapshot.
func (q *inquiry) outvoted(isDoubted func(porcupine.Operation) bool) diagnosis {
	d := q.blame(isDoubted)
	d.isAboutState = true
	wrong := d.wrong
	when := circumstancesOf(wrong)
	isContradicted := slices.ContainsFunc(q.ops, func(op porcupine.Operation) bool { return isAnswered(op) && op.Call > wrong.Return && !isDoubted(op) })
	staysWrong := !q.fits(q.without(func(op porcupine.Operation) bool { return isDoubted(op) && op.Call < wrong.Return }), theEnd)
	if when.call.Watched() && isContradicted && staysWrong && !q.undecided && !isBehind(wrong) && len(q.restoresBefore(wrong)) == 0 {
		d.suspects = []rule.Finding{rule.ApplyInOrder.Findingf("only member %d gives wrong responses, "+
			"and it has neither restarted nor received a snapshot since the first write that they depend on. "+
			"Check that it applies each entry once, and deterministically", when.member)}
	}
	return d
}

// restoresBefore returns those of a call's member that came after the first write of the key.
func (q *inquiry) restoresBefore(op porcupine.Operation) []watch.Restore {
	unwritten := uint64(math.MaxUint64)
	for _, write := range q.ops {
		if !inputOf(write).Read {
			unwritten = min(unwritten, circumstancesOf(write).call.Committed)
		}
	}
	restores := circumstancesOf(op).answer.Restores
	if i := slices.IndexFunc(restores, func(r watch.Restore) bool { return r.Committed > unwritten }); i >= 0 {
		return restores[i:]
	}
	return nil
}

// provenRestores returns the number of restores that a member had at its last right answer before a wrong one.
// An answer during another write proves too little, because several results fit.
func (q *inquiry) provenRestores(wrong porcupine.Operation) (n int) {
	for _, op := range q.ops {
		overlaps := func(write porcupine.Operation) bool {
			return write.Call != op.Call && write.Return > op.Call && (isAnswered(write) || circumstancesOf(write).at >= circumstancesOf(op).at)
		}
		when := circumstancesOf(op)
		showsState := inputOf(op).Read || !q.isMap && len(op.Output.([]byte)) > 0
		if q.hasKeys && showsState && op.Return < wrong.Call && when.member == circumstancesOf(wrong).member &&
			bytes.Equal(inputOf(op).Data, inputOf(wrong).Data) && !slices.ContainsFunc(q.writesTo(op.Return), overlaps) {
			n = max(n, restoresOf(when.call))
		}
	}
	return n
}

// wrongRestore names the last snapshot and the last restart since the member's last right answer.
func (q *inquiry) wrongRestore(isDoubted func(porcupine.Operation) bool) diagnosis {
	d := q.blame(isDoubted)
	d.isAboutState = true
	wrong := d.wrong
	proven := q.provenRestores(wrong)
	var snapshot, restart watch.Restore
	for _, r := range q.restoresBefore(wrong) {
		switch {
		case r.Number <= proven:
		case r.IsSnapshot:
			snapshot, restart = r, watch.Restore{} // it has replaced all that a restart did
		case isDoubtful(r) || !isDoubtful(restart):
			restart = r
		}
	}
	// Restarts are so frequent that their bugs usually show without a snapshot.
	restores := []watch.Restore{snapshot, restart}
	if isDoubtful(restart) {
		slices.Reverse(restores)
	}
	for _, r := range restores {
		if r.Number > 0 {
			d.suspects = append(d.suspects, q.describeRestore(r, wrong, isDoubted))
		}
	}
	return d
}

// isDoubtful reports whether the core may have had to guess the applied index at a restart.
func isDoubtful(r watch.Restore) bool { return r.Replays || r.AssumesSnapshot }

func (q *inquiry) describeRestore(r watch.Restore, wrong porcupine.Operation, isDoubted func(porcupine.Operation) bool) rule.Finding {
	isLater := func(op porcupine.Operation) bool { return isDoubted(op) && op.Return >= wrong.Return }
	f := r.Finding
	f.Text += fmt.Sprintf(". After that, it gave a wrong response to %s", quoteShort(inputOf(wrong).Data))
	advice := fmt.Sprintf("Check that it restarts with exactly the state after entry %d", r.Index)
	if r.IsSnapshot {
		advice = "Check that the snapshot is complete, and that it replaces the whole state before you call Advance or AckApply"
	} else if r.AssumesSnapshot {
		advice = "Check whether its state machine was still behind that snapshot at the restart"
	}
	switch {
	case q.isOld(wrong, isLater):
		f.Text += ". Its response is that of an older state"
	case q.isAhead(r, wrong, isLater):
		f.Text += ". Its response suggests that it has applied some commands twice"
		advice = fmt.Sprintf("Check whether the restored state already had entries after index %d", r.Index)
		if r.IsSnapshot {
			f.Rule = rule.SnapshotMatchesIndex
		}
	}
	if r.Replays && !r.AssumesSnapshot {
		return f
	}
	f.Text += ". " + advice
	if !r.IsSnapshot && !r.AssumesSnapshot {
		f.Fix = "Store the whole state together with the index of its last applied entry, also in a snapshot. At start, restore it, and set Config.Applied to that index."
	}
	return f
}

// isAhead reports whether a wrong answer would fit if the writes between the index and the time of a restore were applied again.
func (q *inquiry) isAhead(r watch.Restore, wrong porcupine.Operation, isLater func(porcupine.Operation) bool) bool {
	const most = 8
	var copies []porcupine.Operation
	for _, write := range q.writesTo(wrong.Return) {
		if when := circumstancesOf(write); when.call.Committed < r.Committed && (when.answer.Committed > r.Index || !isAnswered(write)) {
			copies = append(copies, unknown(write))
		}
	}
	// The other members have not applied those copies.
	ops := q.without(func(op porcupine.Operation) bool {
		return op.Call != wrong.Call && (isLater(op) || op.Return > wrong.Call)
	})
	needsThem := len(copies) > 0 && !q.fits(ops, wrong.Return)
	return needsThem && q.fits(slices.Concat(ops, copies[max(0, len(copies)-most):]), wrong.Return)
}
