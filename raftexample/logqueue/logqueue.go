// Package logqueue writes a log without blocking the program, even if nothing reads the log.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"time"
)

// Limits of the lines that wait to be written.
const (
	maxLines = 4096
	maxBytes = 1 << 20
)

// Writer is an io.Writer whose Write never blocks: it queues the line, and a goroutine writes the
// line to the output. Lines are dropped and counted if the reader of that output has gone, or is so
// slow that the queue is full.
type Writer struct {
	to io.Writer
	// notice returns the line that says how many lines were dropped.
	notice func(lines uint64) []byte

	waiting chan item
	bytes   atomic.Int64 // the total size of the waiting lines
	dropped atomic.Uint64
	open    context.Context // cancelled by Close
	close   context.CancelFunc
}

// item is either a line to write, or a marker from Flush. Writer.run closes item.passed when it
// reaches a marker.
type item struct {
	line   []byte
	passed chan struct{}
}

// New returns a Writer that passes each Write on to w. After lines were dropped, the Writer also
// writes the line that notice returns, unless notice is nil.
func New(w io.Writer, notice func(lines uint64) []byte) *Writer {
	q := &Writer{to: w, notice: notice, waiting: make(chan item, maxLines)}
	q.open, q.close = context.WithCancel(context.Background())
	go q.run()
	return q
}

// Write implements io.Writer. It queues the line or drops it, and never returns an error.
func (q *Writer) Write(line []byte) (int, error) {
	size := int64(len(line))
	if q.bytes.Add(size) <= maxBytes && q.open.Err() == nil {
		select {
		case q.waiting <- item{line: bytes.Clone(line)}:
			return len(line), nil
		default:
		}
	}
	q.bytes.Add(-size)
	q.dropped.Add(1)
	return len(line), nil
}

// Dropped returns the number of dropped lines.
func (q *Writer) Dropped() uint64 { return q.dropped.Load() }

// Flush waits until all lines are passed on, or until the time limit is over.
func (q *Writer) Flush(limit time.Duration) {
	ctx, cancel := context.WithTimeout(q.open, limit)
	defer cancel()
	passed := make(chan struct{})
	select {
	case q.waiting <- item{passed: passed}:
	case <-ctx.Done():
		return
	}
	select {
	case <-passed:
	case <-ctx.Done():
	}
}

// Close calls Flush, and then stops the Writer. Lines that are written later are dropped.
func (q *Writer) Close(limit time.Duration) {
	q.Flush(limit)
	q.close()
}

// run passes lines on until Close is called.
func (q *Writer) run() {
	told := uint64(0) // how many dropped lines were already reported in the log
	for {
		select {
		case <-q.open.Done():
			return
		case next := <-q.waiting:
			if next.passed != nil {
				close(next.passed)
				continue
			}
			q.bytes.Add(-int64(len(next.line)))
			_, err := q.to.Write(next.line)
			if missing := q.dropped.Load() - told; err == nil && missing > 0 && q.notice != nil {
				if _, err = q.to.Write(q.notice(missing)); err == nil {
					told += missing
				}
			}
			if err != nil {
				q.dropped.Add(1)
			}
		}
	}
}
