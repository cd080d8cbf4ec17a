package raftprom_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/series"
	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func newCluster(t *testing.T, n int) *rafttest.Cluster[echo, int, int] {
	c := rafttest.NewCluster(t, n, func(string) echo { return echo{} })
	_, err := c.Member(1).Do(t.Context(), 1)
	require.NoError(t, err)
	return c
}

func newHost(t *testing.T, groups uint64) *replica.Host {
	h := rafttest.NewNetwork(t, 1).StartHost(1)
	for id := range groups {
		m, err := replica.Start(t.Context(), h, replica.Group{ID: id + 1}, echo{})
		require.NoError(t, err)
		_, err = m.Do(t.Context(), 1)
		require.NoError(t, err)
	}
	return h
}

// database writes each metric of raftsql as that does. This module must not depend on the real one.
type database struct{ member replica.AnyMember }

func (db database) Member() replica.AnyMember { return db.member }

func (database) WritePrometheus(w io.Writer) error {
	p := metrics.Page{Labels: `member="1"`}
	for i, f := range series.Database {
		if f.Type == "histogram" {
			p.Add(f, metrics.Histogram{Count: 1})
		} else {
			p.Add(f, i)
		}
	}
	return p.Write(w)
}

func register(t *testing.T, collectors ...prometheus.Collector) *prometheus.Registry {
	r := prometheus.NewPedanticRegistry()
	for _, c := range collectors {
		require.NoError(t, r.Register(c))
	}
	return r
}

func scrape(t *testing.T, r *prometheus.Registry) string {
	page := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	require.Equal(t, http.StatusOK, page.Code, page.Body)
	return page.Body.String()
}

// parse returns the samples of a page as Prometheus sees them: with sorted labels, and without the empty ones.
// Each comment is a key too.
func parse(t *testing.T, page string) map[string]float64 {
	all := map[string]float64{}
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "#") {
			all[line] = 0
			continue
		}
		name, rest, _ := strings.Cut(strings.TrimSpace(line), "{")
		list, number, _ := strings.Cut(rest, "} ")
		labels := slices.DeleteFunc(strings.Split(list, ","), func(l string) bool { return strings.HasSuffix(l, `=""`) })
		slices.Sort(labels)
		value, err := strconv.ParseFloat(number, 64)
		require.NoError(t, err, line)
		all[name+"{"+strings.Join(labels, ",")+"}"] = value
	}
	return all
}
