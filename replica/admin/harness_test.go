package admin_test

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

const token = "0123456789abcdef"

var (
	quiet     = slog.New(slog.DiscardHandler)
	withToken = admin.Options{Token: token, Logger: quiet}
)

// sum is a state machine that adds its commands. Each takes it `delay` nanoseconds.
type sum struct {
	Total int
	delay *atomic.Int64
	// failure is the error of Snapshot.
	failure error
}

func newSum(string) *sum { return &sum{delay: new(atomic.Int64)} }

func (s *sum) Apply(n int) int {
	time.Sleep(time.Duration(s.delay.Load()))
	s.Total += n
	return s.Total
}

func (s *sum) Snapshot() (func(io.Writer) error, error) {
	state := *s
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, s.failure
}

func (s *sum) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(s) }

func (s *sum) Digest() (func(replica.DigestWriter) error, error) {
	write, err := s.Snapshot()
	return func(w replica.DigestWriter) error { return write(w) }, err
}

type cluster struct {
	*rafttest.Cluster[*sum, int, int]
	t *testing.T
}

// newCluster returns three members, of which the first leads.
func newCluster(t *testing.T, configure ...func(*replica.Config)) cluster {
	c := cluster{rafttest.NewCluster(t, 3, newSum, configure...), t}
	c.do(1)
	require.NoError(t, c.Member(1).Lead(t.Context(), c.Member(1).Status().ID))
	c.do(0)
	return c
}

func (c cluster) do(n int) int {
	total, err := c.Member(1).Do(c.t.Context(), n)
	require.NoError(c.t, err)
	return total
}

func (c cluster) on(server uint64) client {
	return client{c.t, admin.Handler(c.Member(server), withToken)}
}

// client sends requests with the token straight to a handler.
type client struct {
	t       *testing.T
	handler http.Handler
}

func (c client) send(method, route, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(c.t.Context(), method, "/raft/"+route, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	c.handler.ServeHTTP(w, r)
	return w
}

func (c client) get(route string) *httptest.ResponseRecorder {
	return c.send(http.MethodGet, route, "")
}

func decode[T any](t *testing.T, w *httptest.ResponseRecorder, status int) (answer T) {
	t.Helper()
	require.Equal(t, status, w.Code, w.Body.String())
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
	switch a := any(answer).(type) {
	case admin.Status:
		requireCauses(t, admin.Groups{Status: a})
	case admin.Groups:
		requireCauses(t, a)
	}
	return answer
}

// requireCauses requires that each text of a status, and nothing else, has a code of its own.
func requireCauses(t *testing.T, s admin.Groups) {
	t.Helper()
	check := func(text string, cause replica.Cause) {
		t.Helper()
		require.Equal(t, text == "", cause == "", "%q has the cause %q", text, cause)
		require.Empty(t, base.UnknownCause(cause), text)
		require.NotEqual(t, base.CauseOther, cause, text)
	}
	check(s.MustStay, s.MustStayCause)
	require.Equal(t, s.Notice == "", len(s.NoticeCauses) == 0, s.Notice)
	for _, g := range s.Groups {
		check(g.Problem, g.Cause)
	}
	for _, m := range s.Members {
		check(m.Problem, m.Cause)
		require.Len(t, m.WarningCauses, len(m.Warnings))
		for i, warning := range m.Warnings {
			check(warning, m.WarningCauses[i])
		}
	}
}

func (c client) status() admin.Status {
	return decode[admin.Status](c.t, c.get("status"), http.StatusOK)
}

// mustStay requires that ok-to-stop fails, and returns the reason from the status.
func (c client) mustStay() string {
	c.t.Helper()
	require.Equal(c.t, http.StatusServiceUnavailable, c.get("ok-to-stop").Code)
	return decode[admin.Status](c.t, c.get("status?survey=true"), http.StatusOK).MustStay
}

// post makes a call that must succeed, and returns its message.
func (c client) post(route string, change admin.Change) string {
	c.t.Helper()
	body, err := json.Marshal(change)
	require.NoError(c.t, err)
	return decode[admin.Result](c.t, c.send(http.MethodPost, route, string(body)), http.StatusOK).Message
}

// await waits until a route answers with a status and a text.
func (c client) await(route string, status int, text string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		w := c.get(route)
		assert.Equal(t, status, w.Code)
		assert.Contains(t, w.Body.String(), text)
	}, time.Minute, 50*time.Millisecond)
}

func memberAt(t *testing.T, s admin.Status, address string) admin.Member {
	t.Helper()
	at := slices.IndexFunc(s.Members, func(m admin.Member) bool { return m.Address == address })
	require.GreaterOrEqual(t, at, 0, "%s in %+v", address, s.Members)
	return s.Members[at]
}

// startHost starts a host with the groups 1 to n, which rest while they have nothing to do.
func startHost(t *testing.T, network *rafttest.Network, id uint64, n int) *replica.Host {
	host := network.StartHost(id, func(cfg *replica.Config) { cfg.Quiesce, cfg.Logger = true, quiet })
	for group := range uint64(n) {
		_, err := replica.Start(t.Context(), host, replica.Group{ID: group + 1}, newSum(""))
		require.NoError(t, err)
	}
	return host
}

func memberOf(host *replica.Host, group uint64) *replica.Member[*sum, int, int] {
	return host.Member(group).(*replica.Member[*sum, int, int])
}
