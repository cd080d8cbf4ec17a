package raftprom_test

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftprom"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func TestCollectorsGiveTheSeriesOfWritePrometheus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := newCluster(t, 3), newHost(t, 2)
		time.Sleep(time.Second)
		synctest.Wait()
		leader, follower, db := c.Member(c.Leader()), c.Member(c.Leader()%3+1), database{c.Member(1)}
		type writers = []func(io.Writer) error
		for _, tt := range []struct {
			name      string
			collector prometheus.Collector
			writers   writers
		}{
			{"leader", raftprom.Member("", leader), writers{leader.Metrics().WritePrometheus}},
			{"follower", raftprom.Member("", follower), writers{follower.Metrics().WritePrometheus}},
			{"host", raftprom.Host("", h), writers{h.Metrics().WritePrometheus}},
			{"group", raftprom.Member("", h.Member(2)), writers{h.Member(2).Metrics().WritePrometheus}},
			{"database", raftprom.Database("", db), writers{db.Member().Metrics().WritePrometheus, db.WritePrometheus}},
		} {
			var text strings.Builder
			for _, write := range tt.writers {
				require.NoError(t, write(&text))
			}
			require.Contains(t, text.String(), "replica_log_full{")
			assert.Equal(t, parse(t, text.String()), parse(t, scrape(t, register(t, tt.collector))), tt.name)
		}
	})
}

func TestClustersInOneRegistryDoNotCollide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiting := func() replica.AnyMember {
			m := rafttest.NewCluster(t, 0, func(string) echo { return echo{} }).Start(1)
			require.Empty(t, m.Status().Cluster)
			return m
		}
		a, b, closed, h := newCluster(t, 2), newCluster(t, 1).Member(1), newCluster(t, 1).Member(1), newHost(t, 2)
		ofB := raftprom.Member("b", b)
		r := register(t, raftprom.Member("a", a.Member(1)), raftprom.Member("a", a.Member(2)), ofB,
			raftprom.Member("new", waiting()), raftprom.Member("newer", waiting()), raftprom.Member("closed", closed),
			raftprom.Host("h", h), raftprom.Member("h", h.Member(1)), raftprom.Member("h", h.Member(2)),
			raftprom.Database("", database{newCluster(t, 1).Member(1)}))
		require.NoError(t, closed.Close())
		assert.Subset(t, parse(t, scrape(t, r)), map[string]float64{
			`replica_voters{cluster_id="a",member="1"}`:           2,
			`replica_voters{cluster_id="a",member="2"}`:           2,
			`replica_voters{cluster_id="b",member="1"}`:           1,
			`replica_voters{cluster_id="new",member="1"}`:         0,
			`replica_voters{cluster_id="newer",member="1"}`:       0,
			`replica_leader{cluster_id="closed",member="1"}`:      0,
			`replica_voters{cluster_id="h",group="2",member="1"}`: 1,
			`replica_groups_running{cluster_id="h",member="1"}`:   2,
			`replica_voters{member="1"}`:                          1,
		})

		assert.Error(t, r.Register(raftprom.Member("b", closed)), "the same labels")
		assert.Error(t, r.Register(raftprom.Host("b", h)), "the same labels")
		require.True(t, r.Unregister(ofB))
		require.NoError(t, r.Register(raftprom.Member("b", closed)))
		require.NoError(t, h.Close())
		assert.Subset(t, parse(t, scrape(t, r)), map[string]float64{
			`replica_voters{cluster_id="b",member="1"}`:         0,
			`replica_groups_running{cluster_id="h",member="1"}`: 0,
		})
	})
}

// member is a replica.AnyMember with only the method Metrics.
type member struct {
	replica.AnyMember
	metrics func() replica.Metrics
}

func (m member) Metrics() replica.Metrics { return m.metrics() }

func TestScrapeDoesNotHangOnAStuckMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay, calls atomic.Int64
		slow := member{metrics: func() replica.Metrics {
			calls.Add(1)
			time.Sleep(time.Duration(delay.Load()))
			return replica.Metrics{Status: replica.Status{ID: 1, Term: 7}}
		}}
		r := register(t, raftprom.Member("slow", slow), raftprom.Member("well", newCluster(t, 1).Member(1)))
		for _, tt := range []struct {
			name               string
			pause, delay, took time.Duration
			calls              int64
			stuck              bool
		}{
			{name: "only slow", delay: 2 * time.Second, took: 2 * time.Second, calls: 1},
			{name: "stuck", delay: time.Minute, took: 3 * time.Second, calls: 1, stuck: true},
			{name: "still stuck", stuck: true},
			{name: "well again", pause: time.Minute, delay: time.Second, took: time.Second, calls: 1},
		} {
			time.Sleep(tt.pause)
			delay.Store(int64(tt.delay))
			calls.Store(0)
			began := time.Now()
			var scrapes sync.WaitGroup
			for range 3 {
				scrapes.Go(func() {
					got := parse(t, scrape(t, r))
					assert.Equal(t, tt.stuck, got[`replica_troubled{cluster_id="slow",member="1"}`] == 1, tt.name)
					assert.Equal(t, !tt.stuck, got[`replica_term{cluster_id="slow",member="1"}`] == 7, tt.name)
					assert.EqualValues(t, 1, got[`replica_leader{cluster_id="well",member="1"}`], tt.name)
				})
			}
			scrapes.Wait()
			assert.Equal(t, tt.took, time.Since(began), tt.name)
			assert.Equal(t, tt.calls, calls.Load(), tt.name)
		}
	})
}

type ownText struct{ database }

func (ownText) WritePrometheus(w io.Writer) error {
	_, err := io.WriteString(w, "mine 1\n")
	return err
}

func TestTextOfAnotherSourceFailsTheScrape(t *testing.T) {
	db := ownText{database{member{metrics: func() replica.Metrics { return replica.Metrics{} }}}}
	_, err := register(t, raftprom.Database("", db)).Gather()
	assert.ErrorContains(t, err, "text of its own")
}

// groups returns a registry with a collector for each of n groups.
func groups(n int) *prometheus.Registry {
	r := prometheus.NewRegistry()
	for id := range uint64(n) {
		r.MustRegister(raftprom.Member("a", member{metrics: func() replica.Metrics {
			return replica.Metrics{Group: id + 1, Status: replica.Status{ID: 1}}
		}}))
	}
	return r
}

func TestMemoryOfAScrapeGrowsLinearly(t *testing.T) {
	perGroup := func(n int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		synctest.Test(t, func(t *testing.T) {
			families, err := groups(n).Gather()
			require.NoError(t, err)
			require.Len(t, families[0].Metric, n)
		})
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(n)
	}
	assert.Less(t, perGroup(1024), perGroup(128)*3/2)
}

func BenchmarkScrape(b *testing.B) {
	for _, n := range []int{256, 4096} {
		b.Run(fmt.Sprintf("groups=%d", n), func(b *testing.B) {
			r := groups(n)
			b.ReportAllocs()
			for b.Loop() {
				_, err := r.Gather()
				require.NoError(b, err)
			}
		})
	}
}
