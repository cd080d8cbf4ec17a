package replica

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raft/raft/internal/sys/metrics"
)

// WritePrometheus writes the metrics in the Prometheus text format. Each series has the label member, and the label
// group unless Group is 0. To serve several members from one endpoint, use the package-level function
// [WritePrometheus].
func (m Metrics) WritePrometheus(w io.Writer) error { return WritePrometheus(w, m) }

// WritePrometheus writes the metrics of several members as one scrape response, in the Prometheus text format.
//
// If members with the same Group differ in Status.Cluster, as when a process is in two clusters, each series also has
// that as its label cluster_id. The supplied alert rules then judge each cluster by itself. If two members still have
// the same labels, only the first is written, and the error says so.
func WritePrometheus(w io.Writer, members ...Metrics) error {
	p, written, several := newPage(), map[string]bool{}, ofSeveralClusters(members)
	var duplicate error
	for _, m := range members {
		p.Labels = fmt.Sprintf(`member="%d"`, m.Status.ID)
		if m.Group != 0 {
			p.Labels += fmt.Sprintf(`,group="%d"`, m.Group)
		}
		if several && m.Status.Cluster != "" {
			p.Labels += fmt.Sprintf(`,cluster_id=%q`, m.Status.Cluster)
		}
		if written[p.Labels] {
			duplicate = fmt.Errorf("replica: the metrics of two members have the labels {%s}, so one is left out", p.Labels)
			continue
		}
		written[p.Labels] = true
		p.addCommon(&m, m.Status.Committed-min(m.Status.Committed, m.Status.Applied))
		p.addStatus(&m.Status)
	}
	return errors.Join(p.Write(w), duplicate)
}

// ofSeveralClusters counts a member that names no cluster as one of another, which must not hide its alerts.
func ofSeveralClusters(members []Metrics) bool {
	clusters := map[uint64]string{}
	for _, m := range members {
		if cluster, seen := clusters[m.Group]; seen && cluster != m.Status.Cluster {
			return true
		}
		clusters[m.Group] = m.Status.Cluster
	}
	return false
}

// WritePrometheus writes the metrics in the Prometheus text format. They have the same names as the metrics of a
// Member.
func (m HostMetrics) WritePrometheus(w io.Writer) error {
	p := newPage()
	p.Labels = fmt.Sprintf(`member="%d"`, m.ID)
	p.addCommon(&Metrics{
		Commands:          m.Commands,
		Reads:             m.Reads,
		Failed:            m.Failed,
		Shed:              m.Shed,
		Abandoned:         m.Abandoned,
		Elections:         m.Elections,
		SnapshotsSaved:    m.SnapshotsSaved,
		SnapshotsSent:     m.SnapshotsSent,
		SnapshotsReceived: m.SnapshotsReceived,
		LogWrites:         m.LogWrites,
		LogBytes:          m.LogBytes,
		LogTime:           m.LogTime,
		LogFull:           m.LogFull,
		LogSize:           m.LogSize,
		LogSpareSize:      m.LogSpareSize,
		SnapshotSize:      m.SnapshotSize,
		CommandTime:       m.CommandTime,
		ReadTime:          m.ReadTime,
		SyncTime:          m.SyncTime,
		CertificateEnd:    m.CertificateEnd,
		ChecksumErrors:    m.ChecksumErrors,
		UncomparedSince:   m.UncomparedSince,
	}, m.Backlog)
	p.Gauge("groups_running", "Groups that run on this host.", m.Running)
	p.Gauge("groups_stopped", "Groups that have data on this host, but do not run.", m.Stopped)
	p.Gauge("groups_leading", "Groups that this host leads.", m.Leading)
	p.Gauge("groups_leaderless", "Groups on this host without a known leader.", m.Leaderless)
	p.Gauge("groups_degraded", "Groups on this host that have a member on an unresponsive host.", m.Degraded)
	p.Gauge("groups_resting", "Idle groups on this host that have paused their heartbeats (Config.Quiesce).", m.Resting)
	p.Gauge("groups_diverged", "Groups on this host whose members have different states.", m.Diverged)
	p.Gauge("groups_differing", "Groups on this host whose members have snapshots with different bytes. Their states may be equal.", m.Differing)
	p.Gauge("groups_unready", "Groups whose member on this host is not ready.", m.Unready)
	p.Gauge("troubled", troubledHelp, oneIf(m.Troubled > 0))
	p.Gauge("files_missing", missingHelp, oneIf(m.FilesMissing > 0))
	p.Gauge("voters_spare", spareHelp, m.Spare)
	p.Gauge("split", splitHelp, oneIf(m.Split > 0))
	for _, peer := range m.Peers() {
		p.addPeer(peer, true)
	}
	return p.Write(w)
}

const (
	splitHelp    = "1 on split brain: a member was recovered into a new cluster, but its old cluster is still running."
	missingHelp  = "1 if files that this member needs for a restart were deleted, moved or replaced."
	troubledHelp = "1 if this member is too unhealthy to count towards a majority or to be the leader. " +
		"On a multi-group host, 1 if that is true in any group."
	spareHelp = "How many more voter failures the cluster can tolerate; at most 0 without a leader, and negative without a working majority. " +
		"On a multi-group host, the minimum over all groups."
)

type page struct{ metrics.Page }

func newPage() *page { return &page{metrics.Page{Prefix: "replica_"}} }

// addCommon adds the metrics that a member and a host have in common.
func (p *page) addCommon(m *Metrics, backlog uint64) {
	p.Counter("commands_total", "Commands completed successfully on this member.", m.Commands)
	p.Counter("reads_total", "Reads completed successfully on this member.", m.Reads)
	p.Counter("failed_calls_total", "Commands and reads that returned an error.", m.Failed)
	p.Counter("shed_commands_total", "Commands rejected because the state machine was overloaded.", m.Shed)
	p.Counter("abandoned_commands_total", "Proposed commands whose callers cancelled or timed out before the result.", m.Abandoned)
	p.Counter("elections_won_total", "How often this member became the leader.", m.Elections)
	p.Counter("snapshots_saved_total", "Snapshots written by this member.", m.SnapshotsSaved)
	p.Counter("snapshots_sent_total", "Snapshots offered to members that lag.", m.SnapshotsSent)
	p.Counter("snapshots_received_total", "Snapshots received and installed.", m.SnapshotsReceived)
	p.Counter("log_writes_total", "Synced writes to the Raft log.", m.LogWrites)
	p.Counter("log_written_bytes_total", "Bytes written to the Raft log.", m.LogBytes)
	p.Counter("log_write_seconds_total", "Time spent writing and syncing the Raft log.", m.LogTime.Seconds())
	p.Counter("checksum_errors_total", "Peer connections closed because data was corrupted in transit.", m.ChecksumErrors)
	p.Gauge("log_full", "1 if the Raft log cannot grow, usually because the disk is full.", oneIf(m.LogFull))
	p.Gauge("log_size_bytes", "Total size of the Raft log files.", m.LogSize)
	p.Gauge("log_spare_size_bytes", "Total size of the unused Raft log files that are kept for reuse.", m.LogSpareSize)
	p.Gauge("snapshot_size_bytes", "Size of the newest snapshot, summed over all groups.", m.SnapshotSize)
	p.Gauge("apply_backlog_entries", "Committed entries that the state machine has not applied yet.", backlog)
	p.Histogram("command_duration_seconds", "Latency of successful commands on this host.", metrics.Histogram(m.CommandTime))
	p.Histogram("read_duration_seconds", "Latency of successful reads on this host.", metrics.Histogram(m.ReadTime))
	p.Histogram("log_sync_duration_seconds", "Latency of Raft log writes, including the sync to disk.", metrics.Histogram(m.SyncTime))
	if !m.UncomparedSince.IsZero() {
		p.Gauge("comparison_age_seconds", "Seconds since the members' states were last checked for divergence. "+
			"On a multi-group host, the maximum over all groups.", max(0, time.Since(m.UncomparedSince).Seconds()))
	}
	if !m.CertificateEnd.IsZero() {
		p.Gauge("certificate_expiry_timestamp_seconds", "Unix time at which this member's certificate or its CA expires, "+
			"whichever is earlier.", m.CertificateEnd.Unix())
	}
}

func (p *page) addStatus(s *Status) {
	leads := s.Leader == s.ID
	p.Gauge("leader", "1 if this member is the leader.", oneIf(leads))
	p.Gauge("leader_known", "The id of the leader, 0 if none is known.", s.Leader)
	p.Gauge("term", "The current term.", s.Term)
	p.Gauge("committed_index", "Index of the last log entry known to be committed.", s.Committed)
	p.Gauge("applied_index", "Index of the last log entry applied to the state machine.", s.Applied)
	p.Gauge("last_index", "Index of the last entry in the Raft log.", s.LastIndex)
	p.Gauge("snapshot_index", "Index of the last log entry included in the newest snapshot.", s.Snapshot)
	voters := 0
	votersUp := 0
	diverged := false
	differs := false
	troubled := false
	refuses := false
	for _, m := range s.Members {
		// Only a leader hears from each member. The others know at least whether its host is up.
		up := m.Silent == 0 && m.LastError == "" && (m.Active || !leads)
		voters = voters + oneIf(m.Voter)
		votersUp = votersUp + oneIf(m.Voter && up)
		diverged = diverged || m.Diverged || m.Disputed
		differs = differs || m.Differs
		if m.ID != s.ID {
			p.addPeer(PeerMetrics{ID: m.ID, Up: up, Lag: s.Committed - min(s.Committed, m.Match), Unfit: m.Unfit}, leads)
		} else {
			troubled = m.Trouble != ""
			refuses = m.Diverged
		}
	}
	p.Gauge("split", splitHelp, oneIf(s.Split != ""))
	p.Gauge("voters", "Number of voting members.", voters)
	p.Gauge("voters_up", "Number of reachable voters, including this member.", votersUp)
	p.Gauge("voters_spare", spareHelp, s.Spare)
	p.Gauge("ready", "1 if this member is ready.", oneIf(s.Unready == "" && len(s.Members) > 0))
	p.Gauge("troubled", troubledHelp, oneIf(troubled))
	p.Gauge("files_missing", missingHelp, oneIf(s.FilesMissing))
	p.Gauge("diverged", "1 if the states of the members differ.", oneIf(diverged))
	p.Gauge("diverged_self", "1 if this member refuses reads and commands, because its state has diverged.", oneIf(refuses))
	p.Gauge("differs", "1 if the snapshots of the members have different bytes. Their states may be equal.", oneIf(differs))
}

func (p *page) addPeer(peer PeerMetrics, knowsLag bool) {
	own := p.Labels
	p.Labels += fmt.Sprintf(`,peer="%d"`, peer.ID)
	p.Gauge("peer_up", "1 if the peer is reachable.", oneIf(peer.Up))
	p.Gauge("peer_unfit", "1 if the peer is down or too unhealthy to count towards a majority.", oneIf(peer.Unfit))
	if knowsLag {
		p.Gauge("peer_lag_entries", "Committed entries that the peer has not stored yet. Only the leader reports this.", peer.Lag)
	}
	p.Labels = own
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
