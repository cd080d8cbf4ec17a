package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	// A read error counts as damage when it has lasted for lastingError.
	lastingError = 30 * time.Second
	recheckPause = time.Second
)

// flaws tells the member about blocks that cannot be read, or are wrong.
type flaws struct {
	since  atomic.Pointer[time.Time]   // nil while no read fails
	report atomic.Pointer[func(error)] // nil until the member runs
}

func (f *flaws) known() bool { return f.since.Load() != nil }

// note is called for each failed read.
func (f *flaws) note() (lasts bool) {
	f.since.CompareAndSwap(nil, new(time.Now()))
	since := f.since.Load()
	return since != nil && time.Since(*since) >= lastingError
}

// found implements pages.Store.OnFlaw.
func (f *flaws) found(err error) {
	lasts := f.note()
	if failed, is := errors.AsType[*pages.ReadError](err); is && lasts {
		err = failed.AsLoss()
	}
	if report := f.report.Load(); report != nil {
		(*report)(err)
	}
}

// awaitRead implements pages.Store.AwaitRead.
func (m *Machine) awaitRead(pauses int) (again bool) {
	waited := time.Duration(pauses) * diskPause // watchFlaws sees only the blocks of the last commit
	if lasts := m.flaws.note(); lasts || waited >= lastingError {
		return false
	}
	time.Sleep(diskPause)
	return m.shortage.patient.Load()
}

// watchFlaws repeats or withdraws the report. An error may pass, and a change may drop the block.
func (e *Engine) watchFlaws(ctx context.Context) {
	for f := &e.machine.flaws; ctx.Err() == nil; _ = notify.Sleep(ctx, recheckPause) {
		r := e.machine.hold()
		err := r.File.Current.Recheck()
		r.File.Release()
		if pages.IsFlaw(err) {
			f.found(err)
		} else if err == nil && f.known() {
			f.since.Store(nil)
			e.ReportFlaw(nil)
		}
	}
}
