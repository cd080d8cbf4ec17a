package admin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// "curl -o FILE" without -f saves the handler's own error as the backup.
func TestRestoreTakesARawSnapshotOnlyWithBare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, options := newCluster(t), withToken
		options.Restore = func(ctx context.Context, _ uint64, r io.Reader) error {
			return c.Member(2).Restore(ctx, io.LimitReader(r, 1<<20), newSum(""))
		}
		on := client{t, admin.Handler(c.Member(2), options)}
		for _, route := range []string{"restore", "restore?bare=false"} {
			e := decode[admin.Error](t, on.send(http.MethodPost, route, `{"error": "no token"}`), http.StatusConflict)
			require.Contains(t, e.Message, "not a backup")
			require.Equal(t, 1, c.do(0))
		}
		decode[admin.Result](t, on.send(http.MethodPost, "restore?bare=true", `{"Total": 3}`), http.StatusOK)
		require.Equal(t, 3, c.do(0))
	})
}

func TestBackupAndRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, options := newCluster(t), withToken
		options.Restore = func(ctx context.Context, _ uint64, r io.Reader) error { return c.Member(2).Restore(ctx, r, newSum("")) }
		on := client{t, admin.Handler(c.Member(2), options)}
		backup := on.get("backup").Body.String()
		c.do(10)
		e := decode[admin.Error](t, on.send(http.MethodPost, "restore", backup[:len(backup)-1]), http.StatusConflict)
		require.Contains(t, e.Message, "corrupt")
		require.Equal(t, 11, c.do(0))
		decode[admin.Result](t, on.send(http.MethodPost, "restore", backup), http.StatusOK)
		require.Equal(t, 1, c.do(0))

		ticket := func() string {
			return "?ticket=" + decode[map[string]string](t, on.send(http.MethodPost, "ticket", ""), http.StatusOK)["ticket"]
		}
		used, old := ticket(), ticket()
		require.Contains(t, on.get("download"+used).Body.String(), `{"Total":1}`)
		require.Equal(t, http.StatusForbidden, on.get("download"+used).Code)
		time.Sleep(2 * time.Minute)
		require.Equal(t, http.StatusForbidden, on.get("download"+old).Code)

		r, w := httptest.NewRequest(http.MethodGet, "/download"+ticket(), nil), httptest.NewRecorder()
		r.ProtoMinor = 0
		on.handler.ServeHTTP(w, r)
		require.Contains(t, decode[admin.Error](t, w, http.StatusBadRequest).Message, "HTTP/1.0")
	})
}

// slowMember takes a minute for each half of a backup, and for Verify. It fails between the halves if failure is set.
type slowMember struct {
	replica.AnyMember
	failure error
}

func (m slowMember) Backup(ctx context.Context, w io.Writer) error {
	for range 2 {
		time.Sleep(time.Minute)
		if _, err := w.Write(make([]byte, 100_000)); errors.Join(err, m.failure, ctx.Err()) != nil {
			return errors.Join(err, m.failure, ctx.Err())
		}
	}
	return nil
}

func (m slowMember) Verify(ctx context.Context) error {
	time.Sleep(time.Minute)
	return ctx.Err()
}

// pipes is a listener in memory, so that the timeouts of a server pass in virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// serve runs a server with short timeouts, which recovers from panics as many frameworks do. It returns a function that makes a request.
func serve(t *testing.T, handler http.Handler, http2 bool) func(method, route string, body io.Reader) (string, error) {
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	server, listener := &http.Server{ReadTimeout: time.Second, WriteTimeout: time.Second, Protocols: &protocols}, make(pipes)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { _ = recover() }()
		handler.ServeHTTP(w, r)
	})
	go server.Serve(listener)
	transport := &http.Transport{Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		listener <- far
		return near, nil
	}}
	t.Cleanup(func() { _ = server.Close() })
	return func(method, route string, body io.Reader) (string, error) {
		r, err := http.NewRequest(method, "http://localhost/"+route, body)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := transport.RoundTrip(r)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		require.Equal(t, http.StatusOK, response.StatusCode, "%.200s", data)
		return string(data), err
	}
}

type slowReader struct{ io.Reader }

func (s slowReader) Read(b []byte) (int, error) {
	time.Sleep(time.Minute)
	return s.Reader.Read(b[:1])
}

func TestLongCallsAndBrokenBackups(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, http2 := range []bool{false, true} {
		t.Run(fmt.Sprint("http2=", http2), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				member, options := newCluster(t, func(cfg *replica.Config) { cfg.Tick = 500 * time.Millisecond }).Member(1), withToken
				options.Restore = func(ctx context.Context, _ uint64, r io.Reader) error {
					_, err := io.Copy(io.Discard, r)
					time.Sleep(6 * time.Minute)
					return errors.Join(err, ctx.Err())
				}
				send := serve(t, admin.Handler(slowMember{AnyMember: member}, options), http2)
				backup, err := send(http.MethodGet, "backup", nil)
				require.NoError(t, err)
				require.Len(t, backup, 200_000)
				_, err = send(http.MethodPost, "verify", nil)
				require.NoError(t, err)
				_, err = send(http.MethodPost, "restore", slowReader{strings.NewReader("ab")})
				require.NoError(t, err)

				_, err = serve(t, admin.Handler(slowMember{member, errors.New("the disk has failed")}, options), http2)(http.MethodGet, "backup", nil)
				require.Error(t, err, "half of a backup must not look complete")
			})
		})
	}
}

// The handler and the member both give up. The tick decides which is first.
func TestBackupWithoutLeaderNamesThatCause(t *testing.T) {
	for _, tick := range []time.Duration{10 * time.Millisecond, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, func(cfg *replica.Config) { cfg.Tick = tick })
			c.Kill(2)
			c.Kill(3)
			e := decode[admin.Error](t, c.on(1).send(http.MethodGet, "backup", ""), http.StatusServiceUnavailable)
			require.Contains(t, e.Message, "gave up after 10s without a leader: no leader for")
			require.Contains(t, e.Message, "member 2 cannot be reached")
			require.NotContains(t, e.Message, context.Canceled.Error())
		})
	}
}

// lateState is a member that takes a minute between the header of a backup and its state.
type lateState struct{ replica.AnyMember }

func (lateState) Status() replica.Status { return replica.Status{} }

func (lateState) Backup(ctx context.Context, w io.Writer) error {
	return snapshot.WriteBackup(w, snapshot.Backup{}, func(io.Writer) error { return notify.Sleep(ctx, time.Minute) })
}

func TestBackupNeedsNoLeaderOnceItsStateIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		response := client{t, admin.Handler(lateState{}, withToken)}.send(http.MethodGet, "backup", "")
		require.Equal(t, http.StatusOK, response.Code)
		_, err := snapshot.ReadBackup(io.Discard, response.Body)
		require.NoError(t, err)
	})
}
