package program

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/cluster"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// These limits keep a failure within one screen.
const (
	shownEvents   = 8
	shownSuspects = 2
)

// Failure is the first thing that went wrong in a run.
type Failure struct {
	rule.Finding
	// Suspects are possible causes, the likeliest first.
	Suspects []rule.Finding
	timeline []event
}

type event struct {
	at   time.Duration
	text string
}

func newFailure(f rule.Finding, suspects []rule.Finding, timeline []event) *Failure {
	suspects = slices.CompactFunc(suspects, func(a, b rule.Finding) bool { return a.Rule == b.Rule })
	return &Failure{
		Finding:  f,
		Suspects: suspects[:min(len(suspects), shownSuspects)],
		timeline: timeline[max(0, len(timeline)-shownEvents):],
	}
}

func (f *Failure) String() string {
	lines := []string{f.Finding.String()}
	for _, suspect := range f.Suspects {
		lines = append(lines, "Possible cause: "+suspect.String())
	}
	if len(f.timeline) > 0 {
		lines = append(lines, "The last events before that:")
	}
	for _, e := range f.timeline {
		lines = append(lines, fmt.Sprintf("  %8.3fs %s", e.at.Seconds(), e.text))
	}
	return strings.Join(lines, "\n")
}

// journal records what happens in a run. It may also be used outside the bubble.
type journal struct {
	mu     sync.Mutex
	events []event
	Result
}

// note adds an event to the timeline.
func (r *run) note(format string, args ...any) {
	r.journal.mu.Lock()
	defer r.journal.mu.Unlock()
	r.journal.events = append(r.journal.events, event{at: r.clock.now(), text: fmt.Sprintf(format, args...)})
}

func (j *journal) fail(f rule.Finding, suspects []rule.Finding) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.Failure == nil {
		j.Failure = newFailure(f, suspects, j.events)
	}
}

func (j *journal) count(change func(*Coverage)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.Coverage)
}

func (j *journal) result() Result {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.Result
}

// judge completes the result of a run that has ended, by checking the answers.
func (r *run) judge() Result {
	result := r.journal.result()
	if result.Failure != nil {
		return result
	}
	for _, op := range r.history.ops {
		if op.Input.(cluster.Operation).Read {
			result.Reads++
		} else if op.Return != math.MaxInt64 {
			result.Writes++
		}
	}
	if r.Workload.Model.Step == nil {
		return result
	}
	switch verdict := cluster.Judge(r.Workload.Model, r.history.ops, describeOperation); verdict.Result {
	case porcupine.Ok:
		result.Linearizable = 1
	case porcupine.Illegal:
		result.Failure = r.explain(verdict)
	}
	return result
}

func (r *run) explain(verdict cluster.Verdict) *Failure {
	f := rule.Linearizability.Findingf("a single server could not have given these answers.%s", verdict.Explanation)
	if verdict.Wrong == nil {
		return newFailure(f, nil, nil)
	}
	when := verdict.Wrong.Metadata.(*circumstances)
	isRead := verdict.Wrong.Input.(cluster.Operation).Read
	suspects := slices.Concat(r.suspectEarlyAnswer(when.at), watch.SuspectsOfAnswer(when.member, isRead, when.call, when.answer))
	if when.at < r.habits.learnedAt {
		suspects = append(suspects, rule.Setup.Findingf("this was before any fault: does the Workload's Model fit your commands and answers?"))
	}
	earlier := slices.DeleteFunc(slices.Clone(r.journal.events), func(e event) bool { return e.at > when.at })
	return newFailure(f, suspects, earlier)
}

// suspectEarlyAnswer looks for a write that was acknowledged although nothing was committed meanwhile.
func (r *run) suspectEarlyAnswer(before time.Duration) []rule.Finding {
	for _, op := range slices.Backward(r.history.ops) {
		in, when := op.Input.(cluster.Operation), op.Metadata.(*circumstances)
		isAcknowledged := !in.Read && op.Return != math.MaxInt64
		if isAcknowledged && when.at <= before && when.call.Watched() && when.answer.Committed == when.call.Committed {
			return []rule.Finding{rule.AnswerAfterApply.Findingf(
				"member %d answered Do(%.40q) at %.3fs, but no entry was committed during that call", when.member, in.Data, when.at.Seconds())}
		}
	}
	return nil
}
