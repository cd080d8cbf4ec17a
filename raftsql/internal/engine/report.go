package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// longTransaction is the duration from which the status names the holder.
const longTransaction = 2 * time.Second

var bounds = replica.Histogram{}.Bounds()

// counts need no lock.
type counts struct {
	sent, lost, tooLong atomic.Uint64
	waits               [len(bounds) + 1]atomic.Uint64
	waitTime            atomic.Int64
}

func (c *counts) waited(d time.Duration) {
	i, _ := slices.BinarySearch(bounds[:], d)
	c.waits[i].Add(1)
	c.waitTime.Add(int64(d))
}

func (c *counts) ended(err error) {
	if errors.Is(err, turn.ErrLost) {
		c.lost.Add(1)
	} else if errors.Is(err, turn.ErrTooLong) {
		c.tooLong.Add(1)
	}
}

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
	withRoom := 0
	for _, m := range s.Members {
		if m.Voter && m.Full {
			full = append(full, m.ID)
		} else if m.Voter {
			withRoom++
		}
	}
	if len(full) == 0 || withRoom > len(full) {
		return err
	}
	return fmt.Errorf("%w; %w on members %v", err, replica.ErrFull, full)
}

func (e *Engine) waitError(ctx context.Context, what string, lock turn.Lock) error {
	s, q := e.Status(), e.queue(lock)
	if len(q.Places) > 0 {
		what += ", which " + nameOf(s, q.Holder().Member) + " holds"
	}
	if q.Busy > 0 {
		what += fmt.Sprintf(" in a transaction that has been open for %v", q.Busy.Round(100*time.Millisecond))
	}
	return BlameFullDisks(s, fmt.Errorf("%w: raftsql: waiting for %s%s", ctx.Err(), what, trouble(s)))
}

// Warnings names the holder of a long transaction.
func (e *Engine) Warnings(s replica.Status) []string {
	q := e.queue(turn.Writing)
	runs := slices.ContainsFunc(s.Members, func(m replica.MemberStatus) bool { return m.ID == q.Holder().Member && m.Silent == 0 })
	if q.Busy < longTransaction || !runs {
		return nil
	}
	return []string{fmt.Sprintf("%s has held the turn to write in one transaction for %v, and all other writers must wait. Unless that is a migration, look for a missing Commit or Rollback",
		nameOf(s, q.Holder().Member), q.Busy.Round(time.Second))}
}

// WritePrometheus implements DB.WritePrometheus.
func (e *Engine) WritePrometheus(w io.Writer) error {
	var b []byte
	label := fmt.Sprintf(`member="%d"`, e.writer.Member)
	describe := func(name, kind, help string) {
		b = fmt.Appendf(b, "# HELP raftsql_%[1]s %[3]s\n# TYPE raftsql_%[1]s %[2]s\n", name, kind, help)
	}
	series := func(name, kind, help string, value any) {
		describe(name, kind, help)
		b = fmt.Appendf(b, "raftsql_%s{%s} %v\n", name, label, value)
	}
	r, waiting := e.machine.hold(), 0
	defer r.File.Release()
	e.update(func() { waiting = e.writer.Waiting() })
	series("database_bytes", "gauge", "Size of the database.", r.File.Current.Size)
	series("disk_bytes", "gauge", "Size of its files, with the versions that readers and restarts need.", e.machine.store.Usage().Disk)
	series("staged_bytes", "gauge", "What has arrived of a large change.", r.File.Staged())
	series("change_bytes_total", "counter", "Changes that this member has sent to the log.", e.counts.sent.Load())
	series("waiting_transactions", "gauge", "Transactions of this member that wait for the turn.", waiting)
	series("open_transaction_seconds", "gauge", "Age of the transaction that holds the turn, on any member.", r.Queues[turn.Writing].Busy.Seconds())
	series("lost_transactions_total", "counter", "Transactions that were undone because this member lost the turn.", e.counts.lost.Load())
	series("too_long_transactions_total", "counter", "Transactions that were undone because they kept others waiting.", e.counts.tooLong.Load())
	describe("turn_wait_seconds", "histogram", "How long transactions have waited for the turn.")
	var count uint64
	for i := range e.counts.waits {
		var bound any = "+Inf"
		count += e.counts.waits[i].Load()
		if i < len(bounds) {
			bound = bounds[i].Seconds()
		}
		b = fmt.Appendf(b, "raftsql_turn_wait_seconds_bucket{%s,le=\"%v\"} %d\n", label, bound, count)
	}
	b = fmt.Appendf(b, "raftsql_turn_wait_seconds_sum{%s} %v\n", label, time.Duration(e.counts.waitTime.Load()).Seconds())
	_, err := w.Write(fmt.Appendf(b, "raftsql_turn_wait_seconds_count{%s} %d\n", label, count))
	return err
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
