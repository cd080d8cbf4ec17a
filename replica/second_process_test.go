//go:build slow

package replica_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
)

// A maintenance command runs beside its server. The test needs real locks and ports, and so real time.
func TestSecondProcessGetsSafeAdvice(t *testing.T) {
	t.Parallel()
	for name, withPeers := range map[string]bool{"Peers": true, "Members": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addresses, members := ports.ReserveMany(t, 3), map[uint64]string{}
			for i, address := range addresses {
				members[uint64(i+1)] = address
			}
			var cfg replica.Config // of the last server
			var servers []*counterMember
			for id, address := range members {
				cfg = replica.Config{ID: id, Members: members}
				if withPeers {
					cfg = replica.Config{Address: address, Peers: addresses}
				}
				cfg.Dir, cfg.Logger = t.TempDir(), slog.New(slog.DiscardHandler)
				server, err := replica.Open(t.Context(), cfg, Counters{})
				require.NoError(t, err)
				defer server.Close()
				servers = append(servers, server)
			}
			for _, server := range servers {
				require.NoError(t, server.Read(t.Context(), func(Counters) {}))
			}
			expectSafeAdvice(t, cfg) // the directory is locked
			cfg.Dir = t.TempDir()
			expectSafeAdvice(t, cfg) // the port is taken
			cfg.Listen = ports.Reserve(t)
			expectSafeAdvice(t, cfg) // the place in the cluster is taken
			for _, server := range servers {
				require.NoError(t, server.Read(t.Context(), func(Counters) {}))
				require.Len(t, server.Status().Members, 3)
			}
		})
	}
}

// expectSafeAdvice expects that Open fails with the advice for a second process, or else that calls do.
func expectSafeAdvice(t *testing.T, cfg replica.Config) {
	m, refusal := replica.Open(t.Context(), cfg, Counters{})
	if refusal == nil {
		defer m.Close()
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		err := refusal
		if err == nil {
			err = m.Read(ctx, func(Counters) {})
		}
		require.ErrorContains(c, err, belonging.SecondProcessAdvice)
		require.NotRegexp(c, "use another directory|its own Address", err.Error())
	}, time.Minute, 10*time.Millisecond)
}
