package admin_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestAutomaticReplacementIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		c := newCluster(t, rafttest.Peers(3), func(cfg *replica.Config) { cfg.Logger = logger })
		require.Empty(t, c.Member(1).Status().Notice)
		for server := uint64(1); server <= 3; server++ {
			c.Wipe(server)
			c.Start(server)
			time.Sleep(10 * time.Second)
			require.Contains(t, c.Member(server).Status().Notice, c.Address(server))
		}
		require.NoError(t, c.Stop(2))
		c.Start(2)
		time.Sleep(10 * time.Second)
		for server := uint64(1); server <= 3; server++ {
			s := c.on(server).status()
			require.Equal(t, admin.OK, s.Level, "a rolling upgrade goes on")
			require.Regexp(t, fmt.Sprintf("replaced .*%s.*%s.*%s", c.Address(1), c.Address(2), c.Address(3)), s.Advice)
		}
		for server := uint64(1); server <= 3; server++ {
			require.NoError(t, c.Stop(server))
		}
		require.Equal(t, 3*3, strings.Count(log.String(), "replaced automatically"), "once on each member, and not in a replay")
	})
}
