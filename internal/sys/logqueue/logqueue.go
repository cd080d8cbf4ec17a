// Package logqueue keeps a logger that blocks, for example on a full pipe, from stopping its callers.
//
// A goroutine writes the lines, in order, and runs only while some wait. A caller waits for its line,
// but only briefly: after that, no caller waits until the logger has caught up.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	flushPatience = 3 * time.Second
	// mostLines limits the lines that wait. Further ones are dropped, and counted.
	mostLines = 10_000
)

// Queue holds the lines that the program's logger has not taken yet.
type Queue struct {
	logger   *slog.Logger
	patience time.Duration
	lost     atomic.Uint64

	mu      sync.Mutex
	lines   []func() error
	drained chan struct{} // closed when no line is left; nil if none waits
	late    bool          // a caller has given up waiting
	dropped int
}

// New returns a queue in front of a logger. patience is how long a caller waits for its line.
func New(logger *slog.Logger, patience time.Duration) *Queue {
	return &Queue{logger: logger, patience: patience}
}

// Logger returns a logger whose lines pass through the queue.
func (q *Queue) Logger() *slog.Logger {
	return slog.New(queuedHandler{Handler: q.logger.Handler(), queue: q})
}

// Writer returns a writer whose lines pass through the queue to w. Its Write never fails.
func (q *Queue) Writer(w io.Writer) io.Writer { return queuedWriter{to: w, queue: q} }

// Lost returns how many lines were dropped, or could not be written.
func (q *Queue) Lost() uint64 { return q.lost.Load() }

func (q *Queue) add(write func() error) {
	q.mu.Lock()
	if len(q.lines) < mostLines {
		q.lines = append(q.lines, write)
	} else {
		q.dropped++
		q.lost.Add(1)
	}
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	drained, late := q.drained, q.late
	q.mu.Unlock()
	if late {
		return
	}
	select {
	case <-drained:
	case <-time.After(q.patience):
		q.mu.Lock()
		defer q.mu.Unlock()
		q.late = q.drained != nil
	}
}

func (q *Queue) drain() {
	for {
		q.mu.Lock()
		lines, dropped := q.lines, q.dropped
		q.lines, q.dropped = nil, 0
		if len(lines) == 0 {
			close(q.drained)
			q.drained, q.late = nil, false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		for _, write := range lines {
			if write() != nil {
				q.lost.Add(1)
			}
		}
		if dropped > 0 {
			q.logger.Warn("dropped logging output, because the logger was too slow", "lines", dropped)
		}
	}
}

// Flush waits until all lines are written, but for three seconds at most. The rest follows if the logger goes on.
func (q *Queue) Flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(flushPatience):
	}
}

type queuedWriter struct {
	to    io.Writer
	queue *Queue
}

// Write implements io.Writer.
func (w queuedWriter) Write(line []byte) (int, error) {
	line = bytes.Clone(line)
	w.queue.add(func() error {
		_, err := w.to.Write(line)
		return err
	})
	return len(line), nil
}

type queuedHandler struct {
	slog.Handler
	queue *Queue
}

// Handle implements slog.Handler.
func (h queuedHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	h.queue.add(func() error { return h.Handler.Handle(ctx, r) })
	return nil
}

// WithAttrs implements slog.Handler.
func (h queuedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return queuedHandler{Handler: h.Handler.WithAttrs(attrs), queue: h.queue}
}

// WithGroup implements slog.Handler.
func (h queuedHandler) WithGroup(name string) slog.Handler {
	return queuedHandler{Handler: h.Handler.WithGroup(name), queue: h.queue}
}
