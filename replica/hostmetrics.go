package replica

import (
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/host"
)

// HostMetrics are numbers for monitoring a host. The set of metrics does not grow with the number of groups. All
// counters are 0 when the host is opened, and include groups that have since stopped.
type HostMetrics struct {
	// ID is the id of this host.
	ID uint64
	// Running is the number of groups that run on this host. Stopped is the number of groups that
	// have data on this host, but do not run.
	Running, Stopped int
	// Leading is the number of groups that this host leads. Leaderless is the number of groups
	// that run here and have no leader, as far as this host knows.
	Leading, Leaderless int
	// Degraded is the number of running groups with an unresponsive member: one from whose host nothing has been
	// received for 20 ticks. Resting is the number of idle groups that have paused their heartbeats: see
	// Config.Quiesce.
	Degraded, Resting int
	// Diverged is the number of running groups whose members have different states: see Member.Verify. Differing is
	// the number of running groups whose snapshots differ, although their states may be equal: see
	// MemberStatus.Differs.
	Diverged, Differing int
	// Split is the number of running groups that have detected a split brain: a member was recovered into a new
	// cluster, but the old cluster is still running. See Status.Split.
	Split int
	// FilesMissing is the number of running groups with Status.FilesMissing.
	FilesMissing int
	// Unsynced is the number of running groups whose snapshots hold the whole state, because a Sync or Commit of their
	// [Persistent] state machine has failed, or was interrupted.
	Unsynced int
	// Unready is the number of running groups whose member on this host is not ready (see Status.Unready). Troubled
	// is the number whose member on this host has a health problem (see MemberStatus.Trouble). Spare is how many
	// more voter failures the weakest group can tolerate (see Status.Spare), or 0 if this host has joined no group.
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
	// LogFull reports that the log cannot grow, usually because the disk is full, so commands are refused with ErrFull.
	LogFull bool
	// Backlog counts the committed entries that the state machines of all groups have not applied yet.
	Backlog uint64
	// LogSize is the size of the Raft log's files in bytes. The fields after it have the same meaning as in
	// [Metrics]. SnapshotSize is the sum over all groups.
	LogSize, SnapshotSize           int64
	LogSpareSize                    int64
	CommandTime, ReadTime, SyncTime Histogram
	CertificateEnd                  time.Time `json:",omitzero"`
	ChecksumErrors                  uint64
	UncomparedSince                 time.Time `json:",omitzero"` // the earliest value among the running groups

	peers *[]PeerMetrics // a pointer, so that programs can compare this type
}

// PeerMetrics describe another host that shares a group with this one.
type PeerMetrics struct {
	ID uint64
	// Up reports whether the peer is responding, and connections to it work.
	Up bool
	// Lag is the number of committed entries that the peer has not stored yet, summed over the groups that this
	// host leads.
	Lag uint64
	// Unfit reports whether the peer is too unhealthy to count towards a majority in at least one group. See
	// MemberStatus.Unfit.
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
	groups, counts := h.host.Summaries()
	up := map[uint64]bool{}
	for _, g := range groups {
		counts.Add(g.Counts)
		maps.Copy(up, g.Up)
	}
	running := slices.DeleteFunc(groups, func(g host.GroupSummary) bool { return g.Err != nil })
	log := h.host.Log().Stats()
	commands := histogramOf(&h.host.Commands)
	reads := histogramOf(&h.host.reads)
	m := HostMetrics{
		ID:                h.host.ID(),
		Running:           len(running),
		Stopped:           max(0, len(h.Groups())-len(running)),
		Commands:          commands.Count,
		Reads:             reads.Count,
		Failed:            h.host.failed.Load(),
		Shed:              counts.Shed,
		Abandoned:         counts.Abandoned,
		Elections:         counts.Elections,
		SnapshotsSaved:    counts.Saved,
		SnapshotsSent:     counts.Sent,
		SnapshotsReceived: counts.Received,
		LogWrites:         log.Writes,
		LogBytes:          log.Bytes,
		LogTime:           log.Time,
		LogFull:           h.host.Log().Full() != nil,
		LogSize:           log.Size,
		LogSpareSize:      log.SpareSize,
		CertificateEnd:    h.host.CertificateEnd(),
		ChecksumErrors:    h.host.WrongSums(),
		CommandTime:       commands,
		ReadTime:          reads,
		SyncTime:          histogramOf(h.host.Syncs),
	}
	m.addGroups(running, up)
	return m
}

// addGroups sums up the running groups. up says for each other host whether it is up.
func (m *HostMetrics) addGroups(running []host.GroupSummary, up map[uint64]bool) {
	lags, unfit := map[uint64]uint64{}, map[uint64]bool{}
	hasSpare := false
	for _, g := range running {
		m.Leading += oneIf(g.Lead == m.ID)
		m.Leaderless += oneIf(g.Lead == 0)
		m.Degraded += oneIf(g.Degraded)
		m.Unready += oneIf(g.Unready)
		m.Troubled += oneIf(g.Troubled)
		m.Diverged += oneIf(g.Diverged)
		m.Differing += oneIf(g.Differs)
		m.Split += oneIf(g.Split)
		m.FilesMissing += oneIf(g.FilesMissing)
		m.Unsynced += oneIf(g.Unsynced)
		m.Resting += oneIf(g.Resting)
		m.Backlog += g.Unapplied
		m.SnapshotSize += g.SnapshotSize
		if takesPart := g.Cluster != 0; takesPart && (!hasSpare || g.Spare < m.Spare) {
			m.Spare, hasSpare = g.Spare, true
		}
		if since := timeOf(g.UncomparedSince); m.UncomparedSince.IsZero() || !since.IsZero() && since.Before(m.UncomparedSince) {
			m.UncomparedSince = since
		}
		for id, lag := range g.Lag {
			lags[id] += lag
		}
		for _, id := range g.Unfit {
			unfit[id] = true
		}
	}
	var peers []PeerMetrics
	for _, id := range slices.Sorted(maps.Keys(up)) {
		peers, m.peers = append(peers, PeerMetrics{ID: id, Up: up[id], Lag: lags[id], Unfit: unfit[id]}), &peers
	}
}
