package replica_test

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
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
		time.Sleep(time.Second) // or member 3 may get its entries from the leader's queue, and need no snapshot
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
		assert.Contains(t, text.String(), "# HELP replica_commands_total Commands completed successfully on this member.\n"+
			"# TYPE replica_commands_total counter\nreplica_commands_total{member=\"1\"} 100\n")
		assert.Contains(t, text.String(), fmt.Sprintf("\nreplica_log_written_bytes_total{member=\"1\"} %d\n", m.LogBytes))
		data, err := json.Marshal(m)
		require.NoError(t, err)
		assert.Contains(t, string(data), `"Commands":100`)
	})
}

// series returns the samples of a page. It fails if a series or the lines that describe a name appear twice.
func series(t *testing.T, write func(io.Writer) error) map[string]string {
	t.Helper()
	var page strings.Builder
	require.NoError(t, write(&page))
	all := map[string]string{}
	for line := range strings.Lines(page.String()) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if key == "#" {
			key = line
		}
		require.NotContains(t, all, key)
		all[key] = value
	}
	return all
}

func TestMetricsShowADeadFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.add(3, 1)
		time.Sleep(5 * tick) // the leader learns what member 3 has stored
		c.Crash(3)
		for i := range 5 {
			c.add(1, 2+i)
		}
		require.NoError(t, c.Member(1).Snapshot(t.Context()))
		time.Sleep(30 * tick)
		m := c.Member(1).Metrics()
		assert.Subset(t, series(t, m.WritePrometheus), map[string]string{
			`replica_peer_up{member="1",peer="2"}`: "1", `replica_peer_lag_entries{member="1",peer="2"}`: "0",
			`replica_peer_up{member="1",peer="3"}`: "0", `replica_peer_lag_entries{member="1",peer="3"}`: "5",
			`replica_voters{member="1"}`: "3", `replica_voters_up{member="1"}`: "2", `replica_apply_backlog_entries{member="1"}`: "0",
			`replica_command_duration_seconds_bucket{member="1",le="10"}`: "5", `replica_command_duration_seconds_count{member="1"}`: "5",
			`replica_log_sync_duration_seconds_count{member="1"}`: fmt.Sprint(m.LogWrites),
		})
		assert.Positive(t, m.SnapshotSize)
		assert.Positive(t, m.LogSize)
		assert.Subset(t, series(t, c.Member(2).Metrics().WritePrometheus), map[string]string{
			`replica_peer_up{member="2",peer="1"}`: "1", `replica_peer_up{member="2",peer="3"}`: "0",
		})
		c.Start(3)
	})
}

func TestGroupsShareAPageOfMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(2, 1, 2, 3)
		h.add(1, 2, 1)
		assert.Nil(t, h.hosts[1].Member(3))
		both := func(w io.Writer) error {
			return replica.WritePrometheus(w, h.hosts[1].Member(1).Metrics(), h.hosts[1].Member(2).Metrics())
		}
		assert.Subset(t, series(t, both), map[string]string{
			`replica_commands_total{member="1",group="1"}`: "0", `replica_commands_total{member="1",group="2"}`: "1",
		})

		few := len(series(t, h.hosts[1].Metrics().WritePrometheus))
		for group := range uint64(20) {
			h.start(group+3, 1, 2, 3)
		}
		h.add(1, 20, 1)
		h.close(3)
		time.Sleep(30 * tick)
		many := series(t, h.hosts[1].Metrics().WritePrometheus)
		assert.Len(t, many, few)
		assert.Subset(t, many, map[string]string{`replica_peer_up{member="1",peer="2"}`: "1", `replica_peer_up{member="1",peer="3"}`: "0"})
	})
}

func TestSurveyNeedsNoMajorityAndWakesNoGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 5, func(cfg *replica.Config) { cfg.Quiesce = true })
		h.start(1, 1, 2, 3, 4, 5)
		h.add(1, 1, 1)
		answering := func() (ids []uint64) {
			began := time.Now()
			for _, s := range h.members[2][1].Survey(t.Context()) {
				ids = append(ids, s.ID)
				assert.Len(t, s.Members, 5)
			}
			assert.Less(t, time.Since(began), tick)
			return ids
		}
		time.Sleep(100 * tick)
		assert.Equal(t, []uint64{1, 2, 3, 4, 5}, answering())
		for id := range h.hosts {
			assert.Equal(t, 1, h.hosts[id].Metrics().Resting)
		}

		h.CutOff(3, 4, 5)
		time.Sleep(100 * tick)
		assert.Equal(t, []uint64{1, 2}, answering())
		members := statusOf(h.members[2][1]).Members
		assert.Zero(t, members[0].Silent)
		assert.InDelta(t, 100*tick, members[2].Silent, float64(15*tick))
	})
}

func TestCertificateWarnsBeforeItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		secure := newTLS(t)
		leaf, err := x509.ParseCertificate(secure.Certificates[0].Certificate[0])
		require.NoError(t, err)
		c := newCluster(t, 1, log.collects, func(cfg *replica.Config) { cfg.TLS, cfg.Tick = secure, time.Minute })
		m := c.Member(1).Metrics()
		assert.Empty(t, m.Status.Warnings)
		assert.Equal(t, fmt.Sprint(leaf.NotAfter.Unix()), series(t, m.WritePrometheus)[`replica_certificate_expiry_timestamp_seconds{member="1"}`])
		time.Sleep(time.Until(leaf.NotAfter) - time.Minute)
		assert.True(t, log.has("needs a new certificate"))
		assert.Contains(t, fmt.Sprint(statusOf(c.Member(1)).Warnings), "its certificate expires on")
	})
}

func TestMetricsShowSpareLogFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		h.start(1, 1)
		h.add(1, 1, 1)
		synctest.Wait()
		const name = "replica_log_spare_size_bytes"
		host, group := h.hosts[1].Metrics(), h.members[1][1].Metrics()
		assert.Positive(t, host.LogSpareSize)
		assert.Equal(t, host.LogSpareSize, group.LogSpareSize)
		assert.Equal(t, fmt.Sprint(host.LogSpareSize), series(t, host.WritePrometheus)[name+`{member="1"}`])
		assert.Equal(t, fmt.Sprint(host.LogSpareSize), series(t, group.WritePrometheus)[name+`{member="1",group="1"}`])
	})
}

func TestMetricsOfTwoClustersOnOnePage(t *testing.T) {
	of := func(id, group uint64, cluster string) replica.Metrics {
		return replica.Metrics{Group: group, Status: replica.Status{ID: id, Cluster: cluster}}
	}
	for _, tt := range []struct {
		name string
		a, b replica.Metrics
		want []string
	}{
		{"one id", of(1, 0, "a"), of(1, 0, "b"), []string{`member="1",cluster_id="a"`, `member="1",cluster_id="b"`}},
		{"two ids", of(1, 0, "a"), of(2, 0, "b"), []string{`member="1",cluster_id="a"`, `member="2",cluster_id="b"`}},
		{"one has stopped", of(1, 0, "a"), of(1, 0, ""), []string{`member="1",cluster_id="a"`, `member="1"`}},
		{"members of one cluster", of(1, 0, "a"), of(2, 0, "a"), []string{`member="1"`, `member="2"`}},
		{"groups of one host", of(1, 1, "a"), of(1, 2, "b"), []string{`member="1",group="1"`, `member="1",group="2"`}},
	} {
		page := series(t, func(w io.Writer) error { return replica.WritePrometheus(w, tt.a, tt.b) })
		for _, labels := range tt.want {
			assert.Contains(t, page, "replica_term{"+labels+"}", tt.name)
		}
	}
	page := series(t, func(w io.Writer) error {
		assert.ErrorContains(t, replica.WritePrometheus(w, of(1, 0, ""), of(1, 0, "")), `two members have the labels {member="1"}`)
		return nil
	})
	assert.Contains(t, page, `replica_term{member="1"}`)
}

func BenchmarkWritePrometheus(b *testing.B) {
	groups := make([]replica.Metrics, 4096)
	for i := range groups {
		groups[i] = replica.Metrics{Group: uint64(i + 1), Commands: 12345, Status: replica.Status{ID: 1, Term: 2, Committed: 12345}}
	}
	b.ReportAllocs()
	for b.Loop() {
		require.NoError(b, replica.WritePrometheus(io.Discard, groups...))
	}
}
