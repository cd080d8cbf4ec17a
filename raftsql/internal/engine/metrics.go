package engine

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

var bounds = replica.Histogram{}.Bounds()

type histogram struct {
	buckets [len(bounds) + 1]atomic.Uint64
	sum     atomic.Int64
}

func (h *histogram) add(d time.Duration) {
	i, _ := slices.BinarySearch(bounds[:], d)
	h.buckets[i].Add(1)
	h.sum.Add(int64(d))
}

func (h *histogram) total() (count uint64, sum time.Duration) {
	for i := range h.buckets {
		count += h.buckets[i].Load()
	}
	return count, time.Duration(h.sum.Load())
}

func (h *histogram) appendSeries(b []byte, name, label string) []byte {
	var count uint64
	for i := range h.buckets {
		var bound any = "+Inf"
		count += h.buckets[i].Load()
		if i < len(bounds) {
			bound = bounds[i].Seconds()
		}
		b = fmt.Appendf(b, "raftsql_%s_bucket{%s,le=\"%v\"} %d\n", name, label, bound, count)
	}
	b = fmt.Appendf(b, "raftsql_%s_sum{%s} %v\n", name, label, time.Duration(h.sum.Load()).Seconds())
	return fmt.Appendf(b, "raftsql_%s_count{%s} %d\n", name, label, count)
}

// counts need no lock.
type counts struct {
	sent, lost, tooLong, unsuccessful atomic.Uint64
	waits, committed                  histogram
}

// Count implements driver.Pool.OnEnd.
func (e *Engine) Count(took time.Duration, committed bool) {
	if committed {
		e.counts.committed.add(took)
	} else {
		e.counts.unsuccessful.Add(1)
	}
}

// Transactions returns the number of committed transactions, and the sum of their durations.
func (e *Engine) Transactions() (uint64, time.Duration) { return e.counts.committed.total() }

func (c *counts) ended(err error) {
	if errors.Is(err, turn.ErrLost) {
		c.lost.Add(1)
	} else if errors.Is(err, turn.ErrTooLong) {
		c.tooLong.Add(1)
	}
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
	series("disk_bytes", "gauge", "Size of the database files on disk, "+
		"including old page versions kept for open reads and crash recovery.", e.machine.store.Usage().Disk)
	series("disk_missing_bytes", "gauge", "Additional disk space needed to reach the recommended size for this database.", e.missing())
	if s, exists := e.archives.worst(); exists {
		series("archive_age_seconds", "gauge", "Age of the oldest database change that is not yet known to be archived.", s.Age.Seconds())
		series("archive_rival_chains", "gauge", "Number of competing histories (chains) that other clusters or clones wrote to "+
			"the archive store. If above 0, extracting the newest state needs --chain.", s.Rivals.Chains)
	}
	series("staged_bytes", "gauge", "Bytes received so far of a large transaction or restore that is "+
		"replicated in parts.", r.File.Staged())
	series("change_bytes_total", "counter", "Bytes of database changes that this member has proposed "+
		"to the Raft log.", e.counts.sent.Load())
	series("waiting_transactions", "gauge", "Transactions on this member that are waiting for the cluster-wide write lock.", waiting)
	series("open_transaction_seconds", "gauge", "Age of the transaction that holds the cluster-wide write "+
		"lock, on any member.", r.Queues[turn.Writing].Busy.Seconds())
	series("lost_transactions_total", "counter", "Transactions that were rolled back because this member lost the "+
		"cluster-wide write lock.", e.counts.lost.Load())
	series("too_long_transactions_total", "counter", "Transactions that were rolled back because they held the write lock too "+
		"long while other writers waited.", e.counts.tooLong.Load())
	committed, _ := e.Transactions()
	series("transactions_total", "counter", "Write transactions that were started on this member and committed.", committed)
	series("unsuccessful_transactions_total", "counter", "Write transactions that have ended with a rollback, an error or an unknown outcome.", e.counts.unsuccessful.Load())
	describe("transaction_duration_seconds", "histogram", "How long committed transactions took, "+
		"from their first call until the commit was acknowledged.")
	b = e.counts.committed.appendSeries(b, "transaction_duration_seconds", label)
	describe("turn_wait_seconds", "histogram", "How long transactions waited for the cluster-wide write lock.")
	b = e.counts.waits.appendSeries(b, "turn_wait_seconds", label)
	_, err := w.Write(b)
	return err
}
