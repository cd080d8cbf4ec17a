package coresim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/marks"
)

// served reports whether ops[since:] has both a read and a write that were answered.
func (h *history) served(since int) bool {
	var read, written bool
	for i := since; i < len(h.ops); i++ {
		if o := &h.ops[i]; o.op.Number != 0 && o.until != open {
			read, written = read || o.read, written || !o.read
		}
	}
	return read && written
}

// history holds the operations of all clients. Each client waits for at most one answer at a time.
type history struct {
	ops []clientOp
	// current is, for each client, the index of the operation whose answer it waits for, or -1.
	current []int
	// clock is a logical clock. It advances whenever an operation begins or is answered.
	clock int64
}

type clientOp struct {
	op          Request
	member      uint64
	read        bool
	data        []byte
	answer      []byte
	call, until int64
}

// open is the end time of an operation whose outcome is unknown.
const open = math.MaxInt64

// Operation is identical to rafttest.Operation, because both are aliases of the same unnamed type.
type Operation = struct {
	Read bool
	Data []byte
}

func (h *history) begin(op Request, member uint64, data []byte, read bool) {
	if h == nil {
		return
	}
	h.giveUp(op.Client)
	h.clock++
	h.current[op.Client] = len(h.ops)
	h.ops = append(h.ops, clientOp{
		op: op, member: member, read: read, data: data[operationBytes:], call: h.clock, until: open,
	})
}

// pending returns the operation that a client has begun and still waits for, or nil.
func (h *history) pending(client uint16) *clientOp {
	for len(h.current) <= int(client) {
		h.current = append(h.current, -1)
	}
	if i := h.current[client]; i >= 0 {
		return &h.ops[i]
	}
	return nil
}

// servedBy returns the member that serves an operation, or 0 if no client waits for the answer.
func (h *history) servedBy(op Request) uint64 {
	if h == nil {
		return 0
	}
	if o := h.pending(op.Client); o != nil && o.op == op {
		return o.member
	}
	return 0
}

func (h *history) end(op Request, answer []byte) {
	if h.servedBy(op) == 0 {
		return
	}
	h.clock++
	o := h.pending(op.Client)
	o.answer, o.until = answer, h.clock
	h.current[op.Client] = -1
}

// refused removes an operation that had no effect.
func (h *history) refused(op Request) {
	if h.servedBy(op) == 0 {
		return
	}
	h.pending(op.Client).op.Number = 0
	h.current[op.Client] = -1
}

// giveUp ends the wait for the answer to a client's operation. A write stays in the history as
// unfinished, because it may still take effect at any time. A read is removed, because it has no
// effect.
func (h *history) giveUp(client uint16) {
	if o := h.pending(client); o != nil && o.read {
		o.op.Number = 0
	}
	h.current[client] = -1
}

// crashed makes clients stop waiting for the operations that the crashed member was serving.
func (h *history) crashed(member uint64) {
	if h == nil {
		return
	}
	for client := range h.current {
		if o := h.pending(uint16(client)); o != nil && o.member == member {
			h.giveUp(uint16(client))
		}
	}
}

// maxCheck is the time limit for checking that a history is linearizable.
const maxCheck = 10 * time.Second

// operations returns the history for a porcupine model. It omits unanswered reads and all refused
// operations.
func (h *history) operations() (ops []porcupine.Operation) {
	for i := range h.ops {
		o := &h.ops[i]
		refused := o.op.Number == 0
		unansweredRead := o.read && o.until == open
		if refused || unansweredRead {
			continue
		}
		ops = append(ops, porcupine.Operation{
			ClientId: int(o.op.Client), Input: Operation{Read: o.read, Data: o.data}, Call: o.call,
			Output: o.answer, Return: o.until, Metadata: o,
		})
	}
	return ops
}

// CheckHistory checks that the answers to the clients could come from a single machine. It returns
// false if the check takes longer than ten seconds. A model without Step accepts every answer.
func (c *Cluster) CheckHistory(model *porcupine.Model) (decided bool) {
	if model.Step == nil {
		return true
	}
	switch porcupine.CheckOperationsTimeout(*model, c.history.operations(), maxCheck) {
	case porcupine.Ok:
		c.Mark(marks.HistoryLinearizable)
	case porcupine.Illegal:
		c.Fail(&Violation{Rule: simrule.Linearizability, Detail: "the history is not linearizable: a single state machine could not have returned " +
			"these results to the clients"})
	default:
		c.Mark(marks.HistoryTooLongToDecide)
		return false
	}
	return true
}

// acknowledged returns, for each client, the number of its last command that was answered.
func (h *history) acknowledged() []uint64 {
	last := make([]uint64, len(h.current))
	for _, o := range h.ops {
		if !o.read && o.op.Number != 0 && o.until != open {
			last[o.op.Client] = max(last[o.op.Client], o.op.Number)
		}
	}
	return last
}

// RegisterModel returns the porcupine model of the default state machine.
func RegisterModel() porcupine.Model {
	return porcupine.Model{
		Partition: partitionByKey,
		Init:      func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			in := input.(Operation)
			if in.Read {
				answer, _ := output.([]byte)
				return string(answer) == state.(string), state
			}
			_, value := cutCommand(in.Data)
			return true, value
		},
		DescribeOperation: func(input, output any) string {
			in := input.(Operation)
			if in.Read {
				return fmt.Sprintf("read %s: %s", in.Data, output)
			}
			return fmt.Sprintf("write %s", in.Data)
		},
	}
}

func partitionByKey(ops []porcupine.Operation) [][]porcupine.Operation {
	var parts [][]porcupine.Operation
	places := map[string]int{}
	for _, op := range ops {
		key, _ := cutCommand(op.Input.(Operation).Data)
		i, found := places[key]
		if !found {
			i = len(parts)
			places[key] = i
			parts = append(parts, nil)
		}
		parts[i] = append(parts[i], op)
	}
	return parts
}

// ExplainHistory adds an explanation to a violation of Linearizability. The explanation usually
// shows the first wrong answer. ExplainHistory gives up after ten seconds.
func (c *Cluster) ExplainHistory(model *porcupine.Model) {
	if v := c.Violation; v != nil && v.Rule == simrule.Linearizability {
		v.Detail += explain(*model, c.history.operations(), maxCheck)
	}
}

// explain describes the first answer that is not linearizable, and the last few answers before it.
// If the cause is a mistake in the model, explain describes the mistake instead. It returns "" if
// the search takes longer than limit.
func explain(model porcupine.Model, ops []porcupine.Operation, limit time.Duration) string {
	text, _ := explainWrong(model, ops, limit, func(op porcupine.Operation) string { return op.Metadata.(*clientOp).describeAnswer() })
	return text
}

// Verdict is the result of Judge.
type Verdict struct {
	Result porcupine.CheckResult
	// Explanation and Wrong, the first answer that does not fit, may be set if the Result is Illegal.
	Explanation string
	Wrong       *porcupine.Operation
}

// Judge checks a history that was recorded elsewhere, as CheckHistory and ExplainHistory do. An operation whose
// outcome is unknown returns at math.MaxInt64.
func Judge(model porcupine.Model, ops []porcupine.Operation, describe func(porcupine.Operation) string) Verdict {
	v := Verdict{Result: porcupine.CheckOperationsTimeout(model, ops, maxCheck)}
	if v.Result == porcupine.Illegal {
		v.Explanation, v.Wrong = explainWrong(model, ops, maxCheck, describe)
	}
	return v
}

// CheckThrough checks the answers up to the given time. It gives up after two seconds.
func CheckThrough(model porcupine.Model, ops []porcupine.Operation, through int64) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(model, answeredBefore(ops, through+1), 2*time.Second)
}

// Blame is like the Explanation of a Verdict, for a caller that knows better which answer is wrong. The answers in right
// must fit up to the given time, and model must have no Partition. It returns "" if the search takes too long.
func Blame(model porcupine.Model, right []porcupine.Operation, through int64, wrong porcupine.Operation, describe func(porcupine.Operation) string) string {
	e := explainer{model: model, until: time.Now().Add(maxCheck)}
	order, fits := e.order(answeredBefore(right, through+1))
	if !fits {
		return ""
	}
	return describeMisfit(order, wrong, describe)
}

// explainWrong is like explain, and also returns the wrong operation, or nil.
func explainWrong(model porcupine.Model, ops []porcupine.Operation, limit time.Duration,
	describe func(porcupine.Operation) string) (string, *porcupine.Operation) {
	parts := [][]porcupine.Operation{ops}
	if model.Partition != nil {
		parts, model.Partition = model.Partition(ops), nil
	}
	e := explainer{model: model, until: time.Now().Add(limit)}
	var wrong *porcupine.Operation
	var before []porcupine.Operation
	for _, part := range parts {
		if op := e.firstWrong(part); op != nil && (wrong == nil || op.Return < wrong.Return) {
			wrong, before = op, answeredBefore(part, op.Return)
		}
	}
	order, fits := e.order(before)
	switch {
	case e.undecided:
		return "", nil
	case wrong == nil || !fits:
		return "\nWorkload.Model rejects a command whose outcome is unknown: its Step must accept []byte(nil) as the output", nil
	}
	return describeMisfit(order, *wrong, describe), wrong
}

func describeMisfit(order []porcupine.Operation, wrong porcupine.Operation, describe func(porcupine.Operation) string) string {
	text := ""
	for _, op := range order[max(0, len(order)-shownAnswers):] {
		text += "\n  " + describe(op)
	}
	if text != "" {
		text = "\nThe last responses that the Model accepts, in a possible order:" + text
	}
	return text + "\nThe first response that the Model rejects:\n  " + describe(wrong)
}

// shownAnswers is the largest number of right answers that explain lists before a wrong answer.
const shownAnswers = 5

type explainer struct {
	model porcupine.Model
	until time.Time
	// undecided: the check took too long.
	undecided bool
}

func (e *explainer) fits(ops []porcupine.Operation) bool {
	result := porcupine.Unknown
	if left := time.Until(e.until); left > 0 {
		result = porcupine.CheckOperationsTimeout(e.model, ops, left)
	}
	e.undecided = e.undecided || result == porcupine.Unknown
	return result == porcupine.Ok
}

// firstWrong finds the earliest answer that breaks linearizability. It returns the operation that
// got this answer, or nil.
func (e *explainer) firstWrong(ops []porcupine.Operation) *porcupine.Operation {
	if e.fits(ops) {
		return nil
	}
	answered := slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool { return op.Return == open })
	slices.SortFunc(answered, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
	i := sort.Search(len(answered), func(i int) bool { return !e.fits(answeredBefore(ops, answered[i].Return+1)) })
	if i == len(answered) {
		return nil
	}
	return &answered[i]
}

// answeredBefore returns the history as it was just before the given time. It includes commands
// that had no answer yet, because they may have had an effect.
func answeredBefore(ops []porcupine.Operation, end int64) (history []porcupine.Operation) {
	for _, op := range ops {
		switch {
		case op.Return < end:
			history = append(history, op)
		case op.Call < end && !op.Input.(Operation).Read:
			op.Output = []byte(nil)
			op.Return = open
			history = append(history, op)
		}
	}
	return history
}

// order returns the answered operations in an order in which a single machine could have performed
// them.
func (e *explainer) order(ops []porcupine.Operation) (order []porcupine.Operation, fits bool) {
	if len(ops) == 0 {
		return nil, true
	}
	result, info := porcupine.CheckOperationsVerbose(e.model, ops, max(1, time.Until(e.until)))
	e.undecided = e.undecided || result == porcupine.Unknown
	if result != porcupine.Ok {
		return nil, false
	}
	order = info.PartialLinearizationsOperations()[0][0] // there is one partition, with one order
	return slices.DeleteFunc(order, func(op porcupine.Operation) bool { return op.Return == open }), true
}
