package member

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/metrics"
)

// monitor holds the metrics of a member.
type monitor struct {
	registry *prometheus.Registry
	timings  *metrics.Timings
}

// newMonitor returns a monitor with metrics of the process, and histograms of request times.
func newMonitor(surroundings metrics.Surroundings) (*monitor, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if err := surroundings.Register(registry); err != nil {
		return nil, err
	}
	timings, err := metrics.NewTimings(registry)
	return &monitor{registry: registry, timings: timings}, err
}

// watch registers the metrics of m. Call it only after m has started.
func (mon *monitor) watch(m *Member) error {
	return metrics.Register(mon.registry, metrics.Source{
		Status: m.node.Status, Stats: m.node.Stats, Transport: m.transport.Stats, DiskUsage: m.storage.DiskUsage,
		DiskFree: m.diskFree,
	})
}

// diskFree returns the number of free bytes on the disk with the database.
func (m *Member) diskFree() (uint64, error) {
	fs := cmp.Or(m.cfg.FS, vfs.Default)
	usage, err := fs.GetDiskUsage(filepath.Join(m.cfg.Dir, databaseDir))
	return usage.AvailBytes, err
}

// hosts returns the host names that clients may use, or nil if any name is allowed. The restriction
// keeps foreign web pages from reaching the member by DNS rebinding. With a token or TLS, such
// pages fail anyway, so no restriction is needed.
func (m *Member) hosts() []string {
	if m.security.token != nil || m.security.clients != nil {
		return nil
	}
	names := append([]string{hostOf(m.cfg.self())}, m.cfg.ClientHosts...)
	if host, _, err := net.SplitHostPort(m.cfg.ClientAddr); err == nil {
		names = append(names, host)
	}
	return names
}

// ready returns nil if this member serves clients, otherwise the reason why not.
func (m *Member) ready() error {
	if why := m.starting.Load(); why != nil {
		return errors.New(*why)
	}
	return nil
}

// waitFor sets the error message that clients get until the member is ready.
func (m *Member) waitFor(why string) { m.starting.Store(&why) }

// serveClients starts to answer clients. They get status 503 until serve is called.
func (m *Member) serveClients() {
	m.waitFor("this member is starting")
	m.store = &store{id: m.cfg.ID, cluster: m.cfg.ClusterName, room: m.room, shortage: &m.shortage, peers: m.peers}
	clients := httpapi.New(m.store, httpapi.Options{
		Ready:     m.ready,
		Bootstrap: m.requestBootstrap,
		Timeout:   m.cfg.RequestTimeout,
		Logger:    m.log,
		Token:     m.security.token,
		Hosts:     m.hosts(),
		MaxConns:  m.cfg.MaxConns,
		Metrics:   promhttp.HandlerFor(m.monitor.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4}),
		Cluster:   m.cluster,
		Profiling: m.cfg.Profiling,
		Closed:    m.monitor.timings.Closed,
		Served: func(route, method string, status int, took time.Duration) {
			m.monitor.timings.Served(route, method, status, took)
			m.activity.served(route, status, took)
		},
		Batched: func(op string, status int, took time.Duration) {
			m.monitor.timings.Batched(op, status)
			m.activity.served(keyRoute, status, took) // each operation of a batch counts like a request
		},
	})
	m.clientServer = httpapi.NewServer(clients)
	m.clientServer.BaseContext = func(net.Listener) context.Context { return m.serving }
	m.serveOn(m.clientServer, m.clientListener)
}
