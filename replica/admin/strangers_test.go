package admin_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// ask sends a GET with only these headers, which are separated by "|".
func ask(ctx context.Context, handler http.Handler, route, headers string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1/"+route, nil), httptest.NewRecorder()
	for header := range strings.SplitSeq(headers, "|") {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	handler.ServeHTTP(w, r)
	return w
}

// surveyed counts the surveys of a member, and those that announce a stop.
type surveyed struct {
	replica.AnyMember
	surveys, departures atomic.Int64
}

func (s *surveyed) Survey(ctx context.Context) []replica.Status {
	s.surveys.Add(1)
	if ctx.Value(engine.DepartureKey{}) != nil {
		s.departures.Add(1)
	}
	return s.AnyMember.Survey(ctx)
}

func needsCookie(r *http.Request) error {
	if _, err := r.Cookie("session"); err != nil {
		return errors.New("log in first")
	}
	return nil
}

func TestEveryoneWaitsButOnlyOperatorsReserve(t *testing.T) {
	const bearer, session, foreign = "Authorization: Bearer " + token, "Cookie: session=1", "Sec-Fetch-Site: cross-site"
	type o = admin.Options
	for name, test := range map[string]struct {
		options        o
		query, headers string
		status         int
		reserves       bool
	}{
		"no lock":                 {o{}, "", "", 200, true},
		"no lock, but private":    {o{Private: true}, "&reserve=true", bearer, 200, true},
		"no lock, another site":   {o{}, "", foreign, 200, false},
		"the token":               {o{Token: token}, "", bearer, 200, true},
		"an old hook":             {o{Token: token}, "", "", 200, false},
		"a proxy's own login":     {o{Token: token}, "", "Authorization: Basic YTpi", 200, false},
		"raftctl without a token": {o{Token: token}, "&reserve=true", "", 401, false},
		"a wrong token":           {o{Token: token}, "", bearer + "0", 401, false},
		"an unset variable":       {o{Token: token}, "", "Authorization: Bearer", 401, false},
		"a short token":           {o{Token: "admin"}, "", "Authorization: Bearer admin", 403, false},
		"a cookie":                {o{Authorize: needsCookie}, "", session, 200, true},
		"no cookie":               {o{Authorize: needsCookie}, "", "", 200, false},
		"a cookie, another site":  {o{Authorize: needsCookie}, "", session + "|" + foreign, 200, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.Kill(3)
				test.options.Logger = quiet
				m := &surveyed{AnyMember: c.Member(2)}
				handler, began := admin.Handler(m, test.options), time.Now()
				require.Equal(t, http.StatusServiceUnavailable, ask(t.Context(), handler, "ok-to-stop?wait=5s"+test.query, test.headers).Code)
				require.GreaterOrEqual(t, time.Since(began), 5*time.Second)

				back := time.Now().Add(5 * time.Second)
				time.AfterFunc(5*time.Second, func() { c.Start(3) })
				w := ask(t.Context(), handler, "ok-to-stop?wait=1h"+test.query, test.headers)
				require.Equal(t, test.status, w.Code, w.Body)
				require.Equal(t, test.status == http.StatusOK, w.Body.String() == "ok\n")
				require.WithinRange(t, time.Now(), back, back.Add(3*time.Second))
				require.Equal(t, test.reserves, m.departures.Load() > 0)
				time.Sleep(3 * time.Second)
				require.Equal(t, test.reserves, c.on(1).get("ok-to-stop").Code != http.StatusOK)
			})
		})
	}
}

func TestStrangersShareTheirChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(3)
		m := &surveyed{AnyMember: c.Member(2)}
		handler := admin.Handler(m, withToken)
		var hooks sync.WaitGroup
		for range 300 {
			hooks.Go(func() { assert.Equal(t, "ok\n", ask(t.Context(), handler, "ok-to-stop?wait=1m", "").Body.String()) })
		}
		time.Sleep(10 * time.Second)
		require.LessOrEqual(t, m.surveys.Load(), int64(101))
		c.Start(3)
		hooks.Wait()

		c.Kill(3)
		require.Equal(t, http.StatusServiceUnavailable, ask(t.Context(), handler, "ok-to-stop", "").Code, "no earlier result counts")
	})
}

// Each check takes time, because it waits in vain for the response of one group.
func TestStrangersDelayNoOperatorOfAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 5)
		var hosts []*replica.Host
		for id := range uint64(5) {
			hosts = append(hosts, startHost(t, network, id+1, 2))
		}
		time.Sleep(10 * time.Second)
		require.NoError(t, memberOf(hosts[4], 2).Close())
		time.Sleep(10 * time.Second)
		c := client{t, admin.Handler(hosts[0], withToken)}
		timed := func() time.Duration {
			began := time.Now()
			require.Equal(t, "ok\n", c.get("ok-to-stop").Body.String())
			return time.Since(began)
		}
		alone := timed()
		require.NotZero(t, alone)
		var strangers sync.WaitGroup
		for range 100 {
			strangers.Go(func() { ask(t.Context(), c.handler, "ok-to-stop?wait=1s", "") })
		}
		synctest.Wait()
		require.Equal(t, alone, timed())
		strangers.Wait()
	})
}
