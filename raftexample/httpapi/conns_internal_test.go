package httpapi

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// slowConn is a connection whose Close blocks until the test lets it go on.
type slowConn struct {
	net.Conn
	closing, closed chan struct{}
}

func (c *slowConn) Close() error {
	close(c.closing)
	<-c.closed
	return nil
}

// Closing a connection may take long, because Close waits for a write in progress. Requests on
// other connections must not wait for that.
func TestConnectionSlowCloseBlocksNoOther(t *testing.T) {
	c := &conns{max: 1, open: map[net.Conn]*connEntry{}, closing: func(net.Conn) {}}
	slow := &slowConn{closing: make(chan struct{}), closed: make(chan struct{})}
	next, _ := net.Pipe()
	c.changed(slow, http.StateNew)
	accepted := make(chan struct{})
	go func() {
		defer close(accepted)
		c.changed(next, http.StateNew)
	}()
	<-slow.closing
	went := make(chan struct{})
	go func() {
		defer close(went)
		c.changed(next, http.StateActive)
		require.True(t, c.keep(next))
		c.letGo(next)
	}()
	select {
	case <-went:
	case <-time.After(time.Minute):
		t.Error("a request waits until another connection is closed")
	}
	close(slow.closed)
	<-accepted
	<-went
	require.Len(t, c.open, 1)
}

// oneValue is a Store with a single key. The field oneValue.read supplies its value.
type oneValue struct {
	Store
	read func() []byte
}

func (s oneValue) ListStale(kvstore.ListRequest) (kvstore.List, error) {
	return kvstore.List{Items: []api.Item{{Key: []byte("a"), Value: api.Value{Data: s.read()}}}}, nil
}

// If a list request is refused for lack of memory, the handler must free the values that it has
// read, and only then send the refusal. The memory limit does not cover these values, and hundreds
// of requests may be refused at the same time.
func TestListFreesValuesBeforeRefusal(t *testing.T) {
	c := &conns{max: 8, open: map[net.Conn]*connEntry{}}
	conn, _ := net.Pipe()
	c.changed(conn, http.StateNew)
	freed := make(chan struct{})
	h := New(oneValue{read: func() []byte {
		value := make([]byte, MaxValueBytes)
		runtime.AddCleanup(&value[0], func(freed chan struct{}) { close(freed) }, freed)
		c.mu.Lock() // makes the request block before it sends its refusal
		return value
	}}, Options{})
	require.True(t, h.answers.TryAcquire(h.opts.MaxBodyBytes))
	ctx := context.WithValue(t.Context(), connKey{}, &connGuard{conns: c, conn: conn})
	w := httptest.NewRecorder()
	served := make(chan struct{})
	go func() {
		defer close(served)
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/kv/?values=true&consistency=stale", nil))
	}()
	require.Eventually(t, func() bool {
		runtime.GC()
		select {
		case <-freed:
			return true
		default:
			return false
		}
	}, 10*time.Second, time.Millisecond, "the value was not freed")
	c.mu.Unlock()
	<-served
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
}
