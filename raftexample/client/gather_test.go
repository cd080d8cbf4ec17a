package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/must"
)

// sent is a request that waits for its answer.
type sent struct {
	line  string // method, host and path
	body  string
	ops   []api.BatchOp // the operations of a batch
	r     *http.Request
	reply chan func() (*http.Response, error)
}

// gathering holds the client under test, and is its http.RoundTripper. Each request waits until the
// test answers it.
type gathering struct {
	t   *testing.T
	c   *client.Client
	all sync.WaitGroup

	mu   sync.Mutex
	held []*sent
	errs map[string]error // the results of the operations that have ended, by key
}

// gather runs a test in a synctest bubble, where waiting takes no real time.
func gather(t *testing.T, cfg client.Config, test func(t *testing.T, g *gathering)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := &gathering{t: t, errs: map[string]error{}}
		cfg.HTTP = &http.Client{Transport: g}
		if cfg.Endpoints == nil {
			cfg.Endpoints = []string{"http://one"}
		}
		g.c = must.Do(client.New(cfg))
		test(t, g)
		g.serveAll()
		g.all.Wait()
	})
}

func (g *gathering) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	s := &sent{
		line: r.Method + " " + r.URL.Host + r.URL.RequestURI(), body: string(body), r: r,
		reply: make(chan func() (*http.Response, error), 1),
	}
	if r.URL.Path == "/batch" {
		var batch api.BatchBody
		if err := json.Unmarshal(body, &batch); err != nil {
			return nil, err
		}
		s.ops = batch.Ops
	}
	g.mu.Lock()
	g.held = append(g.held, s)
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.held = slices.DeleteFunc(g.held, func(other *sent) bool { return other == s })
	}()
	select {
	case reply := <-s.reply:
		return reply()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// underWay waits until all goroutines are idle. Then it returns the unanswered requests.
func (g *gathering) underWay() []*sent {
	synctest.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.held)
}

// lines returns the method, host and path of each unanswered request, sorted.
func (g *gathering) lines() []string {
	lines := []string{}
	for _, s := range g.underWay() {
		lines = append(lines, s.line)
	}
	slices.Sort(lines)
	return lines
}

// one returns the unanswered request whose "METHOD host/path" has this prefix. There must be
// exactly one.
func (g *gathering) one(prefix string) *sent {
	g.t.Helper()
	found := slices.DeleteFunc(g.underWay(), func(s *sent) bool { return !strings.HasPrefix(s.line, prefix) })
	require.Len(g.t, found, 1, "requests that begin with %q", prefix)
	return found[0]
}

func (s *sent) answer(status int, body string, etag string) {
	resp := &http.Response{
		StatusCode: status, Status: fmt.Sprint(status), Header: http.Header{}, Request: s.r,
		Body: io.NopCloser(strings.NewReader(body)),
	}
	if etag != "" {
		resp.Header.Set("ETag", etag)
	}
	s.reply <- func() (*http.Response, error) { return resp, nil }
}

func (s *sent) refuse(status int, code string) {
	s.answer(status, fmt.Sprintf(`{"error":"no","code":%q}`, code), "")
}

func (s *sent) breakOff() {
	s.reply <- func() (*http.Response, error) { return nil, errors.New("connection reset") }
}

// results answers a batch. f returns the result of each operation.
func (s *sent) results(f func(op api.BatchOp) api.BatchResult) {
	var answer api.BatchAnswer
	for _, op := range s.ops {
		answer.Results = append(answer.Results, f(op))
	}
	data, err := json.Marshal(answer)
	if err != nil {
		panic(err) // results can always be encoded
	}
	s.answer(200, string(data), "")
}

// succeed returns the result of a successful operation. The value of each key is the key itself.
func succeed(op api.BatchOp) api.BatchResult {
	if op.Op == api.BatchGet {
		return api.BatchResult{Status: 200, Value: []byte(op.Key), Revision: 7}
	}
	return api.BatchResult{Status: 204, Revision: 7}
}

// serve answers a request with success. The value of each key is the key itself.
func (s *sent) serve() {
	switch {
	case s.ops != nil:
		s.results(succeed)
	case s.r.Method == http.MethodGet:
		s.answer(200, strings.TrimPrefix(s.r.URL.EscapedPath(), "/kv/"), `"7"`)
	default:
		s.answer(204, "", `"7"`)
	}
}

// serveAll serves all requests until there are none left.
func (g *gathering) serveAll() {
	for all := g.underWay(); len(all) > 0; all = g.underWay() {
		for _, s := range all {
			s.serve()
		}
	}
}

// start begins an operation on the key in its own goroutine.
func (g *gathering) start(key string, operation func() error) {
	g.all.Go(func() {
		err := operation()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.errs[key] = err
	})
	synctest.Wait()
}

// get starts a read of each key, in this order. The value must be the key itself.
func (g *gathering) get(ctx context.Context, keys ...string) {
	for _, key := range keys {
		g.start(key, func() error {
			v, err := g.c.Get(ctx, key, false)
			if err == nil && string(v.Data) != url.PathEscape(key) {
				return fmt.Errorf("%q is the value of another key", v.Data)
			}
			return err
		})
	}
}

func (g *gathering) put(ctx context.Context, condition api.Condition, keys ...string) {
	for _, key := range keys {
		g.putValue(ctx, condition, key, []byte("value of "+key))
	}
}

func (g *gathering) putValue(ctx context.Context, condition api.Condition, key string, value []byte) {
	g.start(key, func() error {
		_, err := g.c.Put(ctx, key, value, condition)
		return err
	})
}

func (g *gathering) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(g.t.Context(), d)
	g.t.Cleanup(cancel)
	return ctx
}

func (g *gathering) ended(key string) bool {
	synctest.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	_, ended := g.errs[key]
	return ended
}

// err returns the result of the operation on the key, which must have ended.
func (g *gathering) err(key string) error {
	g.t.Helper()
	require.True(g.t, g.ended(key), key)
	return g.errs[key]
}

// occupied starts two reads and two writes. No more requests may be in flight, so further
// operations must wait.
func (g *gathering) occupied() {
	g.get(g.t.Context(), "r1", "r2")
	g.put(g.t.Context(), api.Condition{}, "w1", "w2")
	require.Equal(g.t, []string{"GET one/kv/r1", "GET one/kv/r2", "PUT one/kv/w1", "PUT one/kv/w2"}, g.lines())
}

func keysOf(s *sent) []string {
	var keys []string
	for _, op := range s.ops {
		keys = append(keys, op.Op+" "+op.Key)
	}
	return keys
}

func TestGatherWaitingOperations(t *testing.T) {
	gather(t, client.Config{Token: "secret", InsecureToken: true}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "a/b", "b", "c")
		g.put(t.Context(), api.Condition{Kind: api.IfRevision, Revision: 3}, "x", "y")
		require.Len(t, g.underWay(), 4, "the operations wait for an answer to another request")

		g.one("GET one/kv/r1").serve()
		batch := g.one("POST one/batch")
		require.Equal(t, []string{"get a%2Fb", "get b", "get c"}, keysOf(batch))
		require.Equal(t, "Bearer secret", batch.r.Header.Get("Authorization"))
		batch.serve()
		for _, key := range []string{"a/b", "b", "c"} {
			require.NoError(t, g.err(key))
		}

		g.one("PUT one/kv/w2").serve()
		batch = g.one("POST one/batch")
		require.Equal(t, []string{"put x", "put y"}, keysOf(batch))
		require.Equal(t, "value of x", string(batch.ops[0].Value))
		require.Equal(t, "3", *batch.ops[0].IfMatch)
		require.NotEqual(t, *batch.ops[0].IdempotencyKey, *batch.ops[1].IdempotencyKey)
	})
}

func TestGatherSendsSingleOperationAlone(t *testing.T) {
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		for range 3 {
			g.get(t.Context(), "a")
			g.put(t.Context(), api.Condition{}, "b")
			require.Equal(t, []string{"GET one/kv/a", "PUT one/kv/b"}, g.lines())
			g.serveAll()
		}
		g.occupied()
		g.get(t.Context(), "alone")
		g.one("GET one/kv/r1").serve()
		require.NotEmpty(t, g.one("GET one/kv/alone"), "no other operation waits")
	})
}

func TestGatherConditions(t *testing.T) {
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.put(t.Context(), api.Condition{}, "any")
		g.put(t.Context(), api.Condition{Kind: api.IfAbsent}, "absent")
		g.put(t.Context(), api.Condition{Kind: api.IfPresent}, "present")
		g.start("gone", func() error { return g.c.Delete(t.Context(), "gone", api.Condition{Kind: api.IfPresent}) })
		g.putValue(t.Context(), api.Condition{}, "empty", nil)
		g.one("PUT one/kv/w1").serve()
		ops := map[string]api.BatchOp{}
		for _, op := range g.one("POST one/batch").ops {
			ops[op.Key] = op
		}
		require.Nil(t, ops["any"].IfMatch)
		require.Nil(t, ops["any"].IfNoneMatch)
		require.Equal(t, "*", *ops["absent"].IfNoneMatch)
		require.Equal(t, "*", *ops["present"].IfMatch)
		require.Equal(t, api.BatchDelete, ops["gone"].Op)
		require.Nil(t, ops["gone"].Value)
		require.NotNil(t, ops["empty"].Value)
	})
}

func TestGatherSendsLargeAndStaleAlone(t *testing.T) {
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.putValue(t.Context(), api.Condition{}, "large", make([]byte, 16<<10+1))
		g.start("stale", func() error {
			_, err := g.c.Get(t.Context(), "stale", true)
			return err
		})
		g.start("list", func() error {
			return g.c.List(t.Context(), "", false, func(api.Item) error { return nil })
		})
		require.Len(t, g.underWay(), 7)
		g.one("GET one/kv/?").answer(200, `{"keys":[]}`, "")
		g.one("GET one/kv/stale?consistency=stale").serve()
		g.one("PUT one/kv/large").serve()
	})
}

func TestGatherLimitsBatchSize(t *testing.T) {
	gather(t, client.Config{Gather: 3}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "a", "b")
		require.Len(t, g.underWay(), 4)
		g.get(t.Context(), "c", "d", "e")
		batch := g.one("POST one/batch")
		require.Equal(t, []string{"get a", "get b", "get c"}, keysOf(batch), "a full batch is sent at once")
		batch.serve()
		require.Len(t, g.underWay(), 4, "the other operations still wait")
		g.one("GET one/kv/r1").serve()
		require.Equal(t, []string{"get d", "get e"}, keysOf(g.one("POST one/batch")))
	})
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		g.occupied()
		long := strings.Repeat("&", 4096) // JSON encodes each & with six bytes
		for i := range 100 {
			g.putValue(t.Context(), api.Condition{}, fmt.Sprint(long, i), make([]byte, 16<<10))
		}
		sent := 0
		for _, s := range g.underWay() {
			require.Less(t, len(s.body), api.MaxBatchBytes)
			require.NotEqual(t, 1, len(s.ops))
			sent += len(s.ops)
		}
		require.Greater(t, sent, 80, "full batches are sent at once")
		require.Less(t, sent, 100, "the last batch is not full, and waits")
	})
	gather(t, client.Config{Gather: 1}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "a", "b")
		require.Len(t, g.underWay(), 6, "each operation is a separate request, and is sent at once")
	})
	for _, n := range []int{-1, 1025} {
		_, err := client.New(client.Config{Endpoints: []string{"http://one"}, Gather: n})
		require.ErrorContains(t, err, "1 to 1024")
	}
}

func TestGatherErrorsOfOperations(t *testing.T) {
	gather(t, client.Config{Endpoints: []string{"http://one"}}, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "there", "missing", "broken")
		g.put(t.Context(), api.Condition{}, "refused", "again")
		g.one("GET one/kv/r1").serve()
		g.one("POST one/batch").results(func(op api.BatchOp) api.BatchResult {
			switch op.Key {
			case "missing":
				return api.BatchResult{Status: 404, Code: "not_found", Error: "no such key"}
			case "broken":
				return api.BatchResult{Status: 200}
			}
			return succeed(op)
		})
		require.NoError(t, g.err("there"))
		require.ErrorIs(t, g.err("missing"), client.ErrNotFound)
		require.ErrorContains(t, g.err("broken"), "revision")

		g.one("PUT one/kv/w1").serve()
		var name string
		g.one("POST one/batch").results(func(op api.BatchOp) api.BatchResult {
			if op.Key == "refused" {
				return api.BatchResult{Status: 412, Code: "condition_failed", Error: "no", Revision: 5}
			}
			name = *op.IdempotencyKey
			return api.BatchResult{Status: 503, Code: "unknown_outcome", Error: "no"}
		})
		refusal, ok := errors.AsType[*client.Error](g.err("refused"))
		require.True(t, ok)
		require.Equal(t, client.Error{Status: 412, Code: "condition_failed", Message: "no", ETag: `"5"`}, *refusal)
		require.False(t, g.ended("again"), "the client tries the operation again")
		time.Sleep(time.Second)
		again := g.one("PUT one/kv/again")
		require.Equal(t, name, again.r.Header.Get("Idempotency-Key"), "the repeated request has the same idempotency key")
		again.answer(204, "", `"7"`)
		require.NoError(t, g.err("again"))
	})
}

// If a whole batch fails, each operation fails or is repeated as if it had been sent alone.
func TestGatherErrorOfBatch(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fails func(s *sent)
		final bool
	}{
		{"no token", func(s *sent) { s.refuse(401, "unauthorized") }, true},
		{"no time", func(s *sent) { s.refuse(503, "unavailable") }, false},
		{"a connection that breaks", func(s *sent) { s.breakOff() }, false},
		{"no JSON", func(s *sent) { s.answer(200, "<html>", "") }, false},
		{"too few results", func(s *sent) { s.answer(200, `{"results":[{"status":204,"revision":1}]}`, "") }, false},
		{"too many results", func(s *sent) {
			s.answer(200, `{"results":[{"status":204},{"status":204},{"status":204}]}`, "")
		}, false},
		{"invalid results", func(s *sent) { s.answer(200, `{"results":[{},{}]}`, "") }, false},
		{"silence", func(*sent) { time.Sleep(7 * time.Second) }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			gather(t, client.Config{Endpoints: []string{"http://one", "http://two"}, AttemptTimeout: 6 * time.Second}, func(t *testing.T, g *gathering) {
				g.occupied()
				g.put(t.Context(), api.Condition{}, "a", "b")
				g.one("PUT one/kv/w1").serve()
				g.one("PUT one/kv/w2").serve()
				batch := g.one("POST one/batch")
				names := map[string]bool{*batch.ops[0].IdempotencyKey: true, *batch.ops[1].IdempotencyKey: true}
				tt.fails(batch)
				for _, key := range []string{"a", "b"} {
					require.Equal(t, tt.final, g.ended(key), key)
					if tt.final {
						require.ErrorContains(t, g.err(key), "no")
						continue
					}
					again := g.one("PUT two/kv/" + key)
					require.True(t, names[again.r.Header.Get("Idempotency-Key")])
					require.Equal(t, "value of "+key, again.body)
				}
			})
		})
	}
}

// If an endpoint does not support batches, the client must send the operations one by one. A proxy
// may answer a batch with 404, which the client must not mistake for a missing key.
func TestGatherFallsBackWithoutBatches(t *testing.T) {
	for status, code := range map[int]string{404: "not_found", 405: "method_not_allowed", 413: "", 400: "invalid", 501: ""} {
		gather(t, client.Config{}, func(t *testing.T, g *gathering) {
			g.occupied()
			g.get(t.Context(), "a", "b")
			g.put(t.Context(), api.Condition{}, "x", "y", "z")
			g.one("GET one/kv/r1").serve()
			g.one("POST one/batch").refuse(status, code)
			require.NotEmpty(t, g.one("GET one/kv/a"))
			require.NotEmpty(t, g.one("GET one/kv/b"))
			require.Len(t, g.underWay(), 5)
			g.one("PUT one/kv/w1").serve()
			require.NotEmpty(t, g.one("PUT one/kv/z"), "waiting operations are sent one by one, too")
			require.Len(t, g.underWay(), 7)
			g.serveAll()
			require.NoError(t, g.err("a"))

			time.Sleep(59 * time.Second)
			g.get(t.Context(), "a", "b", "c", "d")
			require.Len(t, g.underWay(), 4, "the client remembers that the member knows no batches")
			g.serveAll()
			time.Sleep(2 * time.Second)
			g.get(t.Context(), "a", "b", "c", "d")
			require.Len(t, g.underWay(), 2, "later, the client tries a batch again, because the endpoint may have changed")
			g.one("GET one/kv/a").serve()
			require.Len(t, g.one("POST one/batch").ops, 2)
		})
	}
}

func TestGatherOperationTimesOut(t *testing.T) {
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		g.occupied()
		brief := g.within(time.Second)
		g.get(t.Context(), "a")
		g.get(brief, "brief")
		g.get(t.Context(), "b")
		time.Sleep(time.Second)
		require.ErrorIs(t, g.err("brief"), context.DeadlineExceeded)
		g.one("GET one/kv/r1").serve()
		require.Equal(t, []string{"get a", "get b"}, keysOf(g.one("POST one/batch")), "the operation that timed out is not sent")
	})
}

func TestGatherBatchOutlivesCallers(t *testing.T) {
	gather(t, client.Config{}, func(t *testing.T, g *gathering) {
		g.occupied()
		brief := g.within(time.Second)
		longer := g.within(2 * time.Second)
		g.put(brief, api.Condition{}, "brief")
		g.put(longer, api.Condition{}, "longer")
		g.one("PUT one/kv/w1").serve()
		require.NotEmpty(t, g.one("POST one/batch"))
		time.Sleep(time.Second)
		require.ErrorIs(t, g.err("brief"), context.DeadlineExceeded)
		require.NotEmpty(t, g.one("POST one/batch"), "the batch continues as long as a caller waits")
		time.Sleep(time.Second)
		require.True(t, g.ended("longer"))
		require.Equal(t, []string{"GET one/kv/r1", "GET one/kv/r2", "PUT one/kv/w2"}, g.lines(), "the batch ends when no caller waits")
	})
}

// If a member does not answer in time, the operations that still wait to be sent must go to another
// member. A batch that was already sent has its own timeout, which began when it was sent.
func TestGatherSkipsSilentMember(t *testing.T) {
	cfg := client.Config{Endpoints: []string{"http://one", "http://two"}, AttemptTimeout: 6 * time.Second}
	gather(t, cfg, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "a", "b")
		time.Sleep(4 * time.Second)
		g.one("GET one/kv/r1").serve()
		require.Len(t, g.one("POST one/batch").ops, 2)
		g.get(t.Context(), "c", "d")
		time.Sleep(2 * time.Second)
		require.NotEmpty(t, g.one("POST one/batch"), "the request has not timed out yet")
		lines := g.lines()
		require.Contains(t, lines, "GET two/kv/r2")
		require.Len(t, lines, 5, "c or d is sent to the other member, and the second of them waits: %q", lines)
		g.one("GET two/kv/r2").serve()
		require.NotEmpty(t, g.one("GET two/kv/c"))
		require.NotEmpty(t, g.one("GET two/kv/d"))
		g.one("GET two/kv/c").serve()
		time.Sleep(4 * time.Second)
		require.NotContains(t, g.lines(), "POST one/batch")
	})
	gather(t, cfg, func(t *testing.T, g *gathering) {
		g.occupied()
		g.get(t.Context(), "a", "b")
		g.one("GET one/kv/r1").breakOff()
		require.Contains(t, g.lines(), "GET two/kv/r1")
		require.NotContains(t, g.lines(), "POST one/batch")
	})
	gather(t, cfg, func(t *testing.T, g *gathering) {
		brief := g.within(time.Second)
		g.get(brief, "brief")
		g.get(t.Context(), "r", "a", "b")
		time.Sleep(time.Second)
		require.Equal(t, []string{"get a", "get b"}, keysOf(g.one("POST one/batch")), "a short timeout of a caller does not count against the member")
	})
}

// If a value does not fit into the answer to a batch, the client must repeat that read at the same
// member.
func TestGatherRepeatsReadsWithoutRoom(t *testing.T) {
	gather(t, client.Config{Endpoints: []string{"http://one", "http://two"}}, func(t *testing.T, g *gathering) {
		g.occupied()
		brief := g.within(time.Second)
		g.get(t.Context(), "a", "b")
		g.get(brief, "c")
		g.get(t.Context(), "d")
		g.one("GET one/kv/r1").serve()
		batch := g.one("POST one/batch")
		require.Equal(t, []string{"get a", "get b", "get c", "get d"}, keysOf(batch))
		time.Sleep(time.Second)
		require.True(t, g.ended("c"))
		batch.results(func(op api.BatchOp) api.BatchResult {
			if op.Key != "a" {
				return api.BatchResult{Status: 503, Code: "unavailable", Error: "again"}
			}
			return succeed(op)
		})
		require.NotEmpty(t, g.one("GET one/kv/b"), "the operation is sent alone, because the member may lack memory for a batch")
		require.NotEmpty(t, g.one("GET one/kv/d"))
	})
}

// A write without an idempotency key is repeated only if it was not sent.
func TestGatherAtMostOnce(t *testing.T) {
	cfg := client.Config{Endpoints: []string{"http://one", "http://two"}, AtMostOnce: true}
	gather(t, cfg, func(t *testing.T, g *gathering) {
		g.occupied()
		g.put(t.Context(), api.Condition{}, "a", "b")
		g.one("PUT one/kv/w1").serve()
		sent := g.one("POST one/batch")
		require.Nil(t, sent.ops[0].IdempotencyKey)
		g.put(t.Context(), api.Condition{}, "c")
		sent.breakOff()
		for _, key := range []string{"a", "b"} {
			require.Error(t, g.err(key), "the write may have taken effect, so it is not repeated")
		}
		require.Empty(t, g.one("PUT two/kv/c").r.Header.Get("Idempotency-Key"), "c was not sent yet, so it goes to another member")
	})
}
