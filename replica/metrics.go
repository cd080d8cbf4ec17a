package replica

import (
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/metrics"
)

// Metrics are numbers for monitoring. The counters begin at 0 when the member is started. The
// struct can be encoded as JSON, for example by package expvar.
type Metrics struct {
	// Group is the number of the member's group on a Host, or 0.
	Group  uint64
	Status Status
	// Commands and Reads count the calls that succeeded on this member. Failed counts the calls that returned an
	// error, for example because their context was cancelled.
	Commands, Reads, Failed uint64
	// Shed counts the calls that were rejected with ErrOverloaded. They are included in Failed.
	Shed uint64
	// Abandoned counts the commands whose callers cancelled or timed out after the command was proposed. Most of
	// these commands are still applied.
	Abandoned uint64
	// Elections counts how often this member became the leader.
	Elections uint64
	// SnapshotsSaved counts snapshots that this member wrote, SnapshotsSent those that it
	// offered to members that lag, and SnapshotsReceived those that it installed.
	SnapshotsSaved, SnapshotsSent, SnapshotsReceived uint64
	// LogWrites counts how often the log was written and synced. LogBytes is the number of bytes written, and
	// LogTime the time that it took. All members on a Host share the log, so these three numbers cover the whole
	// Host.
	LogWrites, LogBytes uint64
	LogTime             time.Duration
	// LogFull reports that the log cannot grow, usually because the disk is full, so commands are refused with ErrFull.
	LogFull bool
	// LogSize is the size of the log's files in bytes, and SnapshotSize that of the newest snapshot.
	LogSize, SnapshotSize int64
	// LogSpareSize is the size in bytes of the files that the log keeps for reuse. LogSize does not include them.
	LogSpareSize int64
	// CommandTime, ReadTime and SyncTime are latency histograms of successful commands, successful reads, and
	// synced log writes. On a Host they cover all groups, as LogSize does.
	CommandTime, ReadTime, SyncTime Histogram
	// CertificateEnd is when the certificate in Config.TLS expires, or when its CA expires if that is earlier. It
	// is zero if that is not known. For a group of a Host, it may be a minute old.
	CertificateEnd time.Time `json:",omitzero"`
	// ChecksumErrors counts the connections that were closed because data from another member was corrupted in
	// transit. On a Host, it covers all groups.
	ChecksumErrors uint64
	// UncomparedSince is when the members' states were last compared (see Member.Verify), as far as this member
	// knows. It survives restarts. Before the first comparison, it is when the member first ran with
	// regular comparisons (see Config.VerifyEvery), or zero if it never has.
	UncomparedSince time.Time `json:",omitzero"`
}

// Histogram is a latency histogram with cumulative buckets.
type Histogram struct {
	Count uint64
	Sum   time.Duration
	// AtMost[i] counts the durations up to Bounds()[i].
	AtMost [16]uint64
}

// Bounds returns the upper bounds of the buckets, from 100 µs to 10 s.
func (Histogram) Bounds() [16]time.Duration { return metrics.Bounds }

func histogramOf(d *metrics.Durations) Histogram { return Histogram(d.Get()) }

func timeOf(unixNano int64) time.Time {
	if unixNano == 0 {
		return time.Time{}
	}
	return time.Unix(0, unixNano)
}

type callCounts struct{ commands, reads, failed atomic.Uint64 }

// counted adds a finished call to the metrics of this member and of its host. began counts from m.opened.
func (m *Member[M, C, R]) counted(kind engine.CallKind, began time.Duration, err error) {
	switch {
	case err != nil:
		m.counts.failed.Add(1)
		m.host.failed.Add(1)
	case kind == engine.CallRead:
		m.counts.reads.Add(1)
		m.host.reads.Add(time.Since(m.opened) - began)
	default:
		m.counts.commands.Add(1)
		m.host.Commands.Add(time.Since(m.opened) - began)
	}
}

// Metrics returns the current metrics. After the member has stopped, Metrics.Status holds only the ID.
func (m *Member[M, C, R]) Metrics() Metrics {
	check := m.host.CertificateEnd
	if m.member.Group() != 0 { // thousands of groups would each read and verify the same certificate
		check = m.host.LastCertificateEnd
	}
	certificateEnd := check() // first, so that the warnings of the status are current
	status, counts := m.member.Status()
	log := m.host.Log().Stats()
	return Metrics{
		Status:            statusOf(status),
		Commands:          m.counts.commands.Load(),
		Reads:             m.counts.reads.Load(),
		Failed:            m.counts.failed.Load(),
		Shed:              counts.Shed,
		Abandoned:         counts.Abandoned,
		Elections:         counts.Elections,
		SnapshotsSaved:    counts.Saved,
		SnapshotsSent:     counts.Sent,
		SnapshotsReceived: counts.Received,
		LogWrites:         log.Writes,
		LogBytes:          log.Bytes,
		LogTime:           log.Time,
		LogFull:           m.host.Log().Full() != nil,
		Group:             m.member.Group(),
		LogSize:           log.Size,
		LogSpareSize:      log.SpareSize,
		SnapshotSize:      status.SnapshotSize,
		CertificateEnd:    certificateEnd,
		ChecksumErrors:    m.host.WrongSums(),
		UncomparedSince:   timeOf(status.UncomparedSince),
		CommandTime:       histogramOf(&m.host.Commands),
		ReadTime:          histogramOf(&m.host.reads),
		SyncTime:          histogramOf(m.host.Syncs),
	}
}
