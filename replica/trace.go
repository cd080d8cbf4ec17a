package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
)

// Trace says where one command or linearizable read has spent its time. See [WithTrace].
//
// All times are those at which this member learned of a step, on its own clock. They never decrease from one field to
// the next. If the call has failed, the steps that it had not reached by then have the zero time. A command with
// [ErrUnknownOutcome] may still reach them later.
type Trace struct {
	// Read is true for a read, and false for a command.
	Read bool
	// Start is when the call began.
	Start time.Time
	// Admitted is when the call first left this member's queue. It waits there while no leader is known, and
	// at the limits that [Member.Do] names. A command also waits there under overload.
	Admitted time.Time
	// Proposed is when the command was last proposed, or the leader was last asked to confirm the read. It is later
	// than Admitted only if an earlier attempt was lost or refused, as in a change of leader.
	Proposed time.Time
	// Committed is when this member learned that a majority has stored the command. So the time since Proposed is
	// that of the network and the disks. For a read, it is when the leader's confirmation arrived.
	Committed time.Time
	// Applied is when the state machine had applied the command, the commands before it, and those in the same batch.
	// That includes the Commit of a state machine on disk. For a read, it is when its function was called.
	Applied time.Time
	// End is when the call had its result or its error.
	End time.Time
	// Attempts counts the proposals of the command, or the requests to confirm the read.
	Attempts int
	// Index is the log index of the command, or the index that the read has waited for. It is 0 if Committed is zero.
	Index uint64
	// Err is the error that the call returns.
	Err error
}

type traceKey struct{}

// WithTrace returns a context with which each [Member.Do] and [Member.Read] calls report once, also if it fails.
// The call does so just before it returns, on its caller's goroutine and without a lock. So report delays only that
// caller, and may use the member. If several goroutines share the context, report must be safe for concurrent use.
// If ctx already has a trace, both functions are called, the newer one first.
//
// A command of [Member.Submit] is reported by the first call of [Future.Result], or never. [Member.Wait] reports
// its first read. [Member.ReadStale] and [Member.ReadAfter] report a read only if they ask the leader, and
// [Member.ReadLocal] never does. Package raftsql reports the linearizable reads that it makes with the context, but no
// writes: it sends their commands in the background.
//
// A call without a trace allocates nothing for tracing, and reads no clock for it.
func WithTrace(ctx context.Context, report func(Trace)) context.Context {
	if report == nil {
		panic("replica: WithTrace needs a function, but got nil")
	}
	if earlier, ok := ctx.Value(traceKey{}).(func(Trace)); ok {
		newer := report
		report = func(t Trace) { newer(t); earlier(t) }
	}
	return context.WithValue(ctx, traceKey{}, report)
}

// tracer makes the Trace of one call.
type tracer struct {
	timeline engine.Timeline
	epoch    time.Time // the zero of the timeline's clock
	trace    Trace
	report   func(Trace)
	reported atomic.Bool
	counter  host.Counter // only for Submit
}

// newTracer returns nil if ctx has no trace.
func newTracer(ctx context.Context, m *host.Member, kind engine.CallKind) *tracer {
	report, ok := ctx.Value(traceKey{}).(func(Trace))
	if !ok {
		return nil
	}
	return &tracer{epoch: m.Epoch(), report: report, trace: Trace{Read: kind == engine.CallRead, Start: time.Now()}}
}

// stages returns the timeline for the engine, or nil if t is nil.
func (t *tracer) stages() *engine.Timeline {
	if t == nil {
		return nil
	}
	return &t.timeline
}

// end completes the trace. It ignores all later steps of the call.
func (t *tracer) end(err error) {
	s, trace := t.timeline.Stages(), &t.trace
	trace.Attempts, trace.Index, trace.End, trace.Err = s.Proposals, s.Index, time.Now(), err
	if s.Proposals > 0 {
		trace.Admitted, trace.Proposed = t.epoch.Add(s.FirstProposed), t.epoch.Add(s.LastProposed)
	}
	if s.Index != 0 {
		trace.Committed = t.epoch.Add(s.Committed)
	}
	if s.IsApplied {
		trace.Applied = t.epoch.Add(s.Applied)
	}
}

// deliver reports the completed trace, unless t is nil or has done so before.
func (t *tracer) deliver() {
	if t != nil && !t.reported.Swap(true) {
		t.report(t.trace)
	}
}

// finish ends and reports a call whose caller waits. t may be nil.
func (t *tracer) finish(err error) {
	if t != nil {
		t.end(err)
		t.deliver()
	}
}

// CountCommand ends the trace of a submitted command. It may run on a worker, so it must not report.
func (t *tracer) CountCommand(began time.Duration, err error) {
	t.end(err)
	t.counter.CountCommand(began, err)
}
