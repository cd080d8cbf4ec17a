package replica

import (
	"context"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
)

// Future is the outcome of a command that was given to [Member.Submit].
type Future[R any] struct {
	submission host.Submission
	result     R
	tracer     *tracer // nil unless the command is traced
}

// Done returns a channel that is closed when the result is available.
func (f *Future[R]) Done() <-chan struct{} { return f.submission.Done() }

// Result waits until the command completes or its context is done, and returns what Do would have returned.
// Its first call reports the command's [Trace], if the context has one.
func (f *Future[R]) Result() (result R, err error) {
	err = f.submission.Wait()
	f.tracer.deliver()
	if err != nil {
		return result, err
	}
	return f.result, nil
}

// Submit is like Do, but does not wait for the result. It waits only while 8,192 calls or 32 MiB of submitted
// commands are in flight. ctx still applies to the command after Submit has returned, so do not cancel it before
// the Future is done.
//
// Commands submitted to one Member are applied in the order of submission, even across leader changes. A later Do
// on that Member is also ordered after them.
//
// A failed command does not stop later ones. A command that fails with [ErrNoEffect] is skipped. One that fails
// with [ErrUnknownOutcome] is either applied in its original order or skipped. Cancellation is the exception: if a
// command is skipped because its context is done, so are all later commands with that context or one derived from
// it, including those passed to Do.
//
// If so many callers cancel that most work is wasted, the member sheds load: a command may fail with
// [ErrOverloaded] while later commands proceed. A command is not shed in this way if its context cannot be
// cancelled, or is shared with another waiting command.
func (m *Member[M, C, R]) Submit(ctx context.Context, command C) *Future[R] {
	f := &Future[R]{tracer: newTracer(ctx, m.member, engine.CallCommand)}
	count := host.Counter((*counter[M, C, R])(m))
	if f.tracer != nil {
		f.tracer.counter, count = count, f.tracer
	}
	f.submission.Prepare(count, time.Since(m.opened), f.tracer.stages())
	if data, err := m.encode(command); err != nil {
		f.submission.End(err)
	} else {
		m.member.Submit(ctx, &f.submission, data, &f.result)
	}
	return f
}

// counter is a Member as a host.Counter. A function in its place would cost an allocation for each command.
type counter[M Machine[C, R], C, R any] Member[M, C, R]

func (c *counter[M, C, R]) CountCommand(began time.Duration, err error) {
	(*Member[M, C, R])(c).counted(engine.CallCommand, began, err)
}
