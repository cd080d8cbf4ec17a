package metrics_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/raft/raft/replica"
)

// gatherer passes the metrics of a member to Prometheus' client. The same code works for a *replica.Host.
func gatherer(member replica.AnyMember) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		var text bytes.Buffer
		if err := member.Metrics().WritePrometheus(&text); err != nil {
			return nil, err
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(&text)
		return slices.Collect(maps.Values(families)), err
	})
}

// A program that uses Prometheus' own client serves the metrics of package replica on the same page as its own.
func Example_replica() {
	member, stop := startMember()
	defer stop()

	all := prometheus.Gatherers{prometheus.DefaultGatherer, gatherer(member)}
	handler := promhttp.HandlerFor(all, promhttp.HandlerOpts{}) // serve this at /metrics

	page := httptest.NewRecorder()
	handler.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, name := range []string{"go_goroutines", "replica_voters", "replica_log_sync_duration_seconds_bucket"} {
		fmt.Println(name, strings.Contains(page.Body.String(), "\n"+name))
	}
	// Output:
	// go_goroutines true
	// replica_voters true
	// replica_log_sync_duration_seconds_bucket true
}

type total struct{ N int }

func (t *total) Apply(n int) int           { t.N += n; return t.N }
func (t *total) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(t) }
func (t *total) Snapshot() (func(io.Writer) error, error) {
	state := *t
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func startMember() (_ replica.AnyMember, stop func()) {
	dir, err := os.MkdirTemp("", "member")
	if err != nil {
		log.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: l.Addr().String()}, Listener: l, Plaintext: true}
	member, err := replica.Open(context.Background(), cfg, &total{})
	if err != nil {
		log.Fatal(err)
	}
	return member, func() { _, _ = member.Close(), os.RemoveAll(dir) }
}
