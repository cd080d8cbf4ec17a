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
}

// Done returns a channel that is closed when Result no longer waits.
func (f *Future[R]) Done() <-chan struct{} { return f.submission.Done() }

// Result waits until the command or its context has ended, and returns what Do would have returned.
func (f *Future[R]) Result() (result R, err error) {
	if err := f.submission.Wait(); err != nil {
		return result, err
	}
	return f.result, nil
}

// Submit is like Do, but does not wait for the result. It waits only while 8,192 calls or 32 MiB of submitted
// commands are under way. ctx limits the whole command, so do not cancel it before the Future is done.
//
// A command is never applied before one that this Member has got from an earlier Submit, whatever leaders
// change. That holds for a later Do, too.
//
// If a command fails, later ones go on. After [ErrNoEffect] it is left out; after [ErrUnknownOutcome] it is
// applied in its place, or left out. But the end of a context leaves no gap: if it keeps a command from being
// applied, then all later ones with that context or one derived from it, too. That includes a Do.
//
// If so many callers cancel that most work is in vain, a command may fail with [ErrOverloaded], unless another waiting
// command has the same context. Later commands go on then. A context that cannot be cancelled prevents this.
func (m *Member[M, C, R]) Submit(ctx context.Context, command C) *Future[R] {
	f := &Future[R]{}
	f.submission.Prepare((*counter[M, C, R])(m), time.Since(m.opened))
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
