package replica

import (
	"io"
	"time"
)

// HostMetrics are numbers for monitoring a host. The set of metrics is fixed, however many groups
// the host has. All counters are 0 when the host is opened, and include groups that have ended
// since.
type HostMetrics struct {
	// ID is this host.
	ID uint64
	// Running is the number of groups that run on this host. Stopped is the number of groups that
	// have data on this host, but do not run.
	Running, Stopped int
	// Leading is the number of groups that this host leads. Leaderless is the number of groups
	// that run here and have no leader, as far as this host knows.
	Leading, Leaderless int
	// Degraded is the number of running groups that have a member on a silent host: one from which
	// nothing has arrived for 20 ticks. Resting is the number of groups that rest (Config.Quiesce).
	Degraded, Resting int
	// Diverged is the number of running groups whose members have different states: see Member.Verify.
	Diverged int
	// The fields from Commands to SnapshotsReceived are the sums of the same fields in the Metrics
	// of all groups.
	Commands, Reads, Failed                          uint64
	Elections                                        uint64
	SnapshotsSaved, SnapshotsSent, SnapshotsReceived uint64
	// LogWrites counts how often the log, which all groups share, was written and synced.
	// LogBytes is the number of bytes written, and LogTime the time that it took.
	LogWrites, LogBytes uint64
	LogTime             time.Duration
	// LogFull says that the disk has no room for the log, so commands are refused with ErrFull.
	LogFull bool
}

// Metrics returns the current metrics. To see which groups have no leader or do not run, call
// Host.Status.
func (h *Host) Metrics() HostMetrics {
	t, log, calls := h.host.Totals(), h.host.Log().Stats(), &h.host.counts
	return HostMetrics{
		ID: h.host.ID(), Running: t.Running, Stopped: t.Stopped, Leading: t.Leading, Leaderless: t.Leaderless, Degraded: t.Degraded, Resting: t.Resting, Diverged: t.Diverged,
		Commands: calls.commands.Load(), Reads: calls.reads.Load(), Failed: calls.failed.Load(),
		Elections: t.Counts.Elections, SnapshotsSaved: t.Counts.Saved, SnapshotsSent: t.Counts.Sent, SnapshotsReceived: t.Counts.Received,
		LogWrites: log.Writes, LogBytes: log.Bytes, LogTime: log.Time, LogFull: h.host.Log().Full() != nil,
	}
}

// WritePrometheus writes the metrics in the text format of Prometheus. They have the same names as
// the metrics of a Member.
func (m HostMetrics) WritePrometheus(w io.Writer) error {
	shared := Metrics{
		Commands: m.Commands, Reads: m.Reads, Failed: m.Failed, Elections: m.Elections,
		SnapshotsSaved: m.SnapshotsSaved, SnapshotsSent: m.SnapshotsSent, SnapshotsReceived: m.SnapshotsReceived,
		LogWrites: m.LogWrites, LogBytes: m.LogBytes, LogTime: m.LogTime, LogFull: m.LogFull,
	}
	return writePrometheus(w, m.ID, append(shared.common(),
		metric{"groups_running", "gauge", "Groups that run on this host.", m.Running},
		metric{"groups_stopped", "gauge", "Groups that have data on this host, but do not run.", m.Stopped},
		metric{"groups_leading", "gauge", "Groups that this host leads.", m.Leading},
		metric{"groups_leaderless", "gauge", "Groups on this host without a known leader.", m.Leaderless},
		metric{"groups_degraded", "gauge", "Groups on this host that have a member on a silent host.", m.Degraded},
		metric{"groups_resting", "gauge", "Groups on this host that rest.", m.Resting},
		metric{"groups_diverged", "gauge", "Groups on this host whose members have different states.", m.Diverged},
	))
}
