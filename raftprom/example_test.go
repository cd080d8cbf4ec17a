package raftprom_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftprom"
	"github.com/raft/raft/replica"
)

// echo is a state machine without a state.
type echo struct{}

func (echo) Apply(n int) int         { return n }
func (echo) Restore(io.Reader) error { return nil }
func (echo) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// printSeries scrapes a registry, and prints the series of one name.
func printSeries(registry *prometheus.Registry, name string) {
	page := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for line := range strings.Lines(page.Body.String()) {
		if strings.HasPrefix(line, name+"{") {
			fmt.Print(line)
		}
	}
}

func ExampleMember() {
	dir := must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(dir)
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
	member := must(replica.Open(context.Background(), cfg, echo{}))
	defer member.Close()

	registry := prometheus.NewRegistry() // serve it with promhttp.HandlerFor
	registry.MustRegister(raftprom.Member("ledger", member))

	must(member.Do(context.Background(), 1))
	printSeries(registry, "replica_commands_total")
	// Output: replica_commands_total{cluster_id="ledger",group="",member="1"} 1
}

func ExampleNode() {
	dir := must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(dir)
	var syncs raftprom.SyncTimes
	disk := must(raftlog.Open(dir, raftlog.Options{OnWrite: syncs.Observe}))
	defer disk.Close()
	node := must(raft.StartNode(&raft.Config{ID: 1, Storage: disk.Group(0)}, []raft.Peer{{ID: 1}}))
	defer node.Stop()
	transport := must(rafthttp.New(rafthttp.Config{ID: 1, ClusterID: 7, Raft: rafthttp.ForNode(node)}))
	defer transport.Stop()

	registry := prometheus.NewRegistry() // serve it with promhttp.HandlerFor
	registry.MustRegister(raftprom.Node("ledger", node, raftprom.Parts{Log: disk, SyncTimes: &syncs, Transport: transport}))

	printSeries(registry, "replica_log_full")
	// Output: replica_log_full{cluster_id="ledger",group="",member="1"} 0
}
