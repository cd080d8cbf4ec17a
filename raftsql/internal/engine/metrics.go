package engine

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/series"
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
	p := metrics.Page{Labels: fmt.Sprintf(`member="%d"`, e.writer.Member)}
	r, waiting := e.machine.hold(), 0
	defer r.File.Release()
	e.update(func() { waiting = e.writer.Waiting() })
	p.Add(series.SQLDatabaseBytes, r.File.Current.Size)
	p.Add(series.SQLDiskBytes, e.machine.store.Usage().Disk)
	p.Add(series.SQLDiskMissingBytes, e.missing())
	if s, exists := e.archives.worst(); exists {
		p.Add(series.SQLArchiveAgeSeconds, s.Age.Seconds())
		p.Add(series.SQLArchiveRivalChains, s.Rivals.Chains)
	}
	p.Add(series.SQLStagedBytes, r.File.Staged())
	p.Add(series.SQLChangeBytes, e.counts.sent.Load())
	p.Add(series.SQLWaitingTransactions, waiting)
	p.Add(series.SQLOpenTransactionSeconds, r.Queues[turn.Writing].Busy.Seconds())
	p.Add(series.SQLLostTransactions, e.counts.lost.Load())
	p.Add(series.SQLTooLongTransactions, e.counts.tooLong.Load())
	committed := e.counts.committed.Get()
	p.Add(series.SQLTransactions, committed.Count)
	p.Add(series.SQLUnsuccessfulTransactions, e.counts.unsuccessful.Load())
	p.Add(series.SQLTransactionDurationSeconds, committed)
	p.Add(series.SQLTurnWaitSeconds, e.counts.waits.Get())
	return p.Write(w)
}
