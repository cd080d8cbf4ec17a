package turn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftsql/internal/changed"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
)

// Batch is one change for several transactions. It also confirms what those have seen that changed nothing.
type Batch struct {
	// From and To are valid from the Message until Writer.Settled.
	From, To *pages.View
	// OnlyRead says that the log need not be written. The batch is accepted if a linearizable read finds From. No
	// later Message may be sent until then.
	OnlyRead bool
	// Ask, if it is set, goes to the log just before the first part. It needs no answer.
	Ask *Op
	// Done is closed when Err is set.
	Done chan struct{}
	// Err matches ErrNoEffect or ErrUnknownOutcome, or is nil.
	Err error

	op        Op
	count     int
	guessed   bool
	awaitedBy *Tx // the last one that has joined it
	written   int64
	changed   changed.Set
	sentAt    time.Time
	// reads counts the blocks that its sender had compared at movedAt.
	reads   int64
	movedAt time.Time
}

const (
	// mostSent limits the batches on their way. While they are, the next one grows.
	mostSent = 4
	// A batch with plenty transactions does not wait for further ones.
	plenty = 32
	// mostUnsent limits the written bytes that wait to be sent.
	mostUnsent = 16 << 20
)

// Restores reports whether one of its transactions replaces the database.
func (b *Batch) Restores() bool { return b.op.Lock == restores }

func (b *Batch) finish(err error) {
	b.From.Release()
	b.To.Release()
	b.Err = err
	close(b.Done)
}

// observe notes whether the sender gets on with the batch.
func (b *Batch) observe(now time.Time) {
	if reads := b.To.Reads(); reads != b.reads || b.movedAt.IsZero() {
		b.reads, b.movedAt = reads, now
	}
}

// join adds the active transaction, if any, to the next batch.
func (w *Writer) join() *Batch {
	if w.unsent == nil {
		w.unsent = &Batch{From: w.tip.Clone(), Done: make(chan struct{}), op: Op{Kind: Change, Ticket: w.claims[Writing].ticket}}
	}
	b := w.unsent
	b.awaitedBy = w.active
	b.count++
	if w.solo != nil && w.solo.fence != 0 {
		b.op.Fence = w.solo.fence
	}
	return b
}

func (w *Writer) batchIsDue(othersWait bool, now time.Time) bool {
	b := w.unsent
	switch {
	case b == nil:
		return false
	case othersWait && b.awaitedBy != w.active && now.Sub(w.firstBegun) < share: // it would delay the last change of this turn
		return false
	case len(w.sent) == 0:
		return true
	}
	idle := w.active == nil && len(w.waiting) == 0
	blocksWriters := w.active != nil && b.awaitedBy == w.active
	return len(w.sent) < mostSent && (idle || blocksWriters || b.count >= plenty)
}

// backlogged reports whether transactions should wait before they begin, where giving up has no effect.
func (w *Writer) backlogged(now time.Time) bool {
	unanswered := len(w.sent) > 0 && now.Sub(w.sent[0].sentAt) >= w.Silence
	batchIsFull := w.unsent != nil && w.unsent.written >= mostUnsent
	return unanswered || batchIsFull
}

func (w *Writer) sendBatch(now time.Time) {
	b := w.unsent
	if b == nil {
		return
	}
	keepsTurn := b.op.Kind == Change
	if w.early != nil && keepsTurn {
		return
	}
	w.clock = notBefore(w.clock, now.Add(w.Skew)).UnixNano()
	b.To = w.tip.Clone()
	b.sentAt = now
	b.op.Value = uint64(w.clock)
	b.To.Offer()
	b.guessed = w.guessing
	b.Ask = w.unsentAsk
	w.unsentAsk = nil
	w.lastID = b.To.ID
	restsOnCommitted := !b.guessed && len(w.sent) == 0
	b.OnlyRead = restsOnCommitted && b.From.ID == b.To.ID && keepsTurn
	w.unsent = nil
	w.sent = append(w.sent, b)
	w.Send(Message{Op: b.op, Batch: b})
}

// Settled takes the outcome of a batch: nil, ErrLost if it was refused, or an error like that of replica.Member.Do.
func (w *Writer) Settled(b *Batch, err error, now time.Time) {
	w.sent = slices.DeleteFunc(w.sent, func(other *Batch) bool { return other == b })
	b.finish(err)
	if err == nil {
		w.confirmedAt = now
	}
	w.endedAt = now
	c := &w.claims[Writing]
	wonTurn := err == nil && b.Ask != nil && b.op.Ticket == c.ticket
	if wonTurn {
		w.guessing = false
		c.answered(*b.Ask, nil, now)
	}
	switch {
	case err == nil:
	case err == ErrLost && b.guessed:
		w.guessedWrong(b, now)
	case b.op.Ticket == c.ticket:
		w.dropTurn(ErrLost) // all later transactions rest on this batch
		w.Send(Message{Op: c.release()})
	case b.op.Kind != Change: // it should have passed the turn on
		w.Send(Message{Op: Op{Kind: Release, Ticket: b.op.Ticket}})
	}
	if b.op.Kind == LastChangeAndAsk {
		c.answered(b.op.then(w.Member), err, now)
	}
}

// NoEffect returns the error of a transaction that has changed nothing, whatever the cause says of another entry.
func NoEffect(cause error) error {
	switch {
	case errors.Is(cause, replica.ErrUnknownOutcome):
		return otherOutcome{outcome: replica.ErrNoEffect, hidden: replica.ErrUnknownOutcome, cause: cause}
	case cause == nil || errors.Is(cause, replica.ErrNoEffect):
		return cause
	}
	return fmt.Errorf("%w: %w", replica.ErrNoEffect, cause)
}

// UnknownOutcome returns the error of a call that may have changed something.
func UnknownOutcome(cause error) error {
	return otherOutcome{outcome: replica.ErrUnknownOutcome, hidden: replica.ErrNoEffect, cause: cause}
}

// otherOutcome matches all that its cause matches, except for the outcome.
type otherOutcome struct{ outcome, hidden, cause error }

func (e otherOutcome) Error() string {
	return e.outcome.Error() + ": " + strings.Replace(e.cause.Error(), e.hidden.Error()+": ", "", 1)
}

func (e otherOutcome) Is(target error) bool {
	switch target {
	case e.outcome:
		return true
	case e.hidden, ErrLost:
		return false
	}
	return errors.Is(e.cause, target)
}
