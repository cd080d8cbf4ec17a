package httpapi_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/raftnode"
)

// deadline only ends a test that hangs.
const deadline = time.Minute

// serve starts a server with real connections, and returns its address.
func serve(t *testing.T, store httpapi.Store, opts httpapi.Options, base context.Context) string {
	srv := httptest.NewUnstartedServer(nil)
	srv.Config = httpapi.NewServer(httpapi.New(store, opts))
	srv.Config.BaseContext = func(net.Listener) context.Context { return base }
	srv.Start()
	t.Cleanup(srv.Close)
	return srv.Listener.Addr().String()
}

func dial(t *testing.T, addr, send string) net.Conn {
	t.Helper()
	conn := must.Do(net.Dial("tcp", addr))
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(deadline)))
	must.Do(io.WriteString(conn, send))
	return conn
}

// message returns a request as a client sends it.
func message(line, body string) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", line, len(body), body)
}

// enter sends a request, and waits until it blocks in the store.
func enter(t *testing.T, store *fakeStore, addr, send string) net.Conn {
	t.Helper()
	conn := dial(t, addr, send)
	receive(t, store.entered, "the request must reach the store")
	return conn
}

func answer(t *testing.T, conn net.Conn) (status int, body string) {
	t.Helper()
	resp := must.Do(http.ReadResponse(bufio.NewReader(conn), nil))
	data := must.Do(io.ReadAll(resp.Body))
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode, string(data)
}

// receive returns the next value of c. If there is none before the deadline, the test fails.
func receive[T any](t *testing.T, c <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(deadline):
		require.FailNow(t, "waited too long", what)
		panic("unreachable")
	}
}

// requireEnded waits until the server has closed this many of the connections.
func requireEnded(t *testing.T, count int, conns ...net.Conn) {
	t.Helper()
	ended := make(chan struct{}, len(conns))
	for _, conn := range conns {
		go func() {
			_, err := io.Copy(io.Discard, conn)
			if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, net.ErrClosed) {
				ended <- struct{}{}
			}
		}()
	}
	for range count {
		receive(t, ended, "the connection is still open")
	}
}

func TestConnectionLimitClosesIdlest(t *testing.T) {
	const limit = 4
	var out bytes.Buffer // needs no lock: the server writes the only warning before it answers
	var closed atomic.Int32
	addr := serve(t, newFakeStore(), httpapi.Options{
		MaxConns: limit, Logger: slog.New(slog.NewTextHandler(&out, nil)),
		Closed: func() { closed.Add(1) },
	}, t.Context())
	var silent []net.Conn
	for range 2 * limit {
		silent = append(silent, dial(t, addr, ""))
	}
	requireEnded(t, limit, silent[:limit]...)
	last := silent[2*limit-1]
	must.Do(io.WriteString(last, "GET /kv/none HTTP/1.1\r\nHost: x\r\n\r\n"))
	status, _ := answer(t, last)
	require.Equal(t, 404, status, "the newest connection is served")
	require.EqualValues(t, limit, closed.Load())
	require.Equal(t, 1, strings.Count(out.String(), `msg="closed a connection because the connection limit is reached" port=clients from=127.0.0.1:`))
}

func TestConnectionLimitClosesStuckClients(t *testing.T) {
	const limit = 4
	store := newFakeStore()
	for _, tt := range []struct{ name, sends string }{
		{"nothing is sent", ""},
		{"half a header is sent", "GET /kv/a HTTP/1.1\r\nHost: x\r\nX-"},
		{"half a body is sent", "PUT /kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nhalf"},
		{"nothing is sent after an answer", "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			addr := serve(t, store, httpapi.Options{MaxConns: limit}, t.Context())
			var stuck []net.Conn
			for range 3 * limit {
				stuck = append(stuck, dial(t, addr, tt.sends))
			}
			conn := dial(t, addr, "GET /kv/none HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
			status, _ := answer(t, conn)
			require.Equal(t, 404, status)
			// The server chooses which connections to close, so check only their number.
			requireEnded(t, 2*limit+1, stuck...)
		})
	}
}

func TestConnectionLimitClosesClientsThatDoNotRead(t *testing.T) {
	const limit = 4
	store := newFakeStore("large", strings.Repeat("v", httpapi.MaxValueBytes))
	addr := serve(t, store, httpapi.Options{MaxConns: limit}, t.Context())
	for range 3 * limit {
		dial(t, addr, strings.Repeat("GET /kv/large HTTP/1.1\r\nHost: x\r\n\r\n", 50))
	}
	// At first, a new client may be refused, because the server cannot make room for it: the server
	// never closes a connection whose request is in the store. But the clients above never read, so
	// their socket buffers fill up, and the server blocks while it writes the answers. The server
	// may close such blocked connections to make room.
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + addr + "/kv/none")
		if err != nil {
			return false
		}
		return resp.Body.Close() == nil && resp.StatusCode == http.StatusNotFound
	}, deadline, time.Millisecond, "a new client must be served")
}

func TestConnectionLimitKeepsServedRequests(t *testing.T) {
	store := newBlockingStore()
	addr := serve(t, store, httpapi.Options{MaxConns: 2, Timeout: time.Second}, t.Context())
	first, second := enter(t, store, addr, message("PUT /kv/a", "v")), enter(t, store, addr, message("GET /kv/a", ""))
	// There is no room for a third connection, so it is closed at once.
	requireEnded(t, 1, dial(t, addr, ""))
	for _, conn := range []net.Conn{first, second} {
		status, _ := answer(t, conn)
		require.Equal(t, 503, status, "the request times out, and its client gets an answer")
	}
}

// pipes is a listener for connections within the process.
type pipes struct {
	conns chan net.Conn
	close func()
}

func (p *pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error   { p.close(); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// Browsers open connections that they may never use. A shutdown must not wait for these.
func TestShutdownIgnoresUnusedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns := make(chan net.Conn)
		p := &pipes{conns: conns, close: sync.OnceFunc(func() { close(conns) })}
		server := httpapi.NewServer(httpapi.New(newFakeStore(), httpapi.Options{}))
		var served sync.WaitGroup
		served.Go(func() { _ = server.Serve(p) })
		client, unused := net.Pipe()
		defer func() { _ = client.Close() }()
		conns <- unused
		synctest.Wait()
		start := time.Now()
		require.NoError(t, server.Shutdown(t.Context()))
		require.Less(t, time.Since(start), time.Second)
		served.Wait()
	})
}

// stuckClient is a ResponseWriter whose Write blocks until the test lets it go on.
type stuckClient struct {
	*httptest.ResponseRecorder
	offered chan struct{} // receives a value when there is an answer
	take    chan struct{} // closed when the answer may be read
}

func (c *stuckClient) Write(p []byte) (int, error) {
	c.offered <- struct{}{}
	<-c.take
	return c.ResponseRecorder.Write(p)
}

// stuckAnswer sends a request. The client reads the answer only when the test calls take.
func stuckAnswer(t *testing.T, h http.Handler, method, path, body string) (take func() *httptest.ResponseRecorder) {
	t.Helper()
	stuck := &stuckClient{httptest.NewRecorder(), make(chan struct{}, 1), make(chan struct{})}
	served := make(chan struct{})
	go func() {
		defer close(served)
		h.ServeHTTP(stuck, httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)))
	}()
	receive(t, stuck.offered, "the answer must be offered")
	return func() *httptest.ResponseRecorder {
		close(stuck.take)
		receive(t, served, "the answer must be taken")
		return stuck.ResponseRecorder
	}
}

func TestAnswersShareMemoryLimit(t *testing.T) {
	store := newFakeStore("large", strings.Repeat("v", httpapi.MaxValueBytes))
	h := httpapi.New(store, httpapi.Options{MaxBodyBytes: httpapi.MaxValueBytes})
	take := stuckAnswer(t, h, "GET", "/kv/large", "")
	w := request(t, h, "GET", "/kv/large", "")
	require.Equal(t, 503, w.Code, "the first answer uses all of the memory")
	errorIn(t, w.Body.String())
	require.Equal(t, 1, store.copied, "the second value takes no memory")
	require.Equal(t, 404, request(t, h, "GET", "/kv/none", "").Code, "small answers need no share")
	require.Equal(t, 200, take().Code)
	require.Equal(t, 200, request(t, h, "GET", "/kv/large", "").Code, "the first answer has returned its share")
}

// Only a limited number of reads may run at the same time. A read reserves memory only after the
// store has loaded the value or list. So the memory limit does not cover the loading, and only the
// number of reads bounds it.
func TestReadsAreLimited(t *testing.T) {
	for _, tt := range []struct {
		name, path    string
		status        int
		most, waiting int
	}{
		{"values", "/kv/none", 404, 16, 200},
		{"lists", "/kv/", 200, 4, 64},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := newFakeStore()
				var now, most int
				var mu sync.Mutex
				store.beforeRead = func() {
					mu.Lock()
					now++
					most = max(most, now)
					mu.Unlock()
					time.Sleep(time.Millisecond)
					mu.Lock()
					now--
					mu.Unlock()
				}
				h := httpapi.New(store, httpapi.Options{Timeout: 10 * time.Millisecond})
				var served, refused, waited atomic.Int32
				var all sync.WaitGroup
				for range 200 {
					all.Go(func() {
						w, start := httptest.NewRecorder(), time.Now()
						h.ServeHTTP(w, httptest.NewRequest("GET", tt.path, nil))
						switch w.Code {
						case tt.status:
							served.Add(1)
						case http.StatusServiceUnavailable:
							refused.Add(1)
						}
						if time.Since(start) > 0 {
							waited.Add(1)
						}
					})
				}
				all.Wait()
				require.Equal(t, tt.most, most)
				require.GreaterOrEqual(t, served.Load(), int32(9*tt.most), "more reads wait, and are served")
				require.EqualValues(t, 200, served.Load()+refused.Load())
				require.EqualValues(t, tt.waiting, waited.Load(), "only this number of reads may wait")
			})
		})
	}
}

// Without a leader, all writes wait. The member must still answer requests about its health.
func TestHealthIsServedWhileStoreBlocks(t *testing.T) {
	const limit = 8
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "some 1\n") })
	batch := message("POST /batch", `{"ops":[{"op":"delete","key":"a"}]}`)
	for _, write := range []string{message("PUT /kv/a", "v"), batch} {
		store := newBlockingStore()
		addr := serve(t, store, httpapi.Options{MaxConns: limit, Timeout: time.Minute, Metrics: metrics}, t.Context())
		for range limit * 3 / 4 {
			enter(t, store, addr, write)
		}
		for range limit {
			status, body := answer(t, dial(t, addr, write))
			require.Equal(t, 503, status, "too many requests wait already")
			require.Contains(t, body, api.CodeUnavailable)
		}
		for _, path := range []string{"/healthz", "/metrics", "/status"} {
			status, _ := answer(t, dial(t, addr, message("GET "+path, "")))
			require.Equal(t, 200, status, path)
		}
	}
}

func TestRequestTimeout(t *testing.T) {
	store := newBlockingStore()
	h := httpapi.New(store, httpapi.Options{Timeout: time.Millisecond})
	for _, rq := range [][3]string{
		{"PUT", "/kv/a", "1"}, {"GET", "/kv/a", ""}, {"DELETE", "/kv/a", ""},
		{"POST", "/members/4", "http://h:1"}, {"DELETE", "/members/4", ""}, {"POST", "/members/4/leader", ""},
	} {
		w := request(t, h, rq[0], rq[1], rq[2])
		require.Equal(t, 503, w.Code, "%s %s", rq[0], rq[1])
		require.NotEmpty(t, w.Header().Get("Retry-After"))
		errorIn(t, w.Body.String())
	}
}

func TestClientGoneCancelsRequest(t *testing.T) {
	store := newBlockingStore()
	addr := serve(t, store, httpapi.Options{Timeout: time.Hour}, t.Context())
	for _, rq := range []string{
		message("GET /kv/a", ""), message("PUT /kv/a", "v"), message("DELETE /kv/a", ""),
		"PUT /kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nv\r\n0\r\n\r\n",
	} {
		conn := enter(t, store, addr, rq)
		require.NoError(t, conn.Close())
		require.ErrorIs(t, receive(t, store.left, "the call must end with its client"), context.Canceled)
	}
}

func TestClientHalfClosedGetsAnswer(t *testing.T) {
	store := newBlockingStore()
	addr := serve(t, store, httpapi.Options{Timeout: time.Hour}, t.Context())
	conn := enter(t, store, addr, message("PUT /kv/a", "v"))
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	status, body := answer(t, conn)
	require.Equal(t, 503, status)
	errorIn(t, body)
}

func TestShutdownAnswersRequests(t *testing.T) {
	store := newBlockingStore()
	base, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	addr := serve(t, store, httpapi.Options{Timeout: time.Hour}, base)
	conn := enter(t, store, addr, message("PUT /kv/a", "v"))
	cancel(raftnode.ErrShuttingDown)
	status, body := answer(t, conn)
	require.Equal(t, 503, status)
	require.Contains(t, errorIn(t, body), raftnode.ErrShuttingDown.Error())
}
