package program

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/cluster"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// judge completes the result of a run that has ended.
func (r *run) judge() Result {
	result := r.journal.result()
	result.DiskUses = r.sabotage.uses(r.ExtraFaults)
	if result.Failure == nil {
		result = r.judgeAnswers(result)
	}
	if result.Failure != nil {
		result.Failure.legend = r.ids.legend()
		result.Failure.notePlan(r.plan)
		result.Failure.Trace = r.traceOf(result.Failure)
	}
	return result
}

func (r *run) judgeAnswers(result Result) Result {
	result.countCalls(&r.history)
	if r.Workload.Model.Step == nil {
		return result
	}
	r.history.ops = simplify(r.history.ops, r.defaultWorkload)
	switch verdict := cluster.Judge(r.Workload.Model, r.history.ops, describeOperation); verdict.Result {
	case porcupine.Ok:
		result.Linearizable = 1
	case porcupine.Illegal:
		result.Failure = r.explain(verdict)
	}
	return result
}

func (r *run) explain(verdict cluster.Verdict) *Failure {
	f := rule.Linearizability.Findingf("the history is not linearizable: "+
		"a single server could not have given these answers.%s", verdict.Explanation)
	if verdict.Wrong == nil {
		return newFailure(f, nil, r.journal.events)
	}
	when := verdict.Wrong.Metadata.(*circumstances)
	isRead := verdict.Wrong.Input.(cluster.Operation).Read
	suspects := slices.Concat(r.suspectFlip(when.at), r.suspectLostData(when.member, when.at), r.suspectEarlyAnswer(when.at), r.suspectEmptyResult(verdict.Wrong), r.suspectFalseDrop(verdict.Wrong),
		watch.SuspectsOfAnswer(when.member, isRead, when.call, when.answer))
	if when.at < r.habits.learnedAt {
		suspects = append(suspects, rule.Setup.Findingf("this was before any fault: does the Workload's Model fit your commands and answers?"))
	}
	earlier := slices.DeleteFunc(slices.Clone(r.journal.events), func(e event) bool { return e.at > when.at })
	failure := newFailure(f, suspects, earlier)
	failure.wrong = when
	return failure
}

// suspectEarlyAnswer looks for a write that was acknowledged although none of the member's proposals came back meanwhile.
func (r *run) suspectEarlyAnswer(before time.Duration) []rule.Finding {
	for _, op := range slices.Backward(r.history.ops) {
		in, when := op.Input.(cluster.Operation), op.Metadata.(*circumstances)
		isAcknowledged := !in.Read && op.Return != math.MaxInt64
		isEarly := when.answer.Proposals > when.call.Proposals && when.answer.Returned == when.call.Returned
		if isAcknowledged && isEarly && when.at <= before {
			return []rule.Finding{rule.AnswerAfterApply.Findingf(
				"member %d answered Do(%.40q) at %.3fs, before any Ready had that command as committed", when.member, in.Data, when.at.Seconds())}
		}
	}
	return nil
}

// suspectEmptyResult tells whether the wrong answer is a write that has succeeded without a result.
func (r *run) suspectEmptyResult(wrong *porcupine.Operation) []rule.Finding {
	if wrong.Input.(cluster.Operation).Read || len(wrong.Output.([]byte)) > 0 {
		return nil
	}
	ops := slices.Clone(r.history.ops)
	i := slices.IndexFunc(ops, func(op porcupine.Operation) bool { return op.Call == wrong.Call })
	ops[i].Output = []byte(nil)
	if !cluster.Fits(r.Workload.Model, ops, wrong.Return) {
		return nil
	}
	return []rule.Finding{rule.Setup.Findingf("Do succeeded on member %d with an empty result: return the state machine's result, "+
		"or let the Model accept an empty one, which is not nil", wrong.Metadata.(*circumstances).member)}
}

// suspectFalseDrop looks for a write that was reported as dropped, but would explain the wrong answer.
func (r *run) suspectFalseDrop(wrong *porcupine.Operation) []rule.Finding {
	const maxTries = 20
	earlier := slices.DeleteFunc(slices.Clone(r.history.doubtful), func(op porcupine.Operation) bool { return op.Call > wrong.Return })
	for _, op := range earlier[max(0, len(earlier)-maxTries):] {
		if cluster.Fits(r.Workload.Model, append(slices.Clip(r.history.ops), op), wrong.Return) {
			return []rule.Finding{rule.ProposeOnce.Findingf("member %d returned ErrProposalDropped for Do(%.40q), but the answers would fit if it was applied",
				op.Metadata.(*circumstances).member, op.Input.(cluster.Operation).Data)}
		}
	}
	return nil
}

// simplify removes operations that cannot change the verdict. Each concurrent one can double the time of the check.
//
//   - A read that encloses an equal one can take effect right after it.
//   - In a map, an unanswered write of a value that was never read can take effect at the very end.
func simplify(ops []porcupine.Operation, isMap bool) []porcupine.Operation {
	type read struct{ question, answer string }
	lastCall := map[read]int64{}
	seen := map[string]bool{}
	var kept []porcupine.Operation
	for _, op := range ops { // in the order of their returns
		if in := op.Input.(cluster.Operation); in.Read {
			key := read{question: string(in.Data), answer: string(op.Output.([]byte))}
			if op.Call < lastCall[key] {
				continue
			}
			lastCall[key] = op.Call
			seen[fmt.Sprintf("%s=%s", key.question, key.answer)] = true
		}
		kept = append(kept, op)
	}
	return slices.DeleteFunc(kept, func(op porcupine.Operation) bool {
		return isMap && op.Return == math.MaxInt64 && !seen[string(op.Input.(cluster.Operation).Data)]
	})
}
