package httpapi_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
)

func postBatch(t *testing.T, h http.Handler, ops ...string) []api.BatchResult {
	t.Helper()
	w := request(t, h, "POST", "/batch", `{"ops":[`+strings.Join(ops, ",")+`]}`)
	require.Equal(t, 200, w.Code, "%s", w.Body)
	require.Equal(t, "application/json", w.Header().Get("Content-Type"))
	var answer api.BatchAnswer
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
	require.Len(t, answer.Results, len(ops))
	return answer.Results
}

// resultOf turns the answer to a single request into the result of a batch operation.
func resultOf(t *testing.T, w *httptest.ResponseRecorder) api.BatchResult {
	t.Helper()
	out := api.BatchResult{Status: w.Code, Replayed: w.Header().Get("Idempotency-Replayed") != ""}
	if tag := w.Header().Get("ETag"); tag != "" {
		out.Revision = must.Do(strconv.ParseUint(strings.Trim(tag, `"`), 10, 64))
	}
	switch {
	case w.Code >= 400:
		var body api.ErrorBody
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &body))
		out.Code, out.Error = body.Code, body.Error
	case w.Code == 200:
		out.Value = w.Body.Bytes()
		if out.Value == nil {
			out.Value = []byte{}
		}
	}
	return out
}

var longKey, longValue = strings.Repeat("k", httpapi.MaxKeyBytes+1), strings.Repeat("v", httpapi.MaxValueBytes+1)

// twins pairs each batch operation with a separate request that must have the same result.
var twins = []struct {
	op, method, target, body string
	headers                  []string
	status                   int
}{
	{`{"op":"put","key":"a%2Fb","value":"dg=="}`, "PUT", "/kv/a%2Fb", "v", nil, 204},
	{`{"op":"put","key":"a","value":""}`, "PUT", "/kv/a", "", nil, 204},
	{`{"op":"put","key":"a","value":"","idempotency_key":"x"}`, "PUT", "/kv/a", "", []string{"Idempotency-Key", "x"}, 204},
	{`{"op":"put","key":"a","value":"","if_match":"12"}`, "PUT", "/kv/a", "", []string{"If-Match", `"12"`}, 204},
	{`{"op":"put","key":"a","value":"","if_match":"*"}`, "PUT", "/kv/a", "", []string{"If-Match", "*"}, 204},
	{`{"op":"put","key":"a","value":"","if_none_match":"*"}`, "PUT", "/kv/a", "", []string{"If-None-Match", "*"}, 204},
	{`{"op":"delete","key":"known"}`, "DELETE", "/kv/known", "", nil, 204},
	{
		`{"op":"delete","key":"known","if_match":"7","idempotency_key":"y"}`,
		"DELETE", "/kv/known", "", []string{"If-Match", `"7"`, "Idempotency-Key", "y"}, 204,
	},
	{`{"op":"get","key":"known"}`, "GET", "/kv/known", "", nil, 200},
	{`{"op":"get","key":"empty"}`, "GET", "/kv/empty", "", nil, 200},
	{`{"op":"get","key":"unknown"}`, "GET", "/kv/unknown", "", nil, 404},
	{`{"op":"get","key":"known","consistency":"stale"}`, "GET", "/kv/known?consistency=stale", "", nil, 200},
	{`{"op":"get","key":"unknown","consistency":"stale"}`, "GET", "/kv/unknown?consistency=stale", "", nil, 404},
	{`{"op":"get","key":"a","consistency":"strong"}`, "GET", "/kv/a?consistency=strong", "", nil, 400},
	{`{"op":"get","key":"a","consistency":""}`, "GET", "/kv/a?consistency=", "", nil, 400},
	{`{"op":"put","key":"","value":""}`, "PUT", "/kv/", "", nil, 400},
	{`{"op":"delete"}`, "DELETE", "/kv/", "", nil, 400},
	{`{"op":"put","key":"` + longKey + `","value":""}`, "PUT", "/kv/" + longKey, "", nil, 400},
	{`{"op":"get","key":"` + longKey + `"}`, "GET", "/kv/" + longKey, "", nil, 400},
	{
		`{"op":"put","key":"a","value":"` + base64.StdEncoding.EncodeToString([]byte(longValue)) + `"}`,
		"PUT", "/kv/a", longValue, nil, 413,
	},
	{
		`{"op":"delete","key":"known","if_match":"*","if_none_match":"*"}`,
		"DELETE", "/kv/known", "", []string{"If-Match", "*", "If-None-Match", "*"}, 400,
	},
	{`{"op":"delete","key":"a","if_none_match":"7"}`, "DELETE", "/kv/a", "", []string{"If-None-Match", `"7"`}, 400},
	{
		`{"op":"delete","key":"known","idempotency_key":"` + longKey + `"}`,
		"DELETE", "/kv/known", "", []string{"Idempotency-Key", longKey}, 400,
	},
}

// stocked returns a store with some keys. All writes to it have the same result.
func stocked() *fakeStore {
	store := newFakeStore("known", "value", "empty", "")
	store.result = kvstore.Result{Index: 9}
	return store
}

func TestBatchOperationEqualsRequest(t *testing.T) {
	for _, tw := range twins {
		want, got := stocked(), stocked()
		h := httpapi.New(want, httpapi.Options{})
		alone := resultOf(t, request(t, h, tw.method, tw.target, tw.body, tw.headers...))
		require.Equal(t, tw.status, alone.Status, "%.100s", tw.op)
		results := postBatch(t, httpapi.New(got, httpapi.Options{}), tw.op)
		require.Equal(t, []api.BatchResult{alone}, results, "%.100s", tw.op)
		require.Empty(t, cmp.Diff(want.commands, got.commands, cmpopts.EquateEmpty()), "%.100s", tw.op)
		require.Equal(t, want.data, got.data, "%.100s", tw.op)
		require.Equal(t, want.reads, got.reads, "%.100s", tw.op)
	}
	for _, err := range []error{
		raftnode.ErrUnknownOutcome, fmt.Errorf("%w: no leader", raftnode.ErrNotServed), raftnode.ErrShuttingDown, raft.ErrNotLeader,
		context.DeadlineExceeded, &kvstore.ConditionError{Revision: 3}, &kvstore.ConditionError{}, kvstore.ErrIdempotencyReuse,
		httpapi.ErrNoSpace, errors.New("disk on fire"),
	} {
		for _, tw := range twins {
			store := stocked()
			store.err, store.result.Repeated = err, true
			h := httpapi.New(store, httpapi.Options{})
			alone := resultOf(t, request(t, h, tw.method, tw.target, tw.body, tw.headers...))
			require.Equal(t, []api.BatchResult{alone}, postBatch(t, h, tw.op), "%.100s: %v", tw.op, err)
		}
	}
}

func TestBatchErrorLeavesOtherOperations(t *testing.T) {
	store := stocked()
	results := postBatch(t, httpapi.New(store, httpapi.Options{}),
		`{"op":"get","key":"known"}`, `{"op":"put","key":"","value":""}`, `{"op":"put","key":"[new]","value":"dg=="}`,
		`{"op":"get","key":"unknown"}`, `{"op":"get","key":"empty"}`, `{"op":"delete","key":"gone","if_match":"0"}`)
	var statuses []int
	for _, r := range results {
		statuses = append(statuses, r.Status)
	}
	require.Equal(t, []int{200, 400, 204, 404, 200, 400}, statuses)
	require.Equal(t, "value", string(results[0].Value))
	require.EqualValues(t, 9, results[2].Revision)
	require.Equal(t, "v", store.data["[new]"])
}

func TestBatchUselessFieldsAreRefused(t *testing.T) {
	for op, says := range map[string]string{
		`{"op":"put","key":"ü","value":""}`:                      "percent-encoded",
		`{"op":"put","key":"\ud800","value":""}`:                 "percent-encoded",
		`{"op":"get","key":"ä"}`:                                 "percent-encoded",
		`{"op":"get","key":"%zz"}`:                               "malformed key",
		`{"op":"get","key":"\\\"%zz\\"}`:                         "malformed key",
		`{"op":"put","key":"a","value":"","if_match":""}`:        "if_match is empty",
		`{"op":"put","key":"a","value":"","if_none_match":""}`:   "if_none_match is empty",
		`{"op":"put","key":"a","value":"","idempotency_key":""}`: "idempotency_key is empty",
		`{"op":"delete","key":"a","idempotency_key":"ä"}`:        "ASCII",
		`{"op":"delete","key":"a","if_match":"\"7\""}`:           "a revision",
		`{"op":"delete","key":"a","if_match":"-1"}`:              "a revision",
		`{"op":"delete","key":"a","if_match":"0"}`:               "a revision",
		`{"op":"delete","key":"a","if_match":"\"*\""}`:           "a revision",
	} {
		store := stocked()
		result := postBatch(t, httpapi.New(store, httpapi.Options{}), op)[0]
		require.Equal(t, 400, result.Status, op)
		require.Equal(t, api.CodeInvalid, result.Code, op)
		require.Contains(t, result.Error, says, op)
		require.Empty(t, store.commands, op)
	}
}

func TestBatchMalformed(t *testing.T) {
	const put = `{"op":"put","key":"a","value":""}`
	many := strings.Repeat(put+",", api.MaxBatchOps)
	for _, tt := range []struct{ name, body, says string }{
		{"an empty body", "", "invalid batch request: unexpected end of JSON"},
		{"no JSON", "put a", "invalid batch request"},
		{"typographic quotation marks", "{\n“ops”: []}", "line 2, at '“'"},
		{"Markdown", "```json\n{\"ops\": []}\n```", "line 1, at '`'"},
		{"a list", "[" + put + "]", "invalid batch request"},
		{"no operations", "{}", "invalid batch request"},
		{"null instead of operations", `{"ops":null}`, "invalid batch request"},
		{"another field first", `{"atomic":true,"ops":[]}`, "invalid batch request"},
		{"another field", `{"ops":[` + put + `],"atomic":true}`, "invalid batch request"},
		{"operations twice", `{"ops":[` + put + `],"ops":[]}`, "invalid batch request"},
		{"a batch cut after an operation", `{"ops":[` + put, "invalid batch request"},
		{"a batch without its last brace", `{"ops":[` + put + `]`, "invalid batch request"},
		{"a batch cut within an operation", `{"ops":[` + put + `,{"op":"pu`, "operation 2 of the batch"},
		{"data after the batch", `{"ops":[` + put + `]} {}`, "trailing data"},
		{"an extra comma", `{"ops":[` + put + `,]}`, "operation 2 of the batch"},
		{"a missing comma", `{"ops":[` + put + put + `]}`, "operation 2 of the batch"},
		{"null instead of an operation", `{"ops":[` + put + `,null]}`, "operation 2 of the batch"},
		{"a number instead of an operation", `{"ops":[` + put + `,7]}`, "operation 2 of the batch"},
		{"an unknown operation", `{"ops":[` + put + `,{"op":"list","key":"a"}]}`, `operation 2 of the batch: unknown op "list"`},
		{"an unknown field", `{"ops":[` + put + `,{"op":"put","key":"a","value":"","ttl":1}]}`, `operation 2 of the batch: json: unknown field "ttl"`},
		{"a field in another case", `{"ops":[` + put + `,{"op":"put","key":"a","value":"","If_Match":"7"}]}`, `operation 2 of the batch: field "If_Match"`},
		{"a field with a letter that folds to the right one", `{"ops":[` + put + `,{"op":"put","key":"a","value":"","conſistency":"stale"}]}`, `operation 2 of the batch`},
		{"a field with an escaped letter", `{"ops":[` + put + `,{"op":"put","\u006bey":"a","value":""}]}`, `operation 2 of the batch`},
		{"a field twice", `{"ops":[` + put + `,{"op":"put","key":"a\"\\", "value" : "","key" :"b"}]}`, `operation 2 of the batch: field "key"`},
		{"a condition that is null", `{"ops":[` + put + `,{"op":"put","key":"a","value":"","if_match" : null}]}`, `operation 2 of the batch: field "if_match" is null`},
		{"a value that is null", `{"ops":[` + put + `,{"op":"put","key":"a","value":null}]}`, `operation 2 of the batch: field "value" is null`},
		{"a put without a value", `{"ops":[` + put + `,{"op":"put","key":"a"}]}`, "operation 2 of the batch: a put operation needs a value"},
		{"a value that is not base64", `{"ops":[` + put + `,{"op":"put","key":"a","value":"%"}]}`, "operation 2 of the batch"},
		{"a value of numbers", `{"ops":[` + put + `,{"op":"put","key":"a[","value":[104,105]}]}`, "operation 2 of the batch: unexpected JSON array: a value must be a base64 string"},
		{"a value that is an empty list", `{"ops":[` + put + `,{"value":[],"op":"put","key":"a"}]}`, "operation 2 of the batch: unexpected JSON array: a value must be a base64 string"},
		{"a put with a consistency", `{"ops":[` + put + `,{"op":"put","key":"a","value":"","consistency":"stale"}]}`, "only a get"},
		{"a get with a value", `{"ops":[` + put + `,{"op":"get","key":"a","value":""}]}`, "only a put"},
		{"a get with a condition", `{"ops":[` + put + `,{"op":"get","key":"a","if_match":"7"}]}`, "no condition"},
		{"a get with another condition", `{"ops":[` + put + `,{"op":"get","key":"a","if_none_match":"7"}]}`, "no condition"},
		{"a get with an idempotency key", `{"ops":[` + put + `,{"op":"get","key":"a","idempotency_key":"x"}]}`, "no idempotency_key"},
		{"a delete with a value", `{"ops":[` + put + `,{"op":"delete","key":"a","value":"dg=="}]}`, "only a put"},
		{"too many operations", `{"ops":[` + many + put + `]}`, "more than 1024"},
	} {
		store := newFakeStore()
		w := request(t, httpapi.New(store, httpapi.Options{}), "POST", "/batch", tt.body)
		require.Equal(t, 400, w.Code, tt.name)
		require.Contains(t, errorIn(t, w.Body.String()), tt.says, tt.name)
		require.Empty(t, store.commands, "%s: no operation takes effect", tt.name)
	}
	h := httpapi.New(newFakeStore(), httpapi.Options{})
	require.Empty(t, postBatch(t, h), "a batch may be empty")
	require.Equal(t, 200, request(t, h, "POST", "/batch", `{"ops":[`+strings.TrimSuffix(many, ",")+`]}`).Code, "a batch may have MaxBatchOps operations")
	require.Equal(t, 405, request(t, h, "GET", "/batch", "").Code)
	require.Equal(t, 400, request(t, h, "POST", "/batch?stale=true", `{"ops":[]}`).Code)
}

func TestBatchReadsShareBarrier(t *testing.T) {
	store := stocked()
	h := httpapi.New(store, httpapi.Options{})
	postBatch(t, h, `{"op":"get","key":"known"}`, `{"op":"get","key":"known","consistency":"stale"}`, `{"op":"get","key":"empty"}`)
	require.Equal(t, 1, store.barriers)
	postBatch(t, h, `{"op":"get","key":"known","consistency":"stale"}`, `{"op":"put","key":"a","value":""}`)
	require.Equal(t, 1, store.barriers, "only linearizable reads need a barrier")

	store.barrierErr = raftnode.ErrNotServed
	results := postBatch(t, h, `{"op":"get","key":"known"}`, `{"op":"get","key":"known","consistency":"stale"}`)
	require.Equal(t, 503, results[0].Status)
	require.Equal(t, api.CodeUnavailable, results[0].Code)
	require.Equal(t, 200, results[1].Status, "a stale read does not need the barrier")
}

// All writes of a batch run at the same time. So a batch waits no longer than a single request.
func TestBatchWritesRunTogether(t *testing.T) {
	store := newBlockingStore()
	store.entered, store.left = make(chan struct{}, api.MaxBatchOps), make(chan error, api.MaxBatchOps)
	h := httpapi.New(store, httpapi.Options{Timeout: time.Second})
	var ops []string
	for i := range api.MaxBatchOps {
		ops = append(ops, fmt.Sprintf(`{"op":"put","key":"%d","value":""}`, i))
	}
	for _, result := range postBatch(t, h, ops...) {
		require.Equal(t, 503, result.Status)
		require.Equal(t, api.CodeUnknownOutcome, result.Code)
	}
	require.Len(t, store.entered, len(ops))
}

func TestBatchMetrics(t *testing.T) {
	began := time.Now()
	var mu sync.Mutex
	told := map[string]int{}
	note := func(name string, status int, took time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		told[fmt.Sprint(name, " ", status)]++
		require.LessOrEqual(t, took, time.Since(began))
	}
	h := httpapi.New(stocked(), httpapi.Options{
		Batched: note,
		Served:  func(route, method string, status int, took time.Duration) { note(method+" "+route, status, took) },
	})
	postBatch(t, h, `{"op":"get","key":"known"}`, `{"op":"get","key":"known","consistency":"stale"}`, `{"op":"get","key":"unknown"}`,
		`{"op":"get","key":""}`, `{"op":"put","key":"a","value":""}`, `{"op":"delete","key":"a","if_match":"0"}`)
	require.Equal(t, map[string]int{"POST /batch 200": 1, "get 200": 2, "get 404": 1, "get 400": 1, "put 204": 1, "delete 400": 1}, told)
}

func TestBatchEncodings(t *testing.T) {
	const batch = "{\"ops\": [\n  {\"op\": \"put\", \"key\": \"a\", \"value\": \"dg==\"}\n]}\n"
	utf16 := strings.Join(strings.Split(batch, ""), "\x00") + "\x00"
	for name, body := range saved.Forms(batch) {
		store := newFakeStore()
		w := request(t, httpapi.New(store, httpapi.Options{}), "POST", "/batch", body)
		require.Equal(t, 200, w.Code, "%s: %s", name, w.Body)
		require.Equal(t, "v", store.data["a"], name)
	}
	for _, body := range []string{utf16, strings.Replace(batch, `"a"`, "\"\xe4\"", 1)} { // without a mark, and in Latin-1
		store := newFakeStore()
		w := request(t, httpapi.New(store, httpapi.Options{}), "POST", "/batch", body)
		require.Equal(t, 400, w.Code)
		require.Contains(t, errorIn(t, w.Body.String()), "not valid UTF-8 text")
		require.Empty(t, store.commands)
	}
}

func gets(keys ...string) []string {
	var ops []string
	for _, key := range keys {
		ops = append(ops, fmt.Sprintf(`{"op":"get","key":%q}`, key))
	}
	return ops
}

func putOfSize(n int) string {
	return fmt.Sprintf(`{"ops":[{"op":"put","key":"a","value":%q}]}`, base64.StdEncoding.EncodeToString(make([]byte, n)))
}

func TestBatchSizeLimit(t *testing.T) {
	store := newFakeStore()
	h := httpapi.New(store, httpapi.Options{})
	value := strings.Repeat("v", httpapi.MaxValueBytes)
	op := fmt.Sprintf(`{"op":"put","key":"a","value":%q}`, base64.StdEncoding.EncodeToString([]byte(value)))
	require.Equal(t, 204, postBatch(t, h, op)[0].Status)
	require.Equal(t, value, store.data["a"])

	body := fmt.Sprintf(`{"ops":[%s,%s]}`, op, op)
	require.Greater(t, len(body), api.MaxBatchBytes)
	w := request(t, h, "POST", "/batch", body)
	require.Equal(t, 413, w.Code)
	require.Contains(t, errorIn(t, w.Body.String()), "more than 2097152 bytes")
	require.Len(t, store.commands, 1)
}

// If a value does not fit into the answer to a batch, its read must fail, and tell the client to
// send it again.
func TestBatchReadSizeLimit(t *testing.T) {
	full := strings.Repeat("v", httpapi.MaxValueBytes)
	h := httpapi.New(newFakeStore("full", full, "half", full[:len(full)/2], "some", "v", "none", ""), httpapi.Options{})
	for _, tt := range []struct {
		keys   []string
		served []bool
	}{
		{[]string{"full", "none", "some"}, []bool{true, true, false}},
		{[]string{"some", "full", "half"}, []bool{true, false, true}},
		{[]string{"half", "half", "some"}, []bool{true, true, false}},
	} {
		for i, result := range postBatch(t, h, gets(tt.keys...)...) {
			if tt.served[i] {
				require.Equal(t, 200, result.Status, "%v", tt.keys)
				continue
			}
			require.Equal(t, 503, result.Status, "%v", tt.keys)
			require.Equal(t, api.CodeUnavailable, result.Code)
			require.Contains(t, result.Error, "again")
			require.Empty(t, result.Value)
		}
	}
}

// The total size of the values that a batch loads from the store must be limited.
//
// The limit on the answer is not enough. If a value does not fit into the answer, the batch skips
// it and loads the next one, which may be smaller. If skipped values did not count, a short batch
// could make the store read a gigabyte.
func TestBatchLookupSizeLimit(t *testing.T) {
	store := newFakeStore("full", strings.Repeat("v", httpapi.MaxValueBytes))
	taken := 0
	store.beforeRead = func() { taken++ }
	ops := gets("full", "full", "full", "full", "none")
	ops = append(ops, `{"op":"get","key":"full","consistency":"stale"}`)
	results := postBatch(t, httpapi.New(store, httpapi.Options{}), ops...)
	require.Equal(t, 2, taken, "the second value does not fit, so later ones are not read")
	require.Equal(t, 200, results[5].Status, "a stale read is not limited by the others")
	for _, result := range results[:5] {
		require.Equal(t, 503, result.Status)
		require.Equal(t, api.CodeUnavailable, result.Code)
	}
}

func TestBatchAnswersShareMemoryLimit(t *testing.T) {
	store := newFakeStore("half", strings.Repeat("v", httpapi.MaxValueBytes/2))
	h := httpapi.New(store, httpapi.Options{MaxBodyBytes: httpapi.MaxValueBytes})
	take := stuckAnswer(t, h, "POST", "/batch", `{"ops":[{"op":"get","key":"half"}]}`)
	results := postBatch(t, h, append(gets("half", "none"), `{"op":"put","key":"a","value":"dg=="}`)...)
	require.Equal(t, 503, results[0].Status)
	require.Equal(t, api.CodeUnavailable, results[0].Code)
	require.Equal(t, 1, store.copied, "the second value takes no memory")
	require.Equal(t, 404, results[1].Status, "a refused operation does not stop later ones")
	require.Equal(t, 204, results[2].Status, "small operations need no share")
	require.Equal(t, 200, take().Code)
	require.Equal(t, 200, postBatch(t, h, gets("half")...)[0].Status, "the first answer has returned its share")
}

// If other requests have reserved all memory, a batch must be refused before any operation takes
// effect. This is also true for a batch without reads: its answer needs memory for each result.
func TestBatchWithoutMemoryHasNoEffect(t *testing.T) {
	store := newFakeStore()
	h := httpapi.New(store, httpapi.Options{MaxBodyBytes: httpapi.MaxValueBytes})
	full := `{"ops":[` + strings.Join(gets(make([]string, api.MaxBatchOps)...), ",") + `]}`
	var takes []func() *httptest.ResponseRecorder
	for range 4 {
		takes = append(takes, stuckAnswer(t, h, "POST", "/batch", full))
	}
	body := strings.ReplaceAll(full, `{"op":"get","key":""}`, `{"op":"put","key":"a","value":""}`)
	w := request(t, h, "POST", "/batch", body)
	require.Equal(t, 503, w.Code)
	require.Contains(t, w.Body.String(), api.CodeUnavailable)
	require.Empty(t, store.commands)
	for _, take := range takes {
		require.Equal(t, 200, take().Code)
	}
	require.Equal(t, 200, request(t, h, "POST", "/batch", body).Code)
	require.Len(t, store.commands, api.MaxBatchOps)
}

// heapInUse returns the size of all reachable memory.
func heapInUse() uint64 {
	runtime.GC()
	runtime.GC() // the first collection runs finalizers, which free more
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func TestBatchFreesWrittenValues(t *testing.T) {
	const clients = 20
	store := newFakeStore()
	h := httpapi.New(store, httpapi.Options{})
	body := putOfSize(httpapi.MaxValueBytes)
	before := heapInUse()
	for range clients {
		defer stuckAnswer(t, h, "POST", "/batch", body)()
		store.commands = nil
	}
	require.Less(t, heapInUse(), before+clients*httpapi.MaxValueBytes/2)
}

// While the store works on a batch, the handler must keep only the decoded values in memory, not
// the encoded body.
func TestBatchFreesBody(t *testing.T) {
	const clients = 8
	store := newBlockingStore()
	h := httpapi.New(store, httpapi.Options{Timeout: time.Minute})
	body := putOfSize(httpapi.MaxValueBytes)
	ctx, cancel := context.WithCancel(t.Context())
	var served sync.WaitGroup
	defer served.Wait()
	defer cancel()
	before := heapInUse()
	for range clients {
		served.Go(func() {
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/batch", strings.NewReader(body)))
		})
		receive(t, store.entered, "the batch must reach the store")
	}
	require.Less(t, heapInUse(), before+clients*httpapi.MaxValueBytes*3/2)
}

func TestBatchErrorIsShort(t *testing.T) {
	long := strings.Repeat("\x7f", api.MaxBatchBytes-100)
	for _, body := range []string{
		`{"ops":[{"op":"delete","key":"a","if_match":"` + long + `"}]}`,
		`{"ops":[{"op":"delete","key":"a","` + long + `":""}]}`,
		`{"ops":[{"op":"` + long + `","key":"a"}]}`,
		`{"` + long + `":0}`,
	} {
		w := request(t, httpapi.New(newFakeStore(), httpapi.Options{}), "POST", "/batch", body)
		require.Contains(t, w.Body.String(), "...")
		require.Less(t, w.Body.Len(), 4<<10)
	}
}

// Each write in a batch needs a goroutine, so the total number of operations in all running batches
// is limited. A batch no longer counts toward this limit once its answer is ready, even if the
// client is slow to read the answer.
func TestBatchOperationsAreLimited(t *testing.T) {
	const most = 4
	store := newBlockingStore()
	store.entered = make(chan struct{}, (most+1)*api.MaxBatchOps)
	store.left = make(chan error, (most+1)*api.MaxBatchOps)
	h := httpapi.New(store, httpapi.Options{Timeout: time.Minute})
	full := `{"ops":[` + strings.TrimSuffix(strings.Repeat(`{"op":"delete","key":"a"},`, api.MaxBatchOps), ",") + `]}`
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan int)
	for range most {
		go func() {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", "/batch", strings.NewReader(full)))
			served <- w.Code
		}()
	}
	for range most * api.MaxBatchOps {
		receive(t, store.entered, "all operations must reach the store")
	}
	w := request(t, h, "POST", "/batch", `{"ops":[{"op":"delete","key":"a"}]}`)
	require.Equal(t, 503, w.Code)
	require.Contains(t, w.Body.String(), api.CodeUnavailable)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	cancel()
	for range most {
		require.Equal(t, 200, <-served)
	}
	store.mu.Lock()
	store.block = false
	store.mu.Unlock()
	for range most + 1 {
		take := stuckAnswer(t, h, "POST", "/batch", full)
		defer take()
	}
	require.Equal(t, 204, postBatch(t, h, `{"op":"delete","key":"a"}`)[0].Status)
}

func TestBatchDuringShutdown(t *testing.T) {
	store := newFakeStore()
	store.err = raftnode.ErrUnknownOutcome
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(raftnode.ErrShuttingDown)
	r := httptest.NewRequestWithContext(ctx, "POST", "/batch", strings.NewReader(`{"ops":[{"op":"delete","key":"a"}]}`))
	w := httptest.NewRecorder()
	httpapi.New(store, httpapi.Options{}).ServeHTTP(w, r)
	var answer api.BatchAnswer
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
	require.Contains(t, answer.Results[0].Error, raftnode.ErrShuttingDown.Error())
	require.Equal(t, api.CodeUnknownOutcome, answer.Results[0].Code)
}
