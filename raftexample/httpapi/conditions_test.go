package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/kvstore"
)

func TestConditionsReachStore(t *testing.T) {
	for _, tt := range []struct {
		name    string
		headers []string
		want    api.Condition
	}{
		{"none", nil, api.Condition{}},
		{"a revision", []string{"If-Match", `"12"`}, api.Condition{Kind: api.IfRevision, Revision: 12}},
		{"any revision", []string{"If-Match", "*"}, api.Condition{Kind: api.IfPresent}},
		{"no such key", []string{"If-None-Match", "*"}, api.Condition{Kind: api.IfAbsent}},
	} {
		for _, method := range []string{"PUT", "DELETE"} {
			store := newFakeStore()
			w := request(t, httpapi.New(store, httpapi.Options{}), method, "/kv/a", "", append(tt.headers, "Idempotency-Key", "id")...)
			require.Equal(t, 204, w.Code, "%s %s", method, tt.name)
			require.Len(t, store.commands, 1)
			require.Equal(t, tt.want, store.commands[0].If, "%s %s", method, tt.name)
			require.Equal(t, "id", string(store.commands[0].Idempotency))
		}
	}
}

func TestConditionHeadersMalformed(t *testing.T) {
	for name, headers := range map[string][]string{
		"a revision without quotes":     {"If-Match", "12"},
		"an invalid revision":           {"If-Match", `"x"`},
		"revision 0":                    {"If-Match", `"0"`},
		"a weak tag":                    {"If-Match", `W/"12"`},
		"two revisions":                 {"If-Match", `"12", "13"`},
		"two headers":                   {"If-Match", `"12"`, "If-Match", `"13"`},
		"no revision":                   {"If-Match", ""},
		"If-None-Match with a revision": {"If-None-Match", `"12"`},
		"two contradictory conditions":  {"If-Match", "*", "If-None-Match", "*"},
		"a long idempotency key":        {"Idempotency-Key", strings.Repeat("k", kvstore.MaxIdempotencyKeySize+1)},
		"an empty idempotency key":      {"Idempotency-Key", ""},
		"two idempotency keys":          {"Idempotency-Key", "a", "Idempotency-Key", "b"},
	} {
		store := newFakeStore()
		w := request(t, httpapi.New(store, httpapi.Options{}), "PUT", "/kv/a", "", headers...)
		require.Equal(t, 400, w.Code, name)
		require.Empty(t, store.commands, name)
	}
}

func TestETagIsRevision(t *testing.T) {
	store := newFakeStore()
	h := httpapi.New(store, httpapi.Options{})
	store.result = kvstore.Result{Index: 9}
	w := request(t, h, "PUT", "/kv/a", "")
	require.Equal(t, `"9"`, w.Header().Get("ETag"))
	require.Empty(t, w.Header().Get("Idempotency-Replayed"))
	store.result.Repeated = true
	require.Equal(t, "true", request(t, h, "PUT", "/kv/a", "").Header().Get("Idempotency-Replayed"))

	w = request(t, h, "GET", "/kv/a", "")
	require.Equal(t, 200, w.Code)
	require.Equal(t, `"7"`, w.Header().Get("ETag"))

	store.err = &kvstore.ConditionError{Revision: 5}
	w = request(t, h, "PUT", "/kv/a", "", "If-Match", `"4"`)
	require.Equal(t, 412, w.Code)
	require.Equal(t, `"5"`, w.Header().Get("ETag"))
	store.err = &kvstore.ConditionError{}
	require.Empty(t, request(t, h, "DELETE", "/kv/a", "", "If-Match", `"4"`).Header().Get("ETag"), "the key does not exist")
}

func TestConditionsOfReads(t *testing.T) {
	h := httpapi.New(newFakeStore("a", "value"), httpapi.Options{})
	for _, tt := range []struct {
		name    string
		headers []string
		status  int
	}{
		{"If-None-Match with another revision", []string{"If-None-Match", `"8"`}, 200},
		{"If-None-Match with the revision", []string{"If-None-Match", `"7"`}, 304},
		{"If-None-Match with several revisions", []string{"If-None-Match", `"6", "7"`}, 304},
		{"If-None-Match with several other revisions", []string{"If-None-Match", `"6","8"`}, 200},
		{"two If-None-Match headers", []string{"If-None-Match", `"6"`, "If-None-Match", `"7"`}, 304},
		{"If-None-Match with a weak tag", []string{"If-None-Match", `W/"7"`}, 304},
		{"If-None-Match: *", []string{"If-None-Match", "*"}, 304},
		{"If-Match with the revision", []string{"If-Match", `"7"`}, 200},
		{"If-Match with several revisions", []string{"If-Match", `"6", "7"`}, 200},
		{"If-Match: *", []string{"If-Match", "*"}, 200},
		{"If-Match with another revision", []string{"If-Match", `"8"`}, 412},
		{"If-Match with a weak tag", []string{"If-Match", `W/"7"`}, 412},
		{"If-Match fails, If-None-Match has the revision", []string{"If-Match", `"8"`, "If-None-Match", `"7"`}, 412},
		{"both have the revision", []string{"If-Match", `"7"`, "If-None-Match", `"7"`}, 304},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			w := request(t, h, method, "/kv/a", "", tt.headers...)
			require.Equal(t, tt.status, w.Code, "%s: %s", method, tt.name)
			require.Equal(t, `"7"`, w.Header().Get("ETag"), tt.name)
			require.Equal(t, tt.status == 200, w.Body.String() == "value", tt.name)
			require.Equal(t, tt.status == 304, w.Body.Len() == 0, tt.name)
			require.Equal(t, 404, request(t, h, method, "/kv/none", "", tt.headers...).Code, "a missing key is reported whatever the condition: %s", tt.name)
		}
	}
}

func TestReadParametersReachStore(t *testing.T) {
	store := newFakeStore()
	h := httpapi.New(store, httpapi.Options{})
	for _, target := range []string{
		"/kv/", "/kv/?prefix=a%00&limit=3&continue=YQ&values=true&consistency=stale", "/kv/a", "/kv/a?consistency=stale",
	} {
		request(t, h, "GET", target, "")
	}
	require.Equal(t, []string{"linearizable", "stale", "linearizable", "stale"}, store.reads)
	require.Equal(t, []kvstore.ListRequest{
		{Prefix: []byte{}, After: []byte{}, Limit: 100, MaxBytes: 1 << 20, WithoutValues: true},
		{Prefix: []byte("a\x00"), After: []byte("a"), Limit: 3, MaxBytes: 1 << 20},
	}, store.lists)
}

func TestListKeysAreEncoded(t *testing.T) {
	w := request(t, httpapi.New(newFakeStore("a/b \xff\"", ""), httpapi.Options{}), "GET", "/kv/", "")
	require.Contains(t, w.Body.String(), `"key":"a%2Fb%20%FF%22"`)
}
