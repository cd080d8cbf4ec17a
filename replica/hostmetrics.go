package replica

import (
	"maps"
	"slices"
	"time"
)

// HostMetrics are numbers for monitoring a host. The set of metrics does not grow with the
// number of groups. All counters are 0 when the host is opened, and include groups that have ended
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
	// Differing is the number of those in which only the bytes are known to differ: see MemberStatus.Differs.
	Diverged, Differing int
	// Split is the number of running groups that have met the other side of a recovery: see Status.Split.
	Split int
	// Unready is the number of running groups that have a Status.Unready, and Troubled that of those whose member on this
	// host has a MemberStatus.Trouble. Spare is the lowest Status.Spare of the groups in which this host takes part, or 0.
	Unready, Troubled, Spare int
	// The fields from Commands to SnapshotsReceived are the sums of the same fields in the Metrics
	// of all groups.
	Commands, Reads, Failed                          uint64
	Shed, Abandoned, Elections                       uint64
	SnapshotsSaved, SnapshotsSent, SnapshotsReceived uint64
	// LogWrites counts how often the log, which all groups share, was written and synced.
	// LogBytes is the number of bytes written, and LogTime the time that it took.
	LogWrites, LogBytes uint64
	LogTime             time.Duration
	// LogFull says that the disk has no room for the log, so commands are refused with ErrFull.
	LogFull bool
	// Backlog counts the committed entries that the machines of all groups have not applied yet.
	Backlog uint64
	// The other fields are those of Metrics. SnapshotSize is the sum over all groups.
	LogSize, SnapshotSize           int64
	CommandTime, ReadTime, SyncTime Histogram
	CertificateEnd                  time.Time `json:",omitzero"`
	ChecksumErrors                  uint64
	UncomparedSince                 time.Time `json:",omitzero"` // the earliest of the running groups

	peers *[]PeerMetrics // a pointer, so that programs can compare this type
}

// PeerMetrics describe another host that shares a group with this one.
type PeerMetrics struct {
	ID uint64
	// Up: the host is not silent, and connections to it work.
	Up bool
	// Lag counts the committed entries that it lacks, in the groups that this host leads.
	Lag uint64
	// Unfit is MemberStatus.Unfit, in any group.
	Unfit bool
}

// Peers describes the hosts that share groups with this one, by ascending id.
func (m HostMetrics) Peers() []PeerMetrics {
	if m.peers == nil {
		return nil
	}
	return *m.peers
}

// Metrics returns the current metrics. To see which groups have no leader or do not run, call
// [Host.Status].
func (h *Host) Metrics() HostMetrics {
	t, log := h.host.Totals(), h.host.Log().Stats()
	commands := histogramOf(&h.host.Commands)
	reads := histogramOf(&h.host.reads)
	m := HostMetrics{
		ID:                h.host.ID(),
		Running:           t.Running,
		Stopped:           t.Stopped,
		Leading:           t.Leading,
		Leaderless:        t.Leaderless,
		Degraded:          t.Degraded,
		Resting:           t.Resting,
		Diverged:          t.Diverged,
		Differing:         t.Differing,
		Split:             t.Split,
		Unready:           t.Unready,
		Troubled:          t.Troubled,
		Spare:             t.Spare,
		Commands:          commands.Count,
		Reads:             reads.Count,
		Failed:            h.host.failed.Load(),
		Shed:              t.Counts.Shed,
		Abandoned:         t.Counts.Abandoned,
		Elections:         t.Counts.Elections,
		SnapshotsSaved:    t.Counts.Saved,
		SnapshotsSent:     t.Counts.Sent,
		SnapshotsReceived: t.Counts.Received,
		LogWrites:         log.Writes,
		LogBytes:          log.Bytes,
		LogTime:           log.Time,
		LogFull:           h.host.Log().Full() != nil,
		Backlog:           t.Backlog.Unapplied,
		LogSize:           log.Size,
		SnapshotSize:      t.Backlog.SnapshotSize,
		CertificateEnd:    h.host.CertificateEnd(),
		ChecksumErrors:    h.host.WrongSums(),
		UncomparedSince:   timeOf(t.UncomparedSince),
		CommandTime:       commands,
		ReadTime:          reads,
		SyncTime:          histogramOf(h.host.Syncs),
	}
	var peers []PeerMetrics
	for _, id := range slices.Sorted(maps.Keys(t.Up)) {
		peers, m.peers = append(peers, PeerMetrics{ID: id, Up: t.Up[id], Lag: t.Backlog.Lag[id], Unfit: t.Unfit[id]}), &peers
	}
	return m
}
