package replica

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/engine"
)

// Metrics are numbers for monitoring. The counters begin at 0 when the member is started. The
// struct can be encoded as JSON, for example by package expvar.
type Metrics struct {
	Status Status
	// Commands and Reads count calls that this member has answered. Failed counts calls that
	// ended with an error, for example because their context ended.
	Commands, Reads, Failed uint64
	// Elections counts how often this member became the leader.
	Elections uint64
	// SnapshotsSaved counts snapshots that this member wrote, SnapshotsSent those that it
	// offered to members that lag, and SnapshotsReceived those that it installed.
	SnapshotsSaved, SnapshotsSent, SnapshotsReceived uint64
	// LogWrites counts how often the log was written and synced. LogBytes is the number of bytes
	// written, and LogTime the time that it took. All members on a Host share the log, so these
	// three numbers are those of the Host.
	LogWrites, LogBytes uint64
	LogTime             time.Duration
	// LogFull says that the disk has no room for the log, so commands are refused with ErrFull.
	LogFull bool
}

type callCounts struct{ commands, reads, failed atomic.Uint64 }

func (c *callCounts) count(kind engine.CallKind, err error) {
	switch {
	case err != nil:
		c.failed.Add(1)
	case kind == engine.CallRead:
		c.reads.Add(1)
	default:
		c.commands.Add(1)
	}
}

// counted adds a finished call to the metrics of this member and of its host.
func (m *Member[M, C, R]) counted(kind engine.CallKind, err error) {
	m.counts.count(kind, err)
	m.host.counts.count(kind, err)
}

// Metrics returns the current metrics. After the member has ended, Metrics.Status holds only the ID.
func (m *Member[M, C, R]) Metrics() Metrics {
	status, counts := m.member.Status()
	log := m.host.Log().Stats()
	return Metrics{
		Status: statusOf(status), Commands: m.counts.commands.Load(), Reads: m.counts.reads.Load(), Failed: m.counts.failed.Load(),
		Elections: counts.Elections, SnapshotsSaved: counts.Saved, SnapshotsSent: counts.Sent, SnapshotsReceived: counts.Received,
		LogWrites: log.Writes, LogBytes: log.Bytes, LogTime: log.Time, LogFull: m.host.Log().Full() != nil,
	}
}

// WritePrometheus writes the metrics in the text format of Prometheus.
func (m Metrics) WritePrometheus(w io.Writer) error {
	return writePrometheus(w, m.Status.ID, append(m.common(),
		metric{"leader", "gauge", "1 if this member leads.", oneIf(m.Status.Leader == m.Status.ID)},
		metric{"leader_known", "gauge", "The id of the leader, 0 if none is known.", m.Status.Leader},
		metric{"term", "gauge", "The current term.", m.Status.Term},
		metric{"committed_index", "gauge", "The last command known to be committed.", m.Status.Committed},
		metric{"applied_index", "gauge", "The last command that the machine has applied.", m.Status.Applied},
		metric{"last_index", "gauge", "The end of the log.", m.Status.LastIndex},
		metric{"snapshot_index", "gauge", "The last command in the newest snapshot.", m.Status.Snapshot},
		metric{"diverged", "gauge", "1 if the states of the members differ.", oneIf(slices.ContainsFunc(m.Status.Members, func(s MemberStatus) bool { return s.Diverged }))},
	))
}

type metric struct {
	name, kind, help string
	value            any
}

// common returns the metrics that a member and a host have in common.
func (m Metrics) common() []metric {
	return []metric{
		{"commands_total", "counter", "Commands answered on this member.", m.Commands},
		{"reads_total", "counter", "Reads answered on this member.", m.Reads},
		{"failed_calls_total", "counter", "Commands and reads that ended with an error.", m.Failed},
		{"elections_won_total", "counter", "How often this member became the leader.", m.Elections},
		{"snapshots_saved_total", "counter", "Snapshots written by this member.", m.SnapshotsSaved},
		{"snapshots_sent_total", "counter", "Snapshots offered to members that lag.", m.SnapshotsSent},
		{"snapshots_received_total", "counter", "Snapshots received and installed.", m.SnapshotsReceived},
		{"log_writes_total", "counter", "Writes and syncs of the log.", m.LogWrites},
		{"log_written_bytes_total", "counter", "Bytes written to the log.", m.LogBytes},
		{"log_write_seconds_total", "counter", "Time spent in writes and syncs of the log.", m.LogTime.Seconds()},
		{"log_full", "gauge", "1 if the disk has no room for the log.", oneIf(m.LogFull)},
	}
}

func writePrometheus(w io.Writer, member uint64, metrics []metric) error {
	var b strings.Builder
	for _, m := range metrics {
		fmt.Fprintf(&b, "# HELP replica_%s %s\n# TYPE replica_%[1]s %[3]s\nreplica_%[1]s{member=\"%[4]d\"} %[5]v\n",
			m.name, m.help, m.kind, member, m.value)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
