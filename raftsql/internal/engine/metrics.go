package engine

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/raftsql/internal/turn"
)

// counts need no lock.
type counts struct {
	sent, lost, tooLong, unsuccessful atomic.Uint64
	waits, committed                  metrics.Durations
}

// Count implements driver.Pool.OnEnd.
func (e *Engine) Count(took time.Duration, committed bool) {
	if committed {
		e.counts.committed.Add(took)
	} else {
		e.counts.unsuccessful.Add(1)
	}
}

// Transactions returns the number of committed transactions, and the sum of their durations.
func (e *Engine) Transactions() (uint64, time.Duration) {
	committed := e.counts.committed.Get()
	return committed.Count, committed.Sum
}

func (c *counts) ended(err error) {
	if errors.Is(err, turn.ErrLost) {
		c.lost.Add(1)
	} else if errors.Is(err, turn.ErrTooLong) {
		c.tooLong.Add(1)
	}
}

// WritePrometheus implements DB.WritePrometheus.
func (e *Engine) WritePrometheus(w io.Writer) error {
	p := metrics.Page{Prefix: "raftsql_", Labels: fmt.Sprintf(`member="%d"`, e.writer.Member)}
	r, waiting := e.machine.hold(), 0
	defer r.File.Release()
	e.update(func() { waiting = e.writer.Waiting() })
	p.Gauge("database_bytes", "Size of the database.", r.File.Current.Size)
	p.Gauge("disk_bytes", "Size of the database files on disk, "+
		"including old page versions kept for open reads and crash recovery.", e.machine.store.Usage().Disk)
	p.Gauge("disk_missing_bytes", "Additional disk space needed to reach the recommended size for this database.", e.missing())
	if s, exists := e.archives.worst(); exists {
		p.Gauge("archive_age_seconds", "Age of the oldest database change that is not yet known to be archived.", s.Age.Seconds())
		p.Gauge("archive_rival_chains", "Number of competing histories (chains) that other clusters or clones wrote to "+
			"the archive store. If above 0, extracting the newest state needs --chain.", s.Rivals.Chains)
	}
	p.Gauge("staged_bytes", "Bytes received so far of a large transaction or restore that is "+
		"replicated in parts.", r.File.Staged())
	p.Counter("change_bytes_total", "Bytes of database changes that this member has proposed "+
		"to the Raft log.", e.counts.sent.Load())
	p.Gauge("waiting_transactions", "Transactions on this member that are waiting for the cluster-wide write lock.", waiting)
	p.Gauge("open_transaction_seconds", "Age of the transaction that holds the cluster-wide write "+
		"lock, on any member.", r.Queues[turn.Writing].Busy.Seconds())
	p.Counter("lost_transactions_total", "Transactions that were rolled back because this member lost the "+
		"cluster-wide write lock.", e.counts.lost.Load())
	p.Counter("too_long_transactions_total", "Transactions that were rolled back because they held the write lock too "+
		"long while other writers waited.", e.counts.tooLong.Load())
	committed := e.counts.committed.Get()
	p.Counter("transactions_total", "Write transactions that were started on this member and committed.", committed.Count)
	p.Counter("unsuccessful_transactions_total", "Write transactions that have ended with a rollback, an error or an unknown outcome.", e.counts.unsuccessful.Load())
	p.Histogram("transaction_duration_seconds", "How long committed transactions took, "+
		"from their first call until the commit was acknowledged.", committed)
	p.Histogram("turn_wait_seconds", "How long transactions waited for the cluster-wide write lock.", e.counts.waits.Get())
	return p.Write(w)
}
