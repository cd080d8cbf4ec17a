package engine

import (
	"context"
	"errors"
	"time"

	"github.com/raft/raft/raftsql/internal/changed"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/raftsql/internal/unused"
)

// A change carries only the bytes that differ, so it fits only an exact copy of the database. The archive can therefore
// not leave deleted rows out of its copies, as a backup does. It wipes them in the database itself, by ordinary changes.

const (
	// One transaction wipes up to wipeBytes, and looks at up to wipePages.
	wipeBytes = 512 << 10
	wipePages = 1024
	// A waiting writer ends a transaction at turn.Limit. These two keep a wipe from doing that.
	wipeYieldsAt = turn.Limit / 2
	wipeWait     = turn.Limit / 4
)

// wipedItem stands for a wipe. Without an item, that would empty all caches. Changes skips it, because it names no table.
var wipedItem = changed.Item{Table: "raftsql_unused_space"}

var errWipeYields = errors.New("a long transaction holds the write lock")

// Wipe overwrites the remains of deleted rows with zeros, if a recent version has some. It releases that version.
func (e *Engine) Wipe(ctx context.Context, recent *pages.View) (hadRemains bool, _ error) {
	m, err := unused.Survey(ctx, recent, recent.Size)
	recent.Release()
	if err != nil || !m.Dirty {
		return false, err
	}
	var at unused.Cursor
	for err == nil && !at.Done {
		if at, err = e.skipClean(ctx, at); err == nil && !at.Done {
			at, err = e.wipeFrom(ctx, at)
		}
	}
	return true, err
}

// skipClean needs no lock.
func (e *Engine) skipClean(ctx context.Context, from unused.Cursor) (unused.Cursor, error) {
	view, _, err := e.Local()
	if err != nil {
		return from, err
	}
	defer view.Release()
	return unused.Walk(view, view.Size, from, func(_ int64, wiped []byte) (bool, error) { return wiped == nil, ctx.Err() })
}

// wipeFrom runs one short transaction. That decides by its own version which bytes are unused.
func (e *Engine) wipeFrom(ctx context.Context, from unused.Cursor) (unused.Cursor, error) {
	var busy time.Duration
	e.update(func() { busy = e.writer.Busy(&e.machine.committed.State, time.Now()) })
	if busy >= wipeYieldsAt {
		return from, errWipeYields
	}
	waiting, stop := context.WithTimeout(ctx, wipeWait)
	defer stop()
	t, err := e.Write(waiting)
	if err != nil {
		return from, err
	}
	draft, seen := t.View(), 0
	next, err := unused.Walk(draft, draft.Size, from, func(offset int64, wiped []byte) (goOn bool, err error) {
		if seen++; seen > wipePages || draft.Written() >= wipeBytes {
			return false, nil
		}
		if wiped != nil {
			_, err = draft.WriteAt(wiped, offset)
		}
		return true, err
	})
	if err != nil {
		t.Abort()
		return from, err
	}
	t.Changed().Add(wipedItem)
	committing, stop := context.WithTimeout(ctx, turn.Limit)
	defer stop()
	return next, t.End(committing, true)
}
