package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/must"
)

// script is a fake member. It gives prepared answers in order, and then repeats the last one.
type script struct {
	mu       sync.Mutex
	answers  []func(w http.ResponseWriter)
	requests []*http.Request
	bodies   []string
}

func (s *script) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	s.requests, s.bodies = append(s.requests, r), append(s.bodies, string(body))
	answer := s.answers[0]
	if len(s.answers) > 1 {
		s.answers = s.answers[1:]
	}
	s.mu.Unlock()
	answer(w)
}

// seen returns the requests that have arrived so far. If the client has cancelled a request, that
// request may arrive only later.
func (s *script) seen() ([]*http.Request, []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests), slices.Clone(s.bodies)
}

func (s *script) request(i int) *http.Request {
	requests, _ := s.seen()
	return requests[i]
}

func (s *script) count() int {
	requests, _ := s.seen()
	return len(requests)
}

func says(status int, body string, headers ...string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func refuses(status int, code string) func(http.ResponseWriter) {
	return says(status, fmt.Sprintf(`{"error":"no","code":%q}`, code))
}

func hangsUp(http.ResponseWriter) { panic(http.ErrAbortHandler) }

// serve starts a script, and returns it with its endpoint.
func serve(t *testing.T, answers ...func(http.ResponseWriter)) (*script, string) {
	s := &script{answers: answers}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, server.URL
}

// nobody returns an endpoint without a server.
func nobody(t *testing.T) string {
	t.Helper()
	return "http://" + ports.Reserve(t)
}

func open(endpoints ...string) *client.Client {
	return must.Do(client.New(client.Config{Endpoints: endpoints, Token: "secret", AttemptTimeout: 10 * time.Second}))
}

func TestRetryKeepsIdempotencyKey(t *testing.T) {
	first, one := serve(t, refuses(503, "unknown_outcome"), hangsUp)
	second, two := serve(t, refuses(503, "unavailable"), says(204, "", "ETag", `"12"`))
	c := open(nobody(t), one, two)
	revision := must.Do(c.Put(t.Context(), "a/b", []byte("v"), api.Condition{Kind: api.IfRevision, Revision: 7}))
	require.EqualValues(t, 12, revision)
	names := map[string]bool{}
	firstRequests, firstBodies := first.seen()
	secondRequests, secondBodies := second.seen()
	for i, r := range append(firstRequests, secondRequests...) {
		names[r.Header.Get("Idempotency-Key")] = true
		require.Equal(t, "PUT", r.Method)
		require.Equal(t, "/kv/a%2Fb", r.URL.EscapedPath())
		require.Equal(t, `"7"`, r.Header.Get("If-Match"))
		require.Equal(t, "Bearer secret", r.Header.Get("Authorization"))
		require.Equal(t, "v", append(firstBodies, secondBodies...)[i])
	}
	// The first member breaks the connection at its second request. net/http may then repeat the
	// request by itself, because the request has an idempotency key. So this member may get more than
	// two requests.
	require.GreaterOrEqual(t, len(firstRequests), 2)
	require.Len(t, secondRequests, 2)
	require.Len(t, names, 1)
	require.NotContains(t, names, "")

	must.Do(c.Put(t.Context(), "a/b", []byte("v"), api.Condition{}))
	secondRequests, _ = second.seen()
	require.Len(t, secondRequests, 3, "the member that answered last gets the next request first")
	require.NotContains(t, names, secondRequests[2].Header.Get("Idempotency-Key"), "another request has another idempotency key")
}

func TestRetryNotAfterRefusal(t *testing.T) {
	for status, code := range map[int]string{
		400: "invalid", 401: "unauthorized", 409: "conflict", 412: "condition_failed", 413: "too_large", 422: "idempotency_reused",
		507: "no_space",
	} {
		s, endpoint := serve(t, refuses(status, code))
		_, other := serve(t, says(204, "", "ETag", `"1"`))
		_, err := open(endpoint, other).Put(t.Context(), "a", nil, api.Condition{Kind: api.IfAbsent})
		refusal, ok := errors.AsType[*client.Error](err)
		require.True(t, ok)
		require.Equal(t, client.Error{Status: status, Code: code, Message: "no"}, *refusal)
		require.Equal(t, 1, s.count())
	}
}

func TestRetryOnlyWithoutEffect(t *testing.T) {
	for name, request := range map[string]func(*client.Client) error{
		"a removal": func(c *client.Client) error { return c.RemoveMember(t.Context(), 2, api.Checked) },
		"a put at most once": func(c *client.Client) error {
			_, err := c.Put(t.Context(), "a", nil, api.Condition{})
			return err
		},
	} {
		for _, tt := range []struct {
			name   string
			answer func(http.ResponseWriter)
			again  bool
		}{
			{"unavailable", refuses(503, "unavailable"), true},
			{"not the leader", refuses(503, "not_leader"), true},
			{"unknown", refuses(503, "unknown_outcome"), false},
			{"silence", hangsUp, false},
			{"something else", says(502, "bad gateway"), false},
		} {
			first, one := serve(t, tt.answer)
			second, two := serve(t, says(204, "", "ETag", `"1"`))
			err := request(must.Do(client.New(client.Config{Endpoints: []string{nobody(t), one, two}, AtMostOnce: true})))
			require.Equal(t, tt.again, err == nil, "%s: %s: %v", name, tt.name, err)
			require.Equal(t, 1, first.count(), "%s: %s", name, tt.name)
			require.Equal(t, tt.again, second.count() == 1, "%s: %s", name, tt.name)
			require.Empty(t, first.request(0).Header.Get("Idempotency-Key"))
		}
	}
}

func TestRequestEndsWithContext(t *testing.T) {
	_, endpoint := serve(t, refuses(503, "unavailable"))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.Error(t, must.Fail(open(endpoint).Get(ctx, "a", false)))
	require.Error(t, must.Fail(open(nobody(t)).Get(ctx, "a", false)))
}

func TestGetReturnsRevision(t *testing.T) {
	s, endpoint := serve(t, says(200, "value", "ETag", `"3"`), refuses(404, "not_found"), says(200, "value"))
	c := open(endpoint)
	v := must.Do(c.Get(t.Context(), "a", true))
	require.Equal(t, api.Value{Data: []byte("value"), Revision: 3}, v)
	require.Equal(t, "consistency=stale", s.request(0).URL.RawQuery)
	require.ErrorIs(t, must.Fail(c.Get(t.Context(), "a", false)), client.ErrNotFound)
	require.ErrorContains(t, must.Fail(c.Get(t.Context(), "a", false)), "revision", "an answer without a revision is no answer of a member")
}

func TestEmptyKeyIsRefused(t *testing.T) {
	s, endpoint := serve(t, says(200, `{"keys":[]}`))
	c := open(endpoint)
	_, read := c.Get(t.Context(), "", false)
	_, written := c.Put(t.Context(), "", nil, api.Condition{})
	for _, err := range []error{read, written, c.Delete(t.Context(), "", api.Condition{})} {
		require.EqualError(t, err, "the key is empty")
	}
	require.Zero(t, s.count(), "the server would answer a read with a list")
}

func TestListInParts(t *testing.T) {
	s, endpoint := serve(t,
		says(200, `{"keys":[{"key":"a%2Fb","revision":1,"value":"dg=="},{"key":"%FF","revision":2}],"next":"bmV4dA"}`),
		says(200, `{"keys":[{"key":"z","revision":3}]}`))
	var items []api.Item
	each := func(item api.Item) error { items = append(items, item); return nil }
	require.NoError(t, open(endpoint).List(t.Context(), "p&", true, each))
	require.Equal(t, []api.Item{
		{Key: []byte("a/b"), Value: api.Value{Data: []byte("v"), Revision: 1}},
		{Key: []byte("\xff"), Value: api.Value{Revision: 2}},
		{Key: []byte("z"), Value: api.Value{Revision: 3}},
	}, items)
	require.Equal(t, "p&", s.request(1).URL.Query().Get("prefix"))
	require.Equal(t, "bmV4dA", s.request(1).URL.Query().Get("continue"))
	stop := errors.New("enough")
	require.ErrorIs(t, open(endpoint).List(t.Context(), "", false, func(api.Item) error { return stop }), stop)
}

func TestEndpointsAreChecked(t *testing.T) {
	for _, endpoints := range [][]string{nil, {"127.0.0.1:1"}, {"ftp://h:1"}, {"http://h:1/path"}, {"http://"}, {"https://:1"}, {"http://h:1", "%"}} {
		require.Error(t, must.Fail(client.New(client.Config{Endpoints: endpoints})), "%v", endpoints)
	}
}

func TestSuccessOnlyFromMember(t *testing.T) {
	page := says(200, "<html>Please log in</html>", "Content-Type", "text/html")
	for name, request := range map[string]func(*client.Client) error{
		"delete": func(c *client.Client) error { return c.Delete(t.Context(), "a", api.Condition{}) },
		"add": func(c *client.Client) error {
			return c.SetMember(t.Context(), 4, "http://h:1", false, api.Checked)
		},
		"remove": func(c *client.Client) error { return c.RemoveMember(t.Context(), 4, api.Checked) },
		"lead":   func(c *client.Client) error { return c.TransferLeader(t.Context(), 4) },
		"health": func(c *client.Client) error { return c.Health(t.Context(), c.Endpoints()[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			_, endpoint := serve(t, page)
			require.ErrorContains(t, request(open(endpoint)), "not a raftexample member")
		})
	}
}

func TestEndpointWithSlash(t *testing.T) {
	s, endpoint := serve(t, says(200, "value", "ETag", `"3"`))
	must.Do(open(endpoint+"/").Get(t.Context(), "a", false))
	require.Equal(t, "/kv/a", s.request(0).URL.Path)
}

func TestTokenNeedsHTTPS(t *testing.T) {
	for endpoint, safe := range map[string]bool{
		"http://192.0.2.1:12380": false, "http://a.example:12380": false, "http://[2001:db8::1]:12380": false, "http://localhost.example:1": false,
		"https://192.0.2.1:12380": true, "http://127.0.0.1:12380": true, "http://localhost:12380": true, "http://[::1]:12380": true,
	} {
		cfg := client.Config{Endpoints: []string{"http://127.0.0.1:1", endpoint}, Token: "secret"}
		_, err := client.New(cfg)
		if safe {
			require.NoError(t, err, endpoint)
			continue
		}
		require.ErrorIs(t, err, client.ErrInsecureToken, endpoint)
		require.ErrorContains(t, err, endpoint)
		cfg.InsecureToken = true
		must.Do(client.New(cfg)) // InsecureToken allows a token without TLS
		cfg.InsecureToken, cfg.Token = false, ""
		must.Do(client.New(cfg)) // without a token, there is no secret to protect
	}
}

func TestErrorNamesEachMember(t *testing.T) {
	none := nobody(t)
	_, one := serve(t, says(503, `{"error":"no leader is known","code":"unavailable"}`))
	_, two := serve(t, says(502, "<html>\n<b>bad\x00 gateway</b>\n"))
	// The last member refuses the first attempt, and never answers the second. The error must still
	// show its refusal.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	silent := make(chan struct{})
	_, three := serve(t, says(503, `{"error":"shutting down","code":"unavailable"}`), func(http.ResponseWriter) { cancel(); <-silent })
	defer close(silent)
	_, err := open(none, one, two, three).Get(ctx, "a", false)
	require.Regexp(t, `^the request failed on all endpoints tried:
  `+none+`: dial tcp .*: connection refused
  `+one+`: no leader is known
  `+two+`: 502 Bad Gateway: <html> <b>bad gateway</b>
  `+three+`: shutting down$`, err.Error())
	refusal, ok := errors.AsType[*client.Error](err)
	require.True(t, ok, "the error wraps the refusal of a member")
	require.Equal(t, "unavailable", refusal.Code)
}

func TestRetryNotAfterPermanentError(t *testing.T) {
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	_, plain := serve(t, says(200, "value", "ETag", `"3"`))
	for _, tt := range []struct {
		name, endpoint, says string
		client               *http.Client
	}{
		{"an unknown authority", secure.URL, "unknown authority", http.DefaultClient},
		{"no certificate", secure.URL, "certificate required", secure.Client()},
		{"no TLS", strings.Replace(plain, "http:", "https:", 1), "HTTP response to HTTPS client", secure.Client()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := must.Do(client.New(client.Config{Endpoints: []string{tt.endpoint, tt.endpoint}, HTTP: tt.client}))
			_, err := c.Get(t.Context(), "a", false) // must return an error at once, instead of retrying
			require.ErrorContains(t, err, tt.says)
			require.Equal(t, 1, strings.Count(err.Error(), tt.says), "equal errors of several members appear once: %v", err)

			c = must.Do(client.New(client.Config{Endpoints: []string{tt.endpoint, nobody(t), plain}, HTTP: tt.client}))
			must.Do(c.Get(t.Context(), "a", false)) // must go on to the endpoint that answers
		})
	}
}

func TestTimeoutLeavesTimeForAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hc := &http.Client{Transport: late{}}
		c := must.Do(client.New(client.Config{Endpoints: []string{"http://127.0.0.1:1"}, HTTP: hc}))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.EqualError(t, must.Fail(c.Get(ctx, "a", false)), "http://127.0.0.1:1: no leader is known")
	})
}

// late is a fake member that waits 5 s, and then answers that no leader is known.
type late struct{}

func (late) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(5 * time.Second):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	says(503, `{"error":"no leader is known","code":"unavailable"}`)(w)
	return w.Result(), nil
}

// Programs that use the client must not depend on the server, such as its database and metrics.
func TestImportsNoServerPackages(t *testing.T) {
	out := must.Do(exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output())
	require.Equal(t, []string{
		"github.com/raft/raft/raftexample/api",
		"github.com/raft/raft/raftexample/client",
	}, strings.Fields(string(out)))
}
