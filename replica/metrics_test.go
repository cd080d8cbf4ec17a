package replica_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Writes take no time here, so TestRealSocketsAndDirectories checks LogTime.
func TestMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 400 })
		ctx := within(t, 30*time.Second)
		require.NoError(t, c.Member(1).Lead(ctx, 1))
		c.stop(3)
		for i := range 100 {
			c.addAndSettle(1, i+1)
		}
		require.NoError(t, c.Member(1).Read(ctx, func(Counters) {}))
		_, err := c.Member(1).Do(ctx, Add{strings.Repeat("x", 17<<20), 1})
		require.Error(t, err)
		c.Start(3)
		require.NoError(t, c.Member(3).Read(ctx, func(Counters) {}))

		m := c.Member(1).Metrics()
		assert.EqualValues(t, 100, m.Commands)
		assert.EqualValues(t, 1, m.Reads)
		assert.EqualValues(t, 1, m.Failed)
		assert.NotZero(t, m.Elections)
		assert.NotZero(t, m.SnapshotsSaved)
		assert.Greater(t, m.Status.FirstIndex, uint64(1), "the log was cut")
		assert.NotZero(t, m.SnapshotsSent+c.Member(2).Metrics().SnapshotsSent, "the leader may have changed")
		assert.Greater(t, m.LogBytes, uint64(100*20))
		assert.GreaterOrEqual(t, m.LogWrites, uint64(100))
		assert.NotZero(t, c.Member(3).Metrics().SnapshotsReceived)

		var text strings.Builder
		require.NoError(t, m.WritePrometheus(&text))
		assert.Contains(t, text.String(), "# HELP replica_commands_total Commands answered on this member.\n"+
			"# TYPE replica_commands_total counter\nreplica_commands_total{member=\"1\"} 100\n")
		assert.Contains(t, text.String(), fmt.Sprintf("\nreplica_log_written_bytes_total{member=\"1\"} %d\n", m.LogBytes))
		data, err := json.Marshal(m)
		require.NoError(t, err)
		assert.Contains(t, string(data), `"Commands":100`)
	})
}
