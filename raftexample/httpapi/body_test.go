package httpapi_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/httpapi"
)

func TestBodyOnConnection(t *testing.T) {
	const announced, inChunks = "Content-Length: 100\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n"
	const brief = 50 * time.Millisecond
	value := strings.Repeat("v", httpapi.MaxValueBytes)
	for _, tt := range []struct {
		name, line, rest string
		timeout          time.Duration // 0 for one that does not end during the test
		status           int
	}{
		{"one byte too long", "PUT /kv/b", "Content-Length: 1048577\r\n\r\n", 0, 413},
		{"as long as allowed", "PUT /kv/b", inChunks + fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(value), value), 0, 204},
		{"one byte too long, in a longer chunk", "PUT /kv/b", inChunks + fmt.Sprintf("%x\r\n%sv", 2<<20, value), 0, 413},
		{"half of the body", "PUT /kv/b", announced + "half", brief, 408},
		{"half of a batch", "POST /batch", announced + `{"ops":[`, brief, 408},

		{"empty, of a get", "GET /kv/a", inChunks + "0\r\n\r\n", 0, 200},
		{"empty, of a delete", "DELETE /kv/a", inChunks + "0\r\n\r\n", 0, 204},
		{"empty, of a change", "POST /members/1/leader", inChunks + "0\r\n\r\n", 0, 204},
		{"empty, of a check", "GET /healthz", inChunks + "0\r\n\r\n", 0, 200},
		{"of a delete", "DELETE /kv/a", inChunks + "1\r\nx\r\n0\r\n\r\n", 0, 400},
		{"of a delete, announced but never sent", "DELETE /kv/a", inChunks, 0, 400},

		{"of a delete, announced with its length", "DELETE /kv/a", announced, 0, 400},
		{"of a request for the status", "GET /status", announced, 0, 400},
		{"of a transfer of leadership", "POST /members/2/leader", announced, 0, 400},
		{"of a method that is not allowed", "PATCH /kv/a", announced, 0, 405},
		{"to an unknown path", "POST /nowhere", announced, 0, 404},
		{"of a request that is refused for another reason", "PUT /kv/a?x=y", announced, 0, 400},
		{"to a path that is redirected", "POST //status", announced, 0, 307},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := newFakeStore("a", "kept")
			addr := serve(t, store, httpapi.Options{BodyTimeout: cmp.Or(tt.timeout, time.Hour)}, t.Context())
			conn := dial(t, addr, tt.line+" HTTP/1.1\r\nHost: x\r\n"+tt.rest)
			status, body := answer(t, conn)
			require.Equal(t, tt.status, status)
			if status < 300 {
				require.Equal(t, tt.line == "PUT /kv/b", store.data["b"] == value)
				return
			}
			if status >= 400 {
				errorIn(t, body)
			}
			require.Equal(t, map[string]string{"a": "kept"}, store.data)
			if tt.rest == announced {
				// The server must close the connection of a client that never sends the announced
				// body. Otherwise that client would occupy a goroutine, and delay a shutdown.
				requireEnded(t, 1, conn)
			}
		})
	}
}

func TestBodyIncompleteIsNotStored(t *testing.T) {
	store := newFakeStore()
	addr := serve(t, store, httpapi.Options{}, t.Context())
	conn := dial(t, addr, "PUT /kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nfive!")
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	status, _ := answer(t, conn)
	require.Equal(t, 400, status)
	require.Empty(t, store.data)
}

// BodyTimeout limits only the reading of the body. It must not end the work that follows.
func TestBodyTimeoutEndsWithBody(t *testing.T) {
	for _, request := range []string{
		message("PUT /kv/a", "v"),
		"DELETE /kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", // LimitBodies gives this body one second
	} {
		store := newBlockingStore()
		opts := httpapi.Options{BodyTimeout: 20 * time.Millisecond, Timeout: 1500 * time.Millisecond}
		status, _ := answer(t, dial(t, serve(t, store, opts, t.Context()), request))
		require.Equal(t, 503, status)
		cause := receive(t, store.left, "the call must end")
		require.ErrorIs(t, cause, context.DeadlineExceeded, "the call ends by its deadline, not because the client closed the connection")
	}
}

func TestBodyPartialOrCompressedIsRefused(t *testing.T) {
	for _, tt := range []struct {
		name, value string
		status      int
	}{
		{"Content-Range", "bytes 5-9/10", 400},
		{"Content-Encoding", "gzip", 415},
		{"Content-Encoding", "identity", 204},
	} {
		store := newFakeStore("a", "whole")
		w := request(t, httpapi.New(store, httpapi.Options{}), "PUT", "/kv/a", "", tt.name, tt.value)
		require.Equal(t, tt.status, w.Code)
		if tt.status >= 400 {
			require.Contains(t, errorIn(t, w.Body.String()), tt.name)
			require.Equal(t, "whole", store.data["a"])
		}
	}
}

func TestBodyLimitOfOtherHandlers(t *testing.T) {
	srv := httptest.NewServer(httpapi.LimitBodies(http.NotFoundHandler()))
	t.Cleanup(srv.Close)
	conn := dial(t, srv.Listener.Addr().String(), "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n")
	status, _ := answer(t, conn)
	require.Equal(t, 404, status)
	requireEnded(t, 1, conn)
}

func TestBodiesShareMemoryLimit(t *testing.T) {
	for name, large := range map[string]string{
		"a value": message("PUT /kv/a", strings.Repeat("v", httpapi.MaxValueBytes)),
		"a batch": message("POST /batch", putOfSize(300<<10)),
	} {
		t.Run(name, func(t *testing.T) {
			store := newBlockingStore()
			addr := serve(t, store, httpapi.Options{Timeout: time.Hour, MaxBodyBytes: httpapi.MaxValueBytes}, t.Context())
			first := dial(t, addr, large)
			receive(t, store.entered, "the first request must reach the store")
			status, body := answer(t, dial(t, addr, large))
			require.Equal(t, 503, status)
			require.Contains(t, errorIn(t, body), "the limit")
			dial(t, addr, message("PUT /kv/b", "v"))
			receive(t, store.entered, "a small request is served nevertheless")

			require.NoError(t, first.Close())
			receive(t, store.left, "the first request must end")
			require.Eventually(t, func() bool {
				conn := dial(t, addr, large)
				defer conn.Close() //nolint:errcheck // an error does not matter
				select {
				case <-store.entered:
					return true
				case <-time.After(50 * time.Millisecond):
					return false
				}
			}, deadline, time.Millisecond, "the first request must return its share")
		})
	}
}

// endedClient is a ResponseWriter that simulates a closed connection: after a given number of
// calls, SetReadDeadline fails.
type endedClient struct {
	*httptest.ResponseRecorder
	left int // the number of calls that still succeed
}

func (c *endedClient) SetReadDeadline(time.Time) error {
	if c.left--; c.left < 0 {
		return net.ErrClosed
	}
	return nil
}

// A request that fails because the server has closed its connection to make room must not be
// logged. A flood of connections causes thousands of such failures.
func TestConnectionClosedIsNotLogged(t *testing.T) {
	// The index in this list is the number of SetReadDeadline calls that succeed.
	for deadlines, status := range []int{400, 400, 400, 204} {
		var said bytes.Buffer
		h := httpapi.New(newFakeStore(), httpapi.Options{Logger: slog.New(slog.NewTextHandler(&said, nil))})
		client := &endedClient{httptest.NewRecorder(), deadlines}
		h.ServeHTTP(client, httptest.NewRequestWithContext(t.Context(), "PUT", "/kv/a", strings.NewReader("v")))
		require.Equal(t, status, client.Code, "after %d deadlines", deadlines)
		require.Empty(t, said.String())
	}
}
