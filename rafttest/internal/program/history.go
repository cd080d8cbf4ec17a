package program

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/watch"
)

// history holds the calls of all clients.
type history struct {
	mu  sync.Mutex
	ops []porcupine.Operation
	// doubtful are writes that were reported as dropped, although a call of Propose succeeded meanwhile.
	doubtful []porcupine.Operation
	// clock orders the beginnings and ends of calls.
	clock int64
	// number is the last one that the Workload has got.
	number uint64
	// questions concern the acknowledged writes. The first `audited` of them have been asked.
	questions []string
	audited   int
}

// circumstances are the Metadata of an operation.
type circumstances struct {
	member       uint64
	process      *process
	at           time.Duration // of the answer
	call, answer watch.Status
}

func circumstancesOf(op porcupine.Operation) *circumstances { return op.Metadata.(*circumstances) }

func inputOf(op porcupine.Operation) coresim.Operation { return op.Input.(coresim.Operation) }

func isAnswered(op porcupine.Operation) bool { return op.Return != math.MaxInt64 }

// A workload moves on to new keys as the numbers grow. Writes skip some numbers, so that a lost one is often the
// last of its key. Those with an unknown outcome skip more, because each doubles the work of checking its key.
const (
	numbersPerWrite   = 3
	numbersPerUnknown = 2
)

// command draws a command, and a question with the same random numbers. The two usually have the same key.
func (h *history) command(w *coresim.Workload, seed uint64) (command, question []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.number += numbersPerWrite
	command = w.Command(rand.New(rand.NewPCG(seed, 0)), h.number)
	return command, w.Question(rand.New(rand.NewPCG(seed, 0)), h.number)
}

func (h *history) question(w *coresim.Workload, seed uint64) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.number++
	return w.Question(rand.New(rand.NewPCG(seed, 0)), h.number)
}

func (h *history) begin() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return h.clock
}

func (h *history) end(op porcupine.Operation, answered bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	op.Return = h.clock
	if !answered {
		op.Return = math.MaxInt64
		h.number += numbersPerUnknown
	}
	h.ops = append(h.ops, op)
}

func (h *history) doubt(op porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	op.Return = math.MaxInt64
	h.doubtful = append(h.doubtful, op)
}

func (h *history) remember(question []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Contains(h.questions[h.audited:], string(question)) {
		h.questions = append(h.questions, string(question))
	}
}

// toAudit returns the questions about the latest writes, and about a few old ones.
func (h *history) toAudit(rng *rand.Rand) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	const overlap, most, old = 3, 24, 2
	questions := slices.Clone(h.questions[max(0, h.audited-overlap, len(h.questions)-most):])
	for range min(old, len(h.questions)) {
		questions = append(questions, h.questions[rng.IntN(len(h.questions))])
	}
	h.audited = len(h.questions)
	slices.Sort(questions)
	return slices.Compact(questions)
}

// latestQuestions returns those about the last acknowledged writes, each once.
func (h *history) latestQuestions(most int) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(h.questions[max(0, len(h.questions)-most):])))
}

// differsSince reports whether two reads that began after a time got different answers to the same question.
func (h *history) differsSince(clock int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	answers := map[string]string{}
	for _, op := range h.ops {
		if op.Call < clock || !inputOf(op).Read {
			continue
		}
		question, answer := string(inputOf(op).Data), string(op.Output.([]byte))
		if earlier, found := answers[question]; found && earlier != answer {
			return true
		}
		answers[question] = answer
	}
	return false
}

// skipKeys lets the next write probably have a new key.
func (h *history) skipKeys() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.number += 16 * numbersPerWrite
}

func describeOperation(op porcupine.Operation) string {
	in, when := inputOf(op), circumstancesOf(op)
	name := "Do"
	if in.Read {
		name = "Query"
	}
	return fmt.Sprintf("%8.3fs member %d: %s(%s) = %s", when.at.Seconds(), when.member, name, quoteShort(in.Data), quoteShort(op.Output.([]byte)))
}

// quoteShort fits data into a line of a failure.
func quoteShort(data []byte) string { return quoteUpTo(data, 40) }
