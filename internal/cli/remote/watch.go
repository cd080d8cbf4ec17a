package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica/admin"
)

// A frozen process keeps its connections open, so its calls look like those of a member that is busy with a large
// state. But the busy member still responds to a request for its status.

// frozenAfter is how long a member may fail to give its status while a call is silent.
const frozenAfter = time.Minute

var errFrozen = fmt.Errorf("the member has sent nothing for %v, and does not respond to requests for its status", frozenAfter)

// A Patience returns an error to end a call that has been silent for so long, although its member responds.
type Patience func(ctx context.Context, silence time.Duration) error

// watch follows the bytes of one call.
type watch struct {
	moved  atomic.Bool // since the last check
	paused atomic.Bool // the caller is busy with the bytes that it has received
}

// Watch returns a context and an endpoint for one call. Unless --timeout is set, the context is cancelled if the
// member freezes, or if patience fails. patience may be nil. It runs on another goroutine, until stop returns.
func (f *Flags) Watch(ctx context.Context, e *Endpoint, patience Patience) (_ context.Context, _ *Endpoint, stop func()) {
	if f.Timeout > 0 {
		return ctx, e, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watched := *e
	watched.watch = new(watch)
	var running sync.WaitGroup
	running.Go(func() { watched.watch.run(ctx, cancel, e, patience) })
	return ctx, &watched, func() { cancel(nil); running.Wait() }
}

// run counts its checks instead of reading the clock, so the member is not blamed if this process is suspended.
func (w *watch) run(ctx context.Context, cancel context.CancelCauseFunc, e *Endpoint, patience Patience) {
	var silence, unanswered time.Duration
	notify.Every(ctx.Done(), StatusTimeout, func() {
		if moved := w.moved.Swap(false); moved || w.paused.Load() {
			silence, unanswered = 0, 0
			return
		}
		silence += StatusTimeout
		unanswered += StatusTimeout
		if e.responds(ctx) {
			unanswered = 0
		}
		var err error
		if unanswered >= frozenAfter {
			err = errFrozen
		} else if patience != nil {
			err = patience(ctx, silence)
		}
		if err != nil && !w.moved.Load() {
			cancel(err)
		}
	})
}

// responds reports whether admin.Handler gives a status or a refusal. The error page of a proxy does not count.
func (e *Endpoint) responds(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	_, err := e.status(ctx)
	_, refused := errors.AsType[*admin.Error](err)
	return err == nil || refused
}

// watchedBody is the body of a request or of a response.
type watchedBody struct {
	io.ReadCloser
	*watch
	isResponse bool
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.paused.Store(false)
	n, err := b.ReadCloser.Read(p)
	b.paused.Store(b.isResponse)
	b.moved.Store(true)
	return n, err
}
