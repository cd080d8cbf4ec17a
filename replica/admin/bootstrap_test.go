package admin_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// newWipedCluster returns three members that have started with empty directories, and have had no request.
func newWipedCluster(t *testing.T) cluster {
	c := cluster{rafttest.NewCluster(t, 3, newSum, rafttest.Peers(3)), t}
	for server := range uint64(3) {
		c.Wipe(server + 1)
	}
	for server := range uint64(3) {
		c.Start(server + 1)
	}
	return c
}

func TestBootstrapRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWipedCluster(t)
		first := c.on(1)
		stranger := httptest.NewRecorder()
		first.handler.ServeHTTP(stranger, httptest.NewRequest(http.MethodPost, "/raft/bootstrap", nil))
		require.Equal(t, http.StatusUnauthorized, stranger.Code)
		time.Sleep(time.Minute)

		// A supervisor must neither restart a member that waits, nor hang when it stops one.
		for route, want := range map[string]int{"health": http.StatusOK, "ok-to-stop?wait=10m": http.StatusOK, "ready": http.StatusServiceUnavailable} {
			require.Equal(t, want, first.get(route).Code, route)
		}
		s := first.status()
		require.True(t, s.Empty && s.NeedsBootstrap)
		require.Equal(t, admin.Critical, s.Level)
		require.Regexp(t, "volumes are mounted.*other servers.*raftctl bootstrap", s.Advice[0])

		require.Contains(t, first.post("bootstrap", admin.Change{}), "begins once")
		c.on(3).await("ready", http.StatusOK, "ok")
		require.Equal(t, 5, c.do(5))
		s = first.status()
		require.False(t, s.Empty || s.NeedsBootstrap)
		require.Contains(t, c.on(2).post("bootstrap", admin.Change{}), "already belongs")
		require.Equal(t, 5, c.do(0))

		c.Start(4, func(cfg *replica.Config) { cfg.Join, cfg.Peers = true, nil })
		require.True(t, decode[admin.Error](t, c.on(4).send(http.MethodPost, "bootstrap", ""), http.StatusConflict).Joins)
		require.NoError(t, c.Stop(4))
		require.False(t, c.on(4).status().Empty, "a stopped member cannot tell")
	})
}

func TestBootstrapRouteOfHost(t *testing.T) {
	for _, route := range []string{"bootstrap", "bootstrap?group=7"} {
		synctest.Test(t, func(t *testing.T) {
			host := rafttest.NewCluster(t, 0, newSum).StartHost(1, func(cfg *replica.Config) { cfg.Join = false })
			_, err := replica.Start(t.Context(), host, replica.Group{ID: 7}, newSum(""))
			require.NoError(t, err)
			h := client{t, admin.Handler(host, withToken)}
			s := h.status()
			require.True(t, s.Empty && s.NeedsBootstrap)
			require.Equal(t, http.StatusServiceUnavailable, h.get("ready").Code)
			h.post(route, admin.Change{})
			h.await("ready", http.StatusOK, "ok")
			require.NoError(t, host.Member(7).(*replica.Member[*sum, int, int]).Close())
			s = h.status()
			require.False(t, s.Empty || s.NeedsBootstrap)
		})
	}
}

func TestPageStartsANewCluster(t *testing.T) {
	browser.Find(t)
	c := newWipedCluster(t)
	const offered = "$('bootstrap').checkVisibility()"
	server := httptest.NewServer(c.on(2).handler)
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL, browser.Window{Width: 390})
	shows(p, "verdict", "Locked")
	holds(p, "!"+offered)
	unlock(p)
	shows(p, "advice", "volumes are mounted")
	holds(p, offered)
	pictures(p, "new", 0)

	p.Click("bootstrap")
	shows(p, "dialog", "check its volumes")
	holds(p, "!$('force').checkVisibility()")
	require.Equal(t, "cancel", p.Focused())
	p.Press("Enter", false)
	require.True(t, c.Member(2).Status().NeedsBootstrap)

	p.Click("bootstrap")
	p.Click("confirm")
	shows(p, "verdict", "Healthy")
	holds(p, "!"+offered)
	p.Click("add")
	holds(p, "$('force').checkVisibility()")
}
