package program

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/watch"
	"github.com/raft/raft/rafttest/trace"
)

// noteKind is the kind of the events of the timeline.
const noteKind trace.Kind = "note"

// recordingSize limits the sum of the sizes of the recorded steps. It is larger than pageSize, because a wrong answer
// is found only at the end of a run.
var recordingSize = 32 << 20

// recording holds what happens in a run until its failure. The methods of a nil recording do nothing.
type recording struct {
	clock *clock
	calls atomic.Int64

	mu    sync.Mutex
	steps []step
	size  int
	// thinned is the number of steps at the start between which others are missing.
	thinned int
	// stoppedAt is the time of the failure, or of the last step.
	stoppedAt time.Duration
	stopped   bool
}

type step struct {
	watch.Step
	at time.Duration
	// server takes the place of Member in the steps of the test, because the member may tell its id later.
	server uint64
	// call is set for an answer.
	call *circumstances
}

// size is about the number of bytes that a step adds to a page.
func (s *step) size() int {
	size := 60 + len(s.Text)
	if s.State != nil {
		size += 150 + len(s.State.Config)
		for _, e := range s.State.Log {
			size += 20 + len(e.Text)
		}
	}
	if s.Received != nil {
		size += len(s.Received.Text)
	}
	for _, m := range s.Sent {
		size += 120 + len(m.Text)
	}
	return size
}

func (r *run) startRecording() {
	r.recording = &recording{clock: &r.clock}
	r.watch.Record = func(s watch.Step) { r.recording.add(step{Step: s}) }
}

func (rec *recording) add(s step) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if rec.stopped {
		return
	}
	s.at = rec.advance()
	rec.steps = append(rec.steps, s)
	rec.size += s.size()
	if rec.size <= recordingSize {
		return
	}
	rec.steps, rec.thinned = thin(rec.steps, rec.thinned, recordingSize*3/4)
	rec.size = 0
	for i := range rec.steps {
		rec.size += rec.steps[i].size()
	}
}

// advance never goes back, also if a goroutine outside the bubble calls it.
func (rec *recording) advance() time.Duration {
	rec.stoppedAt = max(rec.stoppedAt, rec.clock.now())
	return rec.stoppedAt
}

func (rec *recording) stop() {
	if rec == nil {
		return
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if !rec.stopped {
		rec.advance()
		rec.stopped = true
	}
}

// freeze is like stop, but is called outside the bubble. After it, the fields need no lock.
func (rec *recording) freeze() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.stopped = true
}

func (rec *recording) note(kind trace.Kind, text string) {
	if rec != nil {
		rec.add(step{Step: watch.Step{Kind: kind, Text: watch.Clip(text)}})
	}
}

// start must be called before the server has its new process.
func (rec *recording) start(s *server) {
	if rec == nil {
		return
	}
	kind := trace.Restart
	if s.process.Load() == nil {
		kind = trace.Start
	}
	rec.add(step{Step: watch.Step{Kind: kind}, server: s.id})
}

func (rec *recording) end(p *process) {
	if rec != nil {
		rec.add(step{Step: watch.Step{Kind: trace.Crash, Text: string(p.ending)}, server: p.server.id})
	}
}

// call records a client's call, and returns the function that records its outcome. Both have the same number.
func (rec *recording) call(s *server, in coresim.Operation, call *circumstances) (answered func([]byte, error)) {
	if rec == nil {
		return func([]byte, error) {}
	}
	kind, name := trace.Propose, "Do"
	if in.Read {
		kind, name = trace.Read, "Query"
	}
	text := fmt.Sprintf("#%d %s(%s)", rec.calls.Add(1), name, quote(in.Data))
	rec.add(step{Step: watch.Step{Kind: kind, Text: text}, server: s.id})
	return func(answer []byte, err error) {
		rec.add(step{Step: watch.Step{Kind: trace.Answer, Text: text + describeOutcome(answer, err)}, server: s.id, call: call})
	}
}

func describeOutcome(answer []byte, err error) string {
	switch {
	case errors.Is(err, errDown):
		return " gets no response"
	case err != nil:
		return " fails: " + watch.Clip(fmt.Sprint(err))
	}
	return " = " + quote(answer)
}

func quote(data []byte) string { return quoteUpTo(data, 100) }

func quoteUpTo(data []byte, most int) string {
	if len(data) > most {
		return fmt.Sprintf("%q and %dB more", data[:most], len(data)-most)
	}
	return fmt.Sprintf("%q", data)
}

// thin returns steps whose sizes add up to at most limit. It keeps all of the latest ones, and an outline of those before.
// The first `thinned` steps are an outline already, and the second result is their new number.
func thin(steps []step, thinned, limit int) ([]step, int) {
	if fitting(steps, limit) == 0 {
		return steps, thinned
	}
	whole := max(thinned, fitting(steps, limit*3/4))
	early := outline(steps[:whole])
	early = early[fitting(early, limit/4):]
	return slices.Concat(early, steps[whole:]), len(early)
}

// fitting returns the index from which on the steps fit into a size.
func fitting(steps []step, size int) int {
	for i := range slices.Backward(steps) {
		if size -= steps[i].size(); size < 0 {
			return i + 1
		}
	}
	return 0
}

// outline returns the timeline, the starts and crashes, and the changes of roles and terms. It leaves out all entries,
// because a missing step may have replaced them.
func outline(steps []step) (kept []step) {
	last := map[uint64]*trace.State{}
	for _, s := range steps {
		switch before := last[s.Member]; {
		case s.Kind == trace.Start || s.Kind == trace.Restart:
			clear(last) // its Member is not known here
			kept = append(kept, s)
		case s.Kind == noteKind || s.Kind == trace.Phase || s.Kind == trace.Crash:
			kept = append(kept, s)
		case s.State != nil && (before == nil || before.Role != s.State.Role || before.Term != s.State.Term):
			state := *s.State
			state.LogFrom = 0
			state.Log = nil
			last[s.Member] = &state
			kept = append(kept, step{Step: watch.Step{Kind: watch.ReadyKind, Member: s.Member, State: &state}, at: s.at})
		}
	}
	return kept
}
