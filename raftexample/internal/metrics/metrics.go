// Package metrics exports the state of a member to Prometheus. It has no global state: all
// metrics are registered with the Registerer of the caller.
package metrics

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/version"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/rafthttp"
)

const namespace = "raftexample"

// Timings has histograms, most of them of durations, and some counters. It is a raftnode.Observer.
type Timings struct {
	fsync, apply, entries prometheus.Histogram
	requests              *prometheus.HistogramVec
	batched               *prometheus.CounterVec
	closed                prometheus.Counter
}

// latencyBuckets go from 100 µs to 13 s. Each is twice as long as the one before.
var latencyBuckets = prometheus.ExponentialBuckets(0.0001, 2, 18)

// NewTimings returns a new Timings, and registers its metrics.
func NewTimings(reg prometheus.Registerer) (*Timings, error) {
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: namespace, Name: name, Help: help, Buckets: buckets,
		})
	}
	t := &Timings{
		fsync: histogram("disk_fsync_duration_seconds",
			"Time to write and sync log entries and hard state, for each sync.", latencyBuckets),
		apply: histogram("apply_duration_seconds", "Time to apply a batch of entries.", latencyBuckets),
		entries: histogram("apply_batch_entries", "Number of log entries per applied batch.",
			prometheus.ExponentialBuckets(1, 4, 8)),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: namespace, Name: "http_request_duration_seconds", Buckets: latencyBuckets,
			Help: "Time from the headers of a client's request to the end of the response.",
		}, []string{"route", "method", "code"}),
		batched: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Name: "http_batch_operations_total",
			Help: "Operations received in batch requests. Each batch counts as one HTTP request.",
		}, []string{"op", "code"}),
		closed: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: namespace, Name: "http_closed_connections_total",
			Help: "Connections of clients that were closed because there were too many.",
		}),
	}
	return t, register(reg, t.fsync, t.apply, t.entries, t.requests, t.batched, t.closed)
}

func register(reg prometheus.Registerer, collectors ...prometheus.Collector) error {
	var errs []error
	for _, c := range collectors {
		errs = append(errs, reg.Register(c))
	}
	return errors.Join(errs...)
}

// Saved implements raftnode.Observer.
func (t *Timings) Saved(took time.Duration, synced bool) {
	if synced {
		t.fsync.Observe(took.Seconds())
	}
}

// Applied implements raftnode.Observer.
func (t *Timings) Applied(took time.Duration, entries int) {
	t.apply.Observe(took.Seconds())
	t.entries.Observe(float64(entries))
}

// Closed counts a client's connection that was closed because there were too many.
func (t *Timings) Closed() { t.closed.Inc() }

// Served records the answer to a client. The route must not contain a key, because each new route
// adds a time series.
func (t *Timings) Served(route, method string, status int, took time.Duration) {
	t.requests.WithLabelValues(route, method, strconv.Itoa(status)).Observe(took.Seconds())
}

// Batched counts an operation in a batch.
func (t *Timings) Batched(op string, status int) {
	t.batched.WithLabelValues(op, strconv.Itoa(status)).Inc()
}

// Source has the functions that return the current values of the metrics.
type Source struct {
	// Status and Stats are methods of a raftnode.Node.
	Status func() api.Status
	Stats  func() raftnode.Stats
	// Transport is the method Stats of a rafthttp.Transport.
	Transport func() rafthttp.Stats
	// DiskUsage returns the size of the data in bytes, or an error if it is unknown.
	DiskUsage func() (uint64, error)
	// DiskFree returns the free bytes on the disk, or an error if their number is unknown.
	DiskFree func() (uint64, error)
}

// Register registers the metrics of source, and the version of the program.
func Register(reg prometheus.Registerer, source Source) error {
	b := version.Read()
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace, Name: "build_info", Help: "Always 1. The labels give the binary's version, revision and Go version.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Revision, "goversion": b.Go},
	})
	build.Set(1)
	return register(reg, &collector{source: source}, build)
}

// sink receives metrics. Labels are given in pairs: the name, then the value.
type sink chan<- prometheus.Metric

func (s sink) gauge(name, help string, v float64, labels ...string) {
	s.send(prometheus.GaugeValue, name, help, v, labels)
}

func (s sink) counter(name, help string, v uint64, labels ...string) {
	s.send(prometheus.CounterValue, name, help, float64(v), labels)
}

func (s sink) send(kind prometheus.ValueType, name, help string, v float64, labels []string) {
	named := prometheus.Labels{}
	for label := range slices.Chunk(labels, 2) {
		named[label[0]] = label[1]
	}
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(namespace+"_"+name, help, nil, named), kind, v)
}

func one(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// collector exports the values of a Source as metrics.
type collector struct{ source Source }

// Describe implements prometheus.Collector. It describes no metrics in advance, because the set of
// metrics depends on the peers.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	s := sink(out)
	s.member(c.source.Status(), c.source.Stats())
	if bytes, err := c.source.DiskUsage(); err == nil {
		s.gauge("disk_usage_bytes", "Bytes of the database: log and state.", float64(bytes))
	}
	if bytes, err := c.source.DiskFree(); err == nil {
		s.gauge("disk_free_bytes", "Free disk space on the database's file system, in bytes.", float64(bytes))
	}
	transport := c.source.Transport()
	for _, p := range transport.Peers {
		s.peer(p)
	}
	// An alert can see the first wrong checksum only if its series begins at 0.
	refused := map[rafthttp.Reason]uint64{rafthttp.ReasonGarbage: 0, rafthttp.ReasonSnapshotCorrupt: 0}
	maps.Copy(refused, transport.Refused)
	for reason, n := range refused {
		s.counter("transport_refused_total", "Connections and messages of peers that were refused.",
			n, "reason", string(reason))
	}
}

func (s sink) member(st api.Status, stats raftnode.Stats) {
	s.gauge("has_leader", "1 while this member knows a leader.", one(st.Leader != 0))
	s.gauge("is_leader", "1 while this member leads.", one(st.Role == "leader"))
	s.counter("leader_changes_seen_total", "Number of leader changes that this member has seen.", stats.LeaderChanges)
	s.gauge("term", "The term of this member.", float64(st.Term))
	roles := map[api.Role]int{api.RoleVoter: 0, api.RoleLearner: 0, api.RoleLeaving: 0}
	for _, m := range st.Members {
		roles[m.Role]++
	}
	for role, n := range roles {
		s.gauge("members", "Members in the configuration that this member has applied.", float64(n), "role", string(role))
	}
	s.gauge("log_first_index", "The index of the first entry retained in the Raft log.", float64(st.FirstIndex))
	s.gauge("log_last_index", "The index of the last entry in the Raft log.", float64(st.LastIndex))
	s.counter("proposals_committed_total", "The last index that this member knows to be committed.", st.Commit)
	s.counter("proposals_applied_total", "The last index that this member has applied.", st.Applied)
	s.gauge("proposals_pending", "Writes and membership changes submitted to this member that are still in progress.",
		float64(stats.ProposalsPending))
	s.counter("proposals_total", "Writes and membership changes submitted to this member.", stats.Proposals)
	s.counter("proposals_failed_total",
		"Writes and membership changes submitted to this member that were not served in time, or whose outcome is unknown.",
		stats.ProposalsFailed)
	s.counter("read_indexes_total", "Linearizable reads submitted to this member.", stats.Reads)
	s.counter("read_indexes_failed_total", "Linearizable reads that this member did not serve in time.", stats.ReadsFailed)
	for _, p := range st.Peers {
		s.progress(p, strconv.FormatUint(p.ID, 10))
	}
}

// progress exports what a leader knows of a peer.
func (s sink) progress(p api.PeerProgress, peer string) {
	s.gauge("peer_match_index", "The last index known to be durable at the peer. Reported only by the leader.",
		float64(p.Match), "peer", peer)
	for _, state := range []string{"probe", "replicate", "snapshot"} {
		s.gauge("peer_state", "1 for the peer's current replication state on the leader: probe, replicate or snapshot.",
			one(p.State == state), "peer", peer, "state", state)
	}
	s.gauge("peer_active", "1 if the leader has recently received a message from the peer.", one(p.Active), "peer", peer)
	s.gauge("peer_inflight_messages", "Appends that are sent and not acknowledged. Reported only by the leader.",
		float64(p.Inflight), "peer", peer)
	s.gauge("peer_inflight_bytes", "Bytes of appends that are sent and not acknowledged. Reported only by the leader.",
		float64(p.InflightBytes), "peer", peer)
	s.gauge("peer_round_trip_seconds",
		"Round-trip time of the last heartbeat, "+
			"or how long its response has been outstanding. Reported only by the leader.", p.RoundTrip, "peer", peer)
}

func (s sink) peer(p rafthttp.PeerStats) {
	peer := strconv.FormatUint(p.ID, 10)
	s.stream(p.Control, "peer", peer, "stream", "control")
	s.stream(p.Bulk, "peer", peer, "stream", "bulk")
	s.snapshots(peer, "sent", p.Snapshots.Sent, p.Snapshots.SendFailed, p.Snapshots.SentBytes, p.Snapshots.Sending)
	s.snapshots(peer, "received",
		p.Snapshots.Received, p.Snapshots.ReceiveFailed, p.Snapshots.ReceivedBytes, p.Snapshots.Receiving)
}

func (s sink) snapshots(peer, direction string, ok, failed, bytes uint64, active bool) {
	const help = "Finished snapshot transfers, by result."
	s.counter("peer_snapshots_total", help, ok, "peer", peer, "direction", direction, "result", "ok")
	s.counter("peer_snapshots_total", help, failed, "peer", peer, "direction", direction, "result", "failed")
	s.counter("peer_snapshot_bytes_total", "Snapshot bytes transferred, including incomplete transfers.",
		bytes, "peer", peer, "direction", direction)
	s.gauge("peer_snapshots_active", "Snapshot transfers under way.", one(active), "peer", peer, "direction", direction)
}

func (s sink) stream(st rafthttp.StreamStats, labels ...string) {
	s.gauge("peer_stream_up", "1 while the connection to the peer is up.", one(st.Active), labels...)
	s.gauge("peer_queue_messages", "Messages that wait to be written to the peer.", float64(st.QueueLength), labels...)
	s.gauge("peer_queue_bytes", "Memory used by messages queued for the peer, in bytes.",
		float64(st.QueueBytes), labels...)
	s.counter("peer_sent_messages_total", "Messages written to the peer.", st.Sent, labels...)
	s.counter("peer_sent_bytes_total", "Bytes of messages written to the peer.", st.SentBytes, labels...)
	s.counter("peer_received_messages_total", "Messages from the peer.", st.Received, labels...)
	s.counter("peer_received_bytes_total", "Bytes of messages from the peer.", st.ReceivedBytes, labels...)
	for reason, n := range map[string]uint64{
		"queue_full": st.DroppedFull, "not_connected": st.DroppedDown, "too_large": st.DroppedTooLarge,
	} {
		all := slices.Concat(labels, []string{"reason", reason})
		s.counter("peer_dropped_messages_total", "Messages to the peer that were dropped.", n, all...)
	}
}

// Surroundings exports the metrics that exist even before the member has started: the expiry of
// certificates, and the number of dropped log lines.
type Surroundings struct {
	// Expiry returns when the current certificates expire, under the keys "peers" and "clients".
	Expiry func() map[string]time.Time
	// LogDropped returns the number of dropped log lines. It is nil if that is unknown.
	LogDropped func() uint64
}

// Register adds the metrics of s to reg.
func (s Surroundings) Register(reg prometheus.Registerer) error { return register(reg, s) }

// Describe implements prometheus.Collector. It describes no metrics in advance, because there may
// be no certificates.
func (s Surroundings) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s Surroundings) Collect(out chan<- prometheus.Metric) {
	for whom, end := range s.Expiry() {
		sink(out).gauge("certificate_expiry_timestamp_seconds",
			"When the current certificate or the last of its CA certificates expires, as Unix time in seconds.",
			float64(end.Unix()), "for", whom)
	}
	if s.LogDropped != nil {
		sink(out).counter("log_dropped_lines_total",
			"Lines of logging output that this process dropped because their reader was too slow.", s.LogDropped())
	}
}
