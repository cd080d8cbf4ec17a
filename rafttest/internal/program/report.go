package program

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/rafttest/internal/rule"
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
	legend   string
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
	if f.legend != "" {
		lines = append(lines, f.legend)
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
