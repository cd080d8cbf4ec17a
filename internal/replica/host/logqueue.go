package host

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// The program's logger may block, for example on a full pipe, and workers log, too. So a goroutine of
// its own writes the lines, in order. The caller waits for its line, but only briefly: after that,
// no caller waits until the logger has caught up.

const (
	logPatience = 2 * time.Millisecond
	// mostLogLines limits the lines that wait. Further ones are dropped, and counted.
	mostLogLines = 10_000
)

// logQueue holds the lines that the program's logger has not taken yet.
type logQueue struct {
	logger *slog.Logger

	mu      sync.Mutex
	lines   []func()
	drained chan struct{} // closed when no line is left; nil if none waits
	late    bool          // a caller has given up waiting
	dropped int
}

// queued returns a logger that passes its lines to q.logger.
func (q *logQueue) queued() *slog.Logger {
	return slog.New(queuedHandler{Handler: q.logger.Handler(), queue: q})
}

func (q *logQueue) add(write func()) {
	q.mu.Lock()
	if len(q.lines) < mostLogLines {
		q.lines = append(q.lines, write)
	} else {
		q.dropped++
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
	case <-time.After(logPatience):
		q.mu.Lock()
		defer q.mu.Unlock()
		q.late = q.drained != nil
	}
}

func (q *logQueue) drain() {
	for {
		q.mu.Lock()
		lines, dropped := q.lines, q.dropped
		if q.lines, q.dropped = nil, 0; len(lines) == 0 {
			close(q.drained)
			q.drained, q.late = nil, false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		for _, write := range lines {
			write()
		}
		if dropped > 0 {
			q.logger.Warn("Config.Logger was too slow, and lines were dropped", "lines", dropped)
		}
	}
}

// flush waits until all lines are written.
func (q *logQueue) flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

type queuedHandler struct {
	slog.Handler
	queue *logQueue
}

// Handle implements slog.Handler.
func (h queuedHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	h.queue.add(func() { _ = h.Handler.Handle(ctx, r) }) // a slog.Logger ignores this error, too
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
