package raftprom

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raft/raft/internal/replica/series"
	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/internal/sys/notify"
)

// readTimeout is well below Prometheus' default scrape_timeout of 10 s.
const readTimeout = 3 * time.Second

// identity has the labels of all series of a collector.
type identity struct {
	cluster       string
	member, group uint64
}

type collector struct {
	descs map[*metrics.Family]*prometheus.Desc
	read  func(*metrics.Page) error

	mu     sync.Mutex
	latest *reading // nil unless a call of read is running
}

// reading is one call of collector.read. The scrapes that arrive during it share it.
type reading struct {
	deadline time.Time
	done     chan struct{} // closed when page and err are set
	page     metrics.Page
	err      error
}

// newCollector returns a collector for the families in the tables, which must include series.Troubled.
func newCollector(id identity, read func(*metrics.Page) error, tables ...metrics.Table) *collector {
	// A registry demands the same label names of all collectors, so none is left out.
	labels := prometheus.Labels{"cluster_id": id.cluster, "member": strconv.FormatUint(id.member, 10), "group": ""}
	if id.group != 0 {
		labels["group"] = strconv.FormatUint(id.group, 10)
	}
	c := &collector{descs: map[*metrics.Family]*prometheus.Desc{}, read: read}
	for _, table := range tables {
		for _, f := range table {
			c.descs[f] = prometheus.NewDesc(f.Name, f.Help, f.Labels, labels)
		}
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	r := c.begin()
	select {
	case <-r.done:
	case <-time.After(time.Until(r.deadline)):
	}
	switch {
	case !notify.IsClosed(r.done):
		out <- c.metric(metrics.Sample{Family: series.Troubled, Value: 1})
	case r.err != nil:
		out <- prometheus.NewInvalidMetric(c.descs[series.Troubled], r.err)
	default:
		for _, s := range r.page.Samples {
			out <- c.metric(s)
		}
	}
}

// begin returns the reading that is running, or begins one.
func (c *collector) begin() *reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest == nil {
		r := &reading{deadline: time.Now().Add(readTimeout), done: make(chan struct{})}
		c.latest = r
		go func() {
			r.err = c.read(&r.page)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.latest = nil
			close(r.done)
		}()
	}
	return c.latest
}

func (c *collector) metric(s metrics.Sample) prometheus.Metric {
	desc := c.descs[s.Family]
	if desc == nil {
		return prometheus.NewInvalidMetric(c.descs[series.Troubled], fmt.Errorf("raftprom: %s is not a metric of this collector", s.Family.Name))
	}
	m, err := convert(desc, s)
	if err != nil {
		return prometheus.NewInvalidMetric(desc, err)
	}
	return m
}

func convert(desc *prometheus.Desc, s metrics.Sample) (prometheus.Metric, error) {
	if h, ok := s.Value.(metrics.Histogram); ok {
		buckets := make(map[float64]uint64, len(h.AtMost))
		for i, bound := range metrics.Bounds {
			buckets[bound.Seconds()] = h.AtMost[i]
		}
		return prometheus.NewConstHistogram(desc, h.Count, h.Sum.Seconds(), buckets, s.Labels...)
	}
	kind := prometheus.GaugeValue
	if s.Family.Type == "counter" {
		kind = prometheus.CounterValue
	}
	value := reflect.ValueOf(s.Value).Convert(reflect.TypeFor[float64]()).Float()
	return prometheus.NewConstMetric(desc, kind, value, s.Labels...)
}
