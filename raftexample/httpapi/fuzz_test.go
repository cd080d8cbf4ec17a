package httpapi_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
)

// FuzzRequest checks that no request causes an internal failure. A request may succeed or be refused.
func FuzzRequest(f *testing.F) {
	for _, request := range []string{
		message("GET /kv/known", ""),
		message("GET /kv/a%2fb?consistency=stale", ""),
		message("GET /kv?prefix=a&limit=2&values=true", ""),
		"PUT /kv/a HTTP/1.1\r\nHost: x\r\nIf-Match: \"7\"\r\nContent-Length: 5\r\n\r\nvalue",
		"PUT /kv/a HTTP/1.1\r\nHost: x\r\nIdempotency-Key: k\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nvalue\r\n0\r\n\r\n",
		"DELETE /kv/a HTTP/1.1\r\nHost: x\r\nIf-Match: *\r\n\r\n",
		message("POST /members/4?learner=true", "http://h:1"),
		message("POST /members/4/leader", ""),
		message("DELETE /members/4", ""),
		message("POST /batch", `{"ops":[{"op":"put","key":"a%2Fb","value":"dg==","if_match":"7","idempotency_key":"k"},{"op":"get","key":"known"}]}`),
		message("POST /batch", `{"ops":[{"op":"get","key":"known","consistency":"stale"},{"op":"delete","key":"a","if_none_match":"*"}]}`),
		message("GET /members", ""),
		message("HEAD /status", ""),
		message("OPTIONS /healthz", ""),
	} {
		f.Add([]byte(request))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(data)))
		if err != nil {
			return // net/http refuses such a request itself
		}
		w := httptest.NewRecorder()
		httpapi.New(newFakeStore("known", "value"), httpapi.Options{}).ServeHTTP(w, r)
		require.NotEqual(t, http.StatusInternalServerError, w.Code, w.Body)
		if w.Code >= 400 {
			errorIn(t, w.Body.String())
			return
		}
		require.True(t, slices.Contains([]int{200, 204, 304, 307}, w.Code), w.Code)
	})
}

// FuzzBatch checks that a batch is refused without effect, or has a result for each operation. No
// operation may cause a failure of the member. Each write must be applied or refused.
func FuzzBatch(f *testing.F) {
	for _, body := range []string{
		`{"ops":[]}`,
		`{"ops":[{"op":"put","key":"a%2Fb","value":"dg==","if_match":"7","idempotency_key":"k"}]}`,
		`{"ops":[{"op":"get","key":"known"},{"op":"get","key":"known","consistency":"stale"}]}`,
		`{"ops":[{"op":"delete","key":"","if_none_match":"*"},{"op":"put","key":"\ud800","value":""}]}`,
		`{"ops":[{"op":"put"}]}`,
		`{"ops":[null]} `,
		`{"ops":[{"op":"put","key":"[","value":[1]}]}`,
		`{"ops":[{"op":"delete","key":"\\\"\\\\","key" :"a"}]}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		store := newFakeStore("known", "value")
		w := httptest.NewRecorder()
		httpapi.New(store, httpapi.Options{}).ServeHTTP(w, httptest.NewRequest("POST", "/batch", bytes.NewReader(body)))
		if w.Code != http.StatusOK {
			require.Contains(t, []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge}, w.Code)
			errorIn(t, w.Body.String())
			require.Empty(t, store.commands)
			return
		}
		var asked api.BatchBody
		var answer api.BatchAnswer
		require.NoError(t, json.Unmarshal(body, &asked))
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
		require.Len(t, answer.Results, len(asked.Ops))
		writes := 0
		for i, result := range answer.Results {
			require.Contains(t, []int{200, 204, 400, 404, 413}, result.Status)
			require.Equal(t, result.Status >= 400, result.Code != "" && result.Error != "")
			require.Equal(t, asked.Ops[i].Op == api.BatchGet && result.Status == 200, result.Value != nil)
			if result.Status == http.StatusNoContent {
				writes++
			}
		}
		require.Len(t, store.commands, writes)
	})
}
