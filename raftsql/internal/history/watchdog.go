package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"
)

// patience is how long a call of a Store may show no progress.
const patience = time.Minute

var errHangs = fmt.Errorf("the archive store has made no progress for %v or more", patience)

// watchdog cancels a call of a Store that hangs.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// newWatchdog returns the context for one call. Stop the watchdog afterwards.
func newWatchdog(ctx context.Context) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &watchdog{ctx: ctx, cancel: cancel, timer: time.AfterFunc(patience, func() { cancel(errHangs) })}
	return context.WithValue(ctx, watchdogKey{}, w), w
}

type watchdogKey struct{}

// NoteProgress lets a Store report that the call with this context works, although it has no bytes or names to show.
func NoteProgress(ctx context.Context) { AllowSilence(ctx, patience) }

// AllowSilence lets a Store announce that the next step of a call may show no progress for this long.
func AllowSilence(ctx context.Context, d time.Duration) {
	w, isWatched := ctx.Value(watchdogKey{}).(*watchdog)
	if isWatched && ctx.Err() == nil {
		w.timer.Reset(d)
	}
}

// moved notes progress.
func (w *watchdog) moved() { w.timer.Reset(patience) }

// stop ends the context.
func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// explain replaces the error of a call that was cancelled by the cause.
func (w *watchdog) explain(err error) error {
	return cmp.Or(context.Cause(w.ctx), err)
}

// watched reports the progress of a reader, and keeps its error.
type watched struct {
	io.Reader
	guard *watchdog
	err   error
	// afterEnd may allow a longer silence after the last byte.
	afterEnd time.Duration
}

func (w *watched) Read(b []byte) (int, error) {
	if w.err = w.guard.ctx.Err(); w.err != nil {
		return 0, w.err
	}
	n, err := w.Reader.Read(b)
	w.guard.moved()
	if err != io.EOF {
		w.err = err
	} else if w.afterEnd > 0 {
		w.guard.timer.Reset(w.afterEnd)
	}
	return n, err
}
