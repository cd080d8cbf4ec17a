package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftexample/api"
)

const (
	batchPath = "/batch"
	// maxUnderWay limits the requests in progress for one endpoint, separately for reads and writes.
	// Only full batches may exceed the limit.
	//
	// Two requests are enough to keep the member busy: one is on the network while the member serves
	// the other. A higher limit would only make the batches smaller.
	maxUnderWay = 2
	// maxGatherValue limits the size of a value in a batch. Larger values are sent separately.
	maxGatherValue = 16 << 10
	// maxGatherKey limits the length of a percent-encoded key in a batch. All valid keys are shorter.
	maxGatherKey = 16 << 10
	// maxGatherBytes limits the body of a batch. It is well below the size that members accept.
	maxGatherBytes = api.MaxBatchBytes / 4
	// noBatchesFor is how long an endpoint gets no batches after it has refused one.
	noBatchesFor = time.Minute
)

// lanes combine the operations for one endpoint into batches. Reads and writes get separate batches,
// because writes take longer.
type lanes struct {
	reads, writes lane
	// The endpoint gets no batches before noBatchesUntil, a Unix time in nanoseconds.
	noBatchesUntil atomic.Int64
}

func newLanes(c *Client, endpoint string) *lanes {
	ls := &lanes{}
	ls.reads = lane{c: c, endpoint: endpoint, noBatchesUntil: &ls.noBatchesUntil}
	ls.writes = lane{c: c, endpoint: endpoint, noBatchesUntil: &ls.noBatchesUntil}
	return ls
}

// of returns the lane for op, or nil if op must be sent as a separate request.
func (ls *lanes) of(op *api.BatchOp) *lane {
	switch {
	case op.Consistency != nil || len(op.Value) > maxGatherValue || len(op.Key) > maxGatherKey:
		return nil // stale reads need not wait, and large values would delay others
	case time.Now().UnixNano() < ls.noBatchesUntil.Load():
		return nil
	case op.Op == api.BatchGet:
		return &ls.reads
	}
	return &ls.writes
}

// A lane sends either the reads or the writes for one endpoint. While maxUnderWay requests are in
// progress, further operations wait. The lane sends them as one batch when a request ends, or
// earlier if they fill a batch.
type lane struct {
	c              *Client
	endpoint       string
	noBatchesUntil *atomic.Int64

	mu       sync.Mutex
	underWay int
	// waiting holds the operations for the next batch, at most one full batch. No operation waits if
	// fewer than maxUnderWay requests are in progress.
	waiting []*waiter
	size    int // the bytes that the waiting operations add to the body of a batch
}

// waiter is an operation that waits to be sent or answered.
type waiter struct {
	// encoded is the operation in JSON, for the body of a batch.
	encoded []byte
	// settled is closed after the four fields below are set.
	settled chan struct{}
	alone   bool   // true if the waiting goroutine must send the operation as a separate request
	counted bool   // true if lane.underWay already includes that separate request
	answer  answer // answer and err are the outcome of the operation, unless alone is true
	err     error

	// batch is the request that has the operation, or nil before it is sent. The lane's mu guards
	// batch and callerGaveUp.
	batch        *batch
	callerGaveUp bool
}

// size returns the number of bytes that the operation adds to a batch.
func (w *waiter) size() int { return len(w.encoded) + 1 }

// batch is a request with several operations.
type batch struct {
	waiters []*waiter
	// left is the number of operations whose callers still wait. The lane's mu guards it.
	left int
	// cancel ends the context of the request: after the answer, or earlier if no caller waits any
	// more.
	cancel context.CancelFunc
}

// attempt sends an operation, alone or in a batch. It waits while too many requests are in flight.
func (l *lane) attempt(ctx context.Context, op *api.BatchOp) (answer, error) {
	if l.enter(nil) {
		return l.alone(ctx, op)
	}
	encoded, err := json.Marshal(op)
	if err != nil {
		return answer{}, err
	}
	w := &waiter{encoded: encoded, settled: make(chan struct{})}
	if l.enter(w) {
		return l.alone(ctx, op)
	}
	select {
	case <-w.settled:
	case <-ctx.Done():
		if abandoned, sent := l.abandon(w); abandoned && sent {
			return answer{}, ctx.Err()
		} else if abandoned {
			return answer{}, &unsentError{ctx.Err()}
		}
	}
	switch {
	case w.counted:
		return l.alone(ctx, op)
	case w.alone:
		return l.c.alone(ctx, l.endpoint, single(op))
	}
	return w.answer, w.err
}

// alone sends op as a separate request, which the caller has already counted in l.underWay.
func (l *lane) alone(ctx context.Context, op *api.BatchOp) (answer, error) {
	a, err := l.c.alone(ctx, l.endpoint, single(op))
	if ctx.Err() != nil {
		l.leave(nil) // the caller gave up, so err is no failure of the endpoint
	} else {
		l.leave(err)
	}
	return a, err
}

// enter asks to start a request. If fewer than maxUnderWay requests are in progress, enter
// increments l.underWay and returns true. Otherwise it returns false, and adds w to the waiting
// operations unless w is nil.
func (l *lane) enter(w *waiter) (counted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.underWay < maxUnderWay {
		l.underWay++
		return true
	}
	if w != nil {
		l.waiting = append(l.waiting, w)
		l.size += w.size()
		l.sendFull()
	}
	return false
}

// sendFull sends the waiting operations if they fill a request. The caller holds mu.
func (l *lane) sendFull() {
	for len(l.waiting) >= l.c.cfg.Gather || l.size >= maxGatherBytes {
		l.underWay++
		l.next()
	}
}

// abandon gives up an operation whose context has ended. If the operation still waits, it will not
// be sent. If it was sent, its result is ignored.
//
// abandon returns abandoned == false if the lane has already told the caller to send the operation
// as a separate request. The caller must still do so: l.underWay may already include that request,
// and goes down only when the request ends.
func (l *lane) abandon(w *waiter) (abandoned, sent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.callerGaveUp = !w.alone
	if w.batch != nil {
		if w.batch.left--; w.batch.left == 0 {
			w.batch.cancel()
		}
	}
	return w.callerGaveUp, w.batch != nil
}

// leave records that a request has ended with err. It then sends the waiting operations, unless
// maxUnderWay other requests are still in progress.
func (l *lane) leave(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, answered := errors.AsType[*Error](err)
	switch {
	case time.Now().UnixNano() < l.noBatchesUntil.Load():
		for _, w := range l.clear() {
			w.sendAlone(false)
		}
	case err != nil && !answered:
		// The member gave no answer. The waiting operations were not sent, so their callers can try
		// another member now.
		for _, w := range l.clear() {
			w.settle(answer{}, &unsentError{err})
		}
	}
	if l.underWay > maxUnderWay {
		l.underWay--
		return
	}
	l.next()
}

// next starts a request for the waiting operations. The caller holds mu.
func (l *lane) next() {
	next := l.take()
	switch len(next) {
	case 0:
		l.underWay--
	case 1:
		// A single operation needs no batch. The waiting caller sends it under the caller's context.
		next[0].sendAlone(true)
	default:
		// The batch gets the full AttemptTimeout, whatever the deadlines of its operations.
		ctx, cancel := context.WithTimeout(context.Background(), l.c.cfg.AttemptTimeout)
		b := &batch{waiters: next, left: len(next), cancel: cancel}
		for _, w := range next {
			w.batch = b
		}
		go l.exchange(ctx, b)
	}
}

// take removes and returns the operations for the next request. The caller holds mu.
func (l *lane) take() []*waiter {
	var next []*waiter
	size := 0
	for len(l.waiting) > 0 && len(next) < l.c.cfg.Gather {
		w := l.waiting[0]
		if !w.callerGaveUp {
			if size += w.size(); size > maxGatherBytes {
				break
			}
			next = append(next, w)
		}
		l.size -= w.size()
		l.waiting[0] = nil
		l.waiting = l.waiting[1:]
	}
	return next
}

// clear removes and returns all waiting operations. The caller holds mu.
func (l *lane) clear() []*waiter {
	waiting := l.waiting
	l.waiting, l.size = nil, 0
	return waiting
}

// sendAlone makes the waiting goroutine send its operation itself. The caller holds mu.
func (w *waiter) sendAlone(counted bool) {
	w.alone, w.counted = true, counted
	w.batch = nil
	close(w.settled)
}

// settle sets the outcome of an operation. The caller holds mu.
func (w *waiter) settle(a answer, err error) {
	w.answer, w.err = a, err
	close(w.settled)
}

// exchange sends a batch, and sets the outcomes of its operations.
//
// A batch may contain writes that must not be sent twice, so net/http must not repeat the request
// by itself. The request is a POST, and net/http never repeats a POST after sending a part of it.
func (l *lane) exchange(ctx context.Context, b *batch) {
	var body bytes.Buffer
	body.WriteString(`{"ops":[`)
	for i, w := range b.waiters {
		if i > 0 {
			body.WriteByte(',')
		}
		body.Write(w.encoded)
	}
	body.WriteString(`]}`)
	a, err := l.c.alone(ctx, l.endpoint, request{method: http.MethodPost, path: batchPath, body: body.Bytes()})
	var results []api.BatchResult
	if err == nil {
		results, err = resultsIn(a.body, len(b.waiters))
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		l.leave(nil) // all callers gave up, so err is no failure of the endpoint
		return
	}
	b.cancel()
	l.settle(b, results, err)
	runtime.Gosched() // let the callers that have just got answers add operations to the next batch
	l.leave(err)
}

// settle sets the outcomes of all operations of a batch.
func (l *lane) settle(b *batch, results []api.BatchResult, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	refused := refusesBatches(err)
	if refused {
		l.noBatchesUntil.Store(time.Now().Add(noBatchesFor).UnixNano())
	}
	read := slices.ContainsFunc(results, func(r api.BatchResult) bool { return r.Status == http.StatusOK })
	for i, w := range b.waiters {
		switch {
		case refused:
			w.sendAlone(false)
		case err != nil:
			w.settle(answer{}, err)
		case read && results[i].Code == api.CodeUnavailable:
			w.sendAlone(false) // the value did not fit into the answer, or the member was short of memory
		default:
			w.settle(outcomeOf(results[i]))
		}
	}
}

// refusesBatches reports whether err means that the endpoint accepts no batches, though it may
// accept separate requests. Such an endpoint may be a proxy that has a lower size limit, or
// passes only some paths. After such an error, no operation of the batch was executed.
func refusesBatches(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && slices.Contains([]int{
		http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge,
		http.StatusUnsupportedMediaType, http.StatusNotImplemented,
	}, refusal.Status)
}

// resultsIn decodes the answer to a batch, which must have count results. After an error, the
// outcome of the operations is unknown, as after a broken connection.
func resultsIn(body []byte, count int) ([]api.BatchResult, error) {
	var answer api.BatchAnswer
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("invalid batch response: %w", err)
	}
	if len(answer.Results) != count {
		return nil, fmt.Errorf("invalid batch response: sent %d operations, but got %d results", count, len(answer.Results))
	}
	for _, r := range answer.Results {
		if r.Status < http.StatusOK || r.Status > 599 {
			return nil, fmt.Errorf("invalid batch response: a result has the invalid HTTP status %d", r.Status)
		}
	}
	return answer.Results, nil
}

// outcomeOf converts one result of a batch to what a separate request would have returned.
func outcomeOf(r api.BatchResult) (answer, error) {
	etag := ""
	if r.Revision != 0 {
		etag = `"` + strconv.FormatUint(r.Revision, 10) + `"`
	}
	if r.Status < http.StatusMultipleChoices {
		return answer{etag: etag, body: r.Value}, nil
	}
	return answer{}, &Error{Status: r.Status, Code: r.Code, Message: r.Error, ETag: etag}
}
