package member_test

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/member"
)

func TestKeysAndValuesReachNoLogOrStatus(t *testing.T) {
	const secret = "hunter2"
	c, log := prepare(t, member.Config{SnapshotEntries: 2}), &syncBuffer{}
	c.base.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c.startAll(3)
	id := c.follower()
	for _, r := range []struct {
		status       int
		method, path string
		header       []string
	}{
		{http.StatusNoContent, "PUT", "/kv/" + secret, []string{"Idempotency-Key", secret}},
		{http.StatusUnprocessableEntity, "PUT", "/kv/other-" + secret, []string{"Idempotency-Key", secret}},
		{http.StatusPreconditionFailed, "PUT", "/kv/" + secret, []string{"If-None-Match", "*"}},
		{http.StatusBadRequest, "PUT", "/kv/" + secret + "?" + secret, nil},
		{http.StatusBadRequest, "POST", "/batch", []string{"Content-Type", "application/json"}},
		{http.StatusNotFound, "PUT", "/" + secret, nil},
		{http.StatusMethodNotAllowed, "PATCH", "/kv/" + secret, nil},
	} {
		c.must(r.status, id, r.method, r.path, secret, r.header...)
	}
	require.Equal(t, secret, c.get(id, secret))
	for _, path := range []string{"/healthz", "/metrics", "/status", "/members", "/cluster"} {
		require.NotContains(t, c.must(http.StatusOK, id, "GET", path, "").body, secret, path)
	}
	c.closeAll()
	require.Contains(t, log.String(), "level=DEBUG")
	require.NotContains(t, log.String(), secret)
}
