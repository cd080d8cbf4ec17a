package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raft/raft/internal/sys/notify"
)

// The type failure runs the database operations of a Store, and stores the first permanent error.
type failure struct {
	log *slog.Logger
	// This channel is closed at the first failure.
	failed chan struct{}
	// This channel is closed when stopHere blocks a goroutine of Pebble forever. That goroutine
	// never releases its locks. The failure is always stored before this channel is closed.
	stuck chan struct{}
	calls chan func()   // passes functions to idle worker goroutines
	ended chan struct{} // closed to end the worker goroutines

	once sync.Once // closes failure.stuck only once
	mu   sync.Mutex
	err  error
}

func newFailure(log *slog.Logger) *failure {
	return &failure{
		log: log, failed: make(chan struct{}), stuck: make(chan struct{}),
		calls: make(chan func()), ended: make(chan struct{}),
	}
}

// set stores the given error as the permanent failure if there is none yet. It returns the stored
// failure.
func (f *failure) set(what string, cause error) error {
	if pebble.IsCorruptionError(cause) && !errors.Is(cause, ErrCorrupt) {
		cause = corrupt("the database", "Pebble found a corrupt file", cause)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = &failedError{cause: fmt.Errorf("%s: %w", what, cause)}
		// Log only the text of the error: Pebble's error values would add stack traces.
		f.log.Error("storage failed", "operation", what, "err", cause.Error())
		close(f.failed)
	}
	return f.err
}

func (f *failure) get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// guard returns the stored error if the store has failed. Otherwise it passes fn to failure.await.
func (f *failure) guard(what string, fn func() error) error {
	if err := f.get(); err != nil {
		return err
	}
	return f.await(what, fn)
}

// await runs fn on another goroutine, even if the store has failed, and waits for it. An error of
// fn is a permanent failure of the store.
//
// There is one case in which await does not wait. After a failed write, stopHere blocks a goroutine
// of Pebble forever, and fn may hang on a lock or background job of that goroutine. Then await
// returns while fn may still run, so the caller must not touch fn's data. Other failures, such as
// damage found by a read, block no goroutine.
func (f *failure) await(what string, fn func() error) error {
	done := make(chan error, 1)
	f.onWorker(func() { done <- recovered(fn) })
	select {
	case err := <-done:
		if err != nil {
			return f.set(what, err)
		}
	case <-f.stuck:
	}
	return f.get()
}

// onWorker runs the function on an idle worker goroutine, or on a new one if none is idle. Reusing
// a goroutine saves the time that a new one needs to grow its stack.
func (f *failure) onWorker(call func()) {
	select {
	case f.calls <- call:
	default:
		go f.work(call)
	}
}

func (f *failure) work(call func()) {
	for {
		call()
		select {
		case call = <-f.calls:
		case <-f.ended:
			return
		case <-f.stuck:
			return
		}
	}
}

// end stops the worker goroutines. It is called once, after the last call of failure.await.
func (f *failure) end() { close(f.ended) }

// isStuck reports whether the database must not be touched any more.
func (f *failure) isStuck() bool {
	return notify.IsClosed(f.stuck)
}

// stopHere blocks a goroutine of Pebble forever after an unrecoverable error.
//
// If stopHere returned, Pebble would panic without a way to recover, or repeat a failed flush
// without a pause. After a failed write of its MANIFEST, Pebble would even delete files that the
// old MANIFEST still lists. Ending the process is no option either: other members may run in it.
//
// The blocked goroutine never releases its locks, so other calls of the database may hang, too.
// stopHere therefore closes f.stuck, which tells failure.await to stop waiting for such calls.
func (f *failure) stopHere(what string, cause error) {
	f.set(what, cause)
	f.once.Do(func() { close(f.stuck) })
	select {}
}

// run calls fn on the caller's goroutine, unless the store has failed. fn must not wait for a
// background job of Pebble, because stopHere may block that job forever. An error of fn does not
// make the store fail: the caller decides whether it should.
func (f *failure) run(fn func() error) error {
	if err := f.get(); err != nil {
		return err
	}
	return recovered(fn)
}

// recovered runs fn, and turns a panic into an error.
func recovered(fn func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	return fn()
}

// pebbleLogger logs Pebble's messages. A fatal error also makes the store fail.
type pebbleLogger struct {
	log     *slog.Logger
	failure *failure
}

func (l *pebbleLogger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("pebble", "message", fmt.Sprintf(format, args...))
	}
}

func (l *pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("pebble", "message", fmt.Sprintf(format, args...))
}

func (l *pebbleLogger) Fatalf(format string, args ...any) {
	l.failure.stopHere("database", fmt.Errorf(format, args...))
}
