package engine

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// longTransaction is the duration from which the status names the holder.
const longTransaction = 2 * time.Second

func (e *Engine) queue(lock turn.Lock) turn.Queue {
	e.machine.mu.Lock()
	defer e.machine.mu.Unlock()
	return e.machine.committed.Queues[lock]
}

func nameOf(s replica.Status, id uint64) string {
	if i := slices.IndexFunc(s.Members, func(m replica.MemberStatus) bool { return m.ID == id }); i >= 0 {
		return fmt.Sprintf("member %d (%s)", id, s.Members[i].Address)
	}
	return fmt.Sprint("member ", id)
}

func trouble(s replica.Status) string {
	if s.Unready == "" {
		return ""
	}
	return "; this member is not ready: " + s.Unready
}

// BlameFullDisks makes the error of a wait match ErrFull if no majority has room.
func BlameFullDisks(s replica.Status, err error) error {
	var full []uint64
	withRoom, obstructed := 0, false
	for _, m := range s.Members {
		if m.Voter && m.Full {
			full = append(full, m.ID)
			obstructed = obstructed || m.TroubleCause == base.CauseLogBlocked
		} else if m.Voter {
			withRoom++
		}
	}
	if len(full) == 0 || withRoom > len(full) {
		return err
	}
	if obstructed {
		return fmt.Errorf("%w; %w", err, &obstructedError{full})
	}
	return fmt.Errorf("%w; %w on members %v", err, replica.ErrFull, full)
}

// obstructedError names members. It matches replica.ErrFull, but does not call their disks full.
type obstructedError struct{ ids []uint64 }

func (e *obstructedError) Error() string {
	return fmt.Sprintf("the logs of members %v cannot grow: see the cause in the status of each", e.ids)
}

func (*obstructedError) Unwrap() error { return replica.ErrFull }

func (e *Engine) waitError(ctx context.Context, what string, lock turn.Lock) error {
	s, q := e.Status(), e.queue(lock)
	if len(q.Places) > 0 {
		what += ", which " + nameOf(s, q.Holder().Member) + " holds"
	}
	if q.Busy > 0 {
		what += fmt.Sprintf(" in a transaction that has been open for %v", q.Busy.Round(100*time.Millisecond))
	}
	if q.Busy > 0 && q.Holder().Member == s.ID {
		what += "; the lock holder is this process, so look for code that writes through the sql.DB while its own transaction is open"
	}
	return BlameFullDisks(s, fmt.Errorf("%w: raftsql: waiting for %s%s", ctx.Err(), what, trouble(s)))
}

// Warnings reports a small disk and an overload, and names the holder of a long transaction.
func (e *Engine) Warnings(s replica.Status) (all []base.Reason) {
	all = e.diskWarnings()
	e.update(func() {
		if e.writer.Overloaded(time.Now()) {
			all = append(all, base.Because(base.CauseOverloaded, "transactions miss their deadlines while they wait for the write lock: "+
				"send fewer write transactions, or make them shorter"))
		}
	})
	q := e.queue(turn.Writing)
	runs := slices.ContainsFunc(s.Members, func(m replica.MemberStatus) bool { return m.ID == q.Holder().Member && m.Silent == 0 })
	mayBeOutdated := !runs || s.Unready != ""
	if q.Busy < longTransaction || mayBeOutdated {
		return all
	}
	text := fmt.Sprintf("%s has held the write lock in one transaction for %v, and all other writers must wait. "+
		"Unless that is a migration, look for a missing Commit or Rollback",
		nameOf(s, q.Holder().Member), q.Busy.Round(time.Second))
	return append(all, base.Because(base.CauseLongTransaction, text))
}

// Progress logs every five seconds how many bytes it has got.
type Progress struct {
	log   *slog.Logger
	what  string
	bytes int64
	last  time.Time
}

// NewProgress begins the first five seconds.
func (e *Engine) NewProgress(what string) *Progress {
	return &Progress{log: e.log, what: what, last: time.Now()}
}

// Write never fails.
func (p *Progress) Write(b []byte) (int, error) {
	p.bytes += int64(len(b))
	if time.Since(p.last) >= 5*time.Second {
		p.log.Info(p.what, "bytes", p.bytes)
		p.last = time.Now()
	}
	return len(b), nil
}
