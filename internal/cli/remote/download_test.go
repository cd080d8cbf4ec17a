package remote

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// source is a member whose backup has so many bytes, and then ends with err.
type source struct {
	replica.AnyMember
	bytes int
	err   error
}

func (source) Status() replica.Status { return replica.Status{Leader: 1} }

func (s source) Backup(_ context.Context, w io.Writer) error {
	_, err := w.Write(make([]byte, s.bytes))
	return errors.Join(err, s.err)
}

func handlerOf(s source) http.Handler {
	return admin.Handler(s, admin.Options{Token: "0123456789abcdef", Logger: slog.New(slog.DiscardHandler)})
}

func endpointOf(t *testing.T, handler http.Handler, withTLS, http2 bool) *Endpoint {
	server := httptest.NewUnstartedServer(handler)
	server.EnableHTTP2 = http2
	if withTLS {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	u, err := url.Parse(server.URL + "/raft/")
	require.NoError(t, err)
	return &Endpoint{URL: u, Client: server.Client(), token: "0123456789abcdef"}
}

func readBackup(t *testing.T, e *Endpoint) (int64, error) {
	body, err := e.Send(t.Context(), "backup", nil, nil)
	require.NoError(t, err)
	defer body.Close()
	in := bufio.NewReader(body)
	_, _ = in.Peek(100) // as raftctl does; the next read must meet an error again
	return io.Copy(io.Discard, in)
}

var errBlock = errors.New("block 7 is corrupt")

func TestFailedBackupNamesItsCause(t *testing.T) {
	recovering := func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer func() { _ = recover() }()
			h.ServeHTTP(w, r)
		})
	}
	plain := func(h http.Handler) http.Handler { return h }
	for name, tt := range map[string]struct {
		withTLS, http2 bool
		wrap           func(http.Handler) http.Handler
	}{
		"HTTP": {false, false, plain}, "TLS": {true, false, plain}, "HTTP2": {true, true, plain},
		"TLS, and the program recovers from panics": {true, false, recovering},
	} {
		t.Run(name, func(t *testing.T) {
			for _, bytes := range []int{10, 100_000} {
				_, err := readBackup(t, endpointOf(t, tt.wrap(handlerOf(source{bytes: bytes, err: errBlock})), tt.withTLS, tt.http2))
				require.ErrorContains(t, err, errBlock.Error())

				n, err := readBackup(t, endpointOf(t, tt.wrap(handlerOf(source{bytes: bytes})), tt.withTLS, tt.http2))
				require.NoError(t, err)
				require.EqualValues(t, bytes, n)
			}
		})
	}
}

// framed is a source whose bytes are the state in a real backup.
type framed struct{ source }

func (f framed) Backup(ctx context.Context, w io.Writer) error {
	return snapshot.WriteBackup(w, snapshot.Backup{}, func(w io.Writer) error { return f.source.Backup(ctx, w) })
}

// After the status 200, a client that streams the backup cannot ask another member.
func TestBackupThatFailsBeforeItsStateIsRefused(t *testing.T) {
	for bytes, isRefused := range map[int]bool{0: true, 1000: true, 100_000: false} {
		for _, failure := range []error{errBlock, nil} {
			options := admin.Options{Token: "0123456789abcdef", Logger: slog.New(slog.DiscardHandler)}
			e := endpointOf(t, admin.Handler(framed{source{bytes: bytes, err: failure}}, options), false, false)
			body, err := e.Send(t.Context(), "backup", nil, nil)
			require.Equal(t, isRefused && failure != nil, err != nil, "%d bytes: %v", bytes, err)
			if err == nil {
				_, err = snapshot.ReadBackup(io.Discard, body)
				require.NoError(t, body.Close())
			}
			if failure == nil {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, failure.Error())
			}
		}
	}
}

// Clients that ask for no cause, such as curl, get the same error.
func TestFailedBackupBehindLoadBalancerIsTruncated(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/raft/backup", handlerOf(source{bytes: 100_000, err: errBlock}))
	mux.Handle("/raft/progress", handlerOf(source{}))
	_, err := readBackup(t, endpointOf(t, mux, true, false))
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestTicketOfBackupGivesNoSecondDownload(t *testing.T) {
	handler := handlerOf(source{bytes: 10})
	request, first := httptest.NewRequest(http.MethodGet, "/backup", nil), httptest.NewRecorder()
	request.Header.Set("Authorization", "Bearer 0123456789abcdef")
	handler.ServeHTTP(first, request)
	second := httptest.NewRecorder()
	handler.ServeHTTP(second, httptest.NewRequest(http.MethodGet, "/download?ticket="+first.Header().Get(access.TicketHeader), nil))
	require.Equal(t, http.StatusForbidden, second.Code)
	require.Contains(t, second.Body.String(), "has been used already")
}

func TestEndlessResponseIsRefused(t *testing.T) {
	e := endpointOf(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		chunk := make([]byte, 1<<20)
		for err := error(nil); err == nil; {
			_, err = w.Write(chunk)
		}
	}), false, false)
	err := e.Call(t.Context(), "status", nil, nil, &admin.Status{})
	require.ErrorIs(t, err, ErrNoHandler)
	require.ErrorContains(t, err, "more than 128 MiB")
}
