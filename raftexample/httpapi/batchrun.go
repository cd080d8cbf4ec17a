package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/raftexample/api"
)

func (h *Handler) postBatch(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	if err := query(r).err; err != nil {
		return err
	}
	b := &batch{h: h, w: w, r: r, answer: reservation{h: h, w: w, of: h.answers}}
	defer b.answer.release()
	if err := b.run(ctx); err != nil {
		return err
	}
	b.ops = nil // the values must not stay in memory while a client reads its answer slowly
	h.writeJSON(w, http.StatusOK, api.BatchAnswer{Results: b.results})
	return nil
}

type batch struct {
	h       *Handler
	w       http.ResponseWriter
	r       *http.Request
	start   time.Time
	ops     []api.BatchOp
	results []api.BatchResult
	// size is the total size of the values in the results.
	size int
	// The total size of all values looked up, including those that did not fit into the answer.
	found int
	// The memory for the answer stays reserved until the answer is sent.
	answer reservation
}

// run decodes and executes a batch. If it returns an error, no operation has taken effect.
func (b *batch) run(ctx context.Context) error {
	body, release, err := b.h.readBody(b.w, b.r, api.MaxBatchBytes)
	if err != nil {
		return err
	}
	defer release()
	// The body is not decoded yet. Each operation begins with a brace, so the number of braces is
	// an upper bound for the number of operations.
	count := int64(min(bytes.Count(body, []byte("{")), api.MaxBatchOps))
	if !b.h.batched.TryAcquire(count) {
		return errorf(http.StatusServiceUnavailable, "the limit of %d concurrent batch operations is reached: try again later", maxBatched)
	}
	defer b.h.batched.Release(count)
	if err := b.decode(body); err != nil {
		return err
	}
	if err := b.answer.grow(resultBytes * len(b.ops)); err != nil {
		return err
	}
	ctx, end, err := b.h.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	b.start, b.results = time.Now(), make([]api.BatchResult, len(b.ops))
	var writes sync.WaitGroup
	for i := range b.ops {
		if b.ops[i].Op != api.BatchGet {
			writes.Go(func() { b.write(ctx, i) })
		}
	}
	b.read(ctx)
	writes.Wait()
	return nil
}

func (b *batch) decode(body []byte) error {
	held := reservation{h: b.h, w: b.w, of: b.h.bodies}
	defer held.release()
	err := held.grow(len(body))
	if err != nil {
		return err
	}
	text, err := textfile.ReadFrom("invalid batch request", bytes.NewReader(body), api.MaxBatchBytes)
	if err != nil {
		return errorf(http.StatusBadRequest, "%v", err)
	}
	body = []byte(text)
	if b.ops, err = decodeBatch(body); err != nil {
		return errorf(http.StatusBadRequest, "%v%s", err, syntaxFault(body))
	}
	return nil
}

func (b *batch) refuse(i int, err error) {
	status, body := b.h.refusal(b.r, err)
	b.results[i] = api.BatchResult{Status: status, Code: body.Code, Error: body.Error}
}

// done reports the result of an operation to Options.Batched.
func (b *batch) done(i int) {
	if b.h.opts.Batched != nil {
		b.h.opts.Batched(b.ops[i].Op, b.results[i].Status, time.Since(b.start))
	}
}

func (b *batch) write(ctx context.Context, i int) {
	defer b.done(i)
	cmd, err := commandOfOp(&b.ops[i])
	if err != nil {
		b.refuse(i, err)
		return
	}
	res, revision, err := b.h.apply(ctx, cmd)
	b.results[i].Status = http.StatusNoContent
	if err != nil {
		b.refuse(i, err)
	}
	b.results[i].Revision, b.results[i].Replayed = revision, res.Repeated
}

var errBatchFull = errorf(http.StatusServiceUnavailable,
	"the batch response has reached the limit of %d bytes of values: send this operation again in another request", maxBatchValues)

// read executes all gets: first the stale ones, then the others after a single Store.Barrier.
func (b *batch) read(ctx context.Context) {
	var stale, fresh []get
	for i := range b.ops {
		if b.ops[i].Op != api.BatchGet {
			continue
		}
		g, err := getOfOp(&b.ops[i], i)
		switch {
		case err != nil:
			b.refuse(i, err)
			b.done(i)
		case g.stale:
			stale = append(stale, g)
		default:
			fresh = append(fresh, g)
		}
	}
	for _, g := range stale {
		b.get(ctx, g)
	}
	if len(fresh) == 0 {
		return
	}
	err := b.h.store.Barrier(ctx)
	for _, g := range fresh {
		if err != nil {
			b.refuse(g.at, err)
			b.done(g.at)
			continue
		}
		b.get(ctx, g)
	}
}

type get struct {
	at    int // the index in the batch
	key   string
	stale bool
}

func getOfOp(op *api.BatchOp, at int) (get, error) {
	key, err := keyOfOp(op)
	if err != nil || op.Consistency == nil {
		return get{at, key, false}, err
	}
	stale, err := isStale(*op.Consistency)
	return get{at, key, stale}, err
}

// get reads one value, if it fits into the answer.
func (b *batch) get(ctx context.Context, g get) {
	defer b.done(g.at)
	if b.found >= maxBatchFound {
		b.refuse(g.at, errBatchFull)
		return
	}
	value, err := b.h.lookUp(ctx, g.key, b.admit)
	if err != nil {
		b.refuse(g.at, err)
		return
	}
	if value.Data == nil {
		value.Data = []byte{} // nil would mean that there is no value
	}
	b.size += len(value.Data)
	b.results[g.at] = api.BatchResult{Status: http.StatusOK, Value: value.Data, Revision: value.Revision}
}

// admit reserves memory for a value and for its base64 text in the answer.
func (b *batch) admit(size int) error {
	b.found += size
	if b.size+size > maxBatchValues {
		return errBatchFull
	}
	return b.answer.grow(resultBytes*len(b.ops) + 2*(b.size+size))
}
