package replica

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/series"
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
	p, written, several := new(page), map[string]bool{}, ofSeveralClusters(members)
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
	p := new(page)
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
	p.Add(series.GroupsRunning, m.Running)
	p.Add(series.GroupsStopped, m.Stopped)
	p.Add(series.GroupsLeading, m.Leading)
	p.Add(series.GroupsLeaderless, m.Leaderless)
	p.Add(series.GroupsDegraded, m.Degraded)
	p.Add(series.GroupsResting, m.Resting)
	p.Add(series.GroupsDiverged, m.Diverged)
	p.Add(series.GroupsUnsynced, m.Unsynced)
	p.Add(series.GroupsDiffering, m.Differing)
	p.Add(series.GroupsUnready, m.Unready)
	p.Add(series.Troubled, oneIf(m.Troubled > 0))
	p.Add(series.FilesMissing, oneIf(m.FilesMissing > 0))
	p.Add(series.VotersSpare, m.Spare)
	p.Add(series.Split, oneIf(m.Split > 0))
	for _, peer := range m.Peers() {
		p.addPeer(peer, true)
	}
	return p.Write(w)
}

type page struct{ metrics.Page }

// addCommon adds the metrics that a member and a host have in common.
func (p *page) addCommon(m *Metrics, backlog uint64) {
	p.Add(series.Commands, m.Commands)
	p.Add(series.Reads, m.Reads)
	p.Add(series.FailedCalls, m.Failed)
	p.Add(series.ShedCommands, m.Shed)
	p.Add(series.AbandonedCommands, m.Abandoned)
	p.Add(series.ElectionsWon, m.Elections)
	p.Add(series.SnapshotsSaved, m.SnapshotsSaved)
	p.Add(series.SnapshotsSent, m.SnapshotsSent)
	p.Add(series.SnapshotsReceived, m.SnapshotsReceived)
	p.Add(series.LogWrites, m.LogWrites)
	p.Add(series.LogWrittenBytes, m.LogBytes)
	p.Add(series.LogWriteSeconds, m.LogTime.Seconds())
	p.Add(series.ChecksumErrors, m.ChecksumErrors)
	p.Add(series.LogFull, oneIf(m.LogFull))
	p.Add(series.LogSizeBytes, m.LogSize)
	p.Add(series.LogSpareSizeBytes, m.LogSpareSize)
	p.Add(series.SnapshotSizeBytes, m.SnapshotSize)
	p.Add(series.ApplyBacklogEntries, backlog)
	p.Add(series.CommandDurationSeconds, metrics.Histogram(m.CommandTime))
	p.Add(series.ReadDurationSeconds, metrics.Histogram(m.ReadTime))
	p.Add(series.LogSyncDurationSeconds, metrics.Histogram(m.SyncTime))
	if !m.UncomparedSince.IsZero() {
		p.Add(series.ComparisonAgeSeconds, max(0, time.Since(m.UncomparedSince).Seconds()))
	}
	if !m.CertificateEnd.IsZero() {
		p.Add(series.CertificateExpiryTimestampSeconds, m.CertificateEnd.Unix())
	}
}

func (p *page) addStatus(s *Status) {
	leads := s.Leader == s.ID
	p.Add(series.Leader, oneIf(leads))
	p.Add(series.LeaderKnown, s.Leader)
	p.Add(series.Term, s.Term)
	p.Add(series.CommittedIndex, s.Committed)
	p.Add(series.AppliedIndex, s.Applied)
	p.Add(series.LastIndex, s.LastIndex)
	p.Add(series.SnapshotIndex, s.Snapshot)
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
	p.Add(series.Split, oneIf(s.Split != ""))
	p.Add(series.Voters, voters)
	p.Add(series.VotersUp, votersUp)
	p.Add(series.VotersSpare, s.Spare)
	p.Add(series.Ready, oneIf(s.Unready == "" && len(s.Members) > 0))
	p.Add(series.Troubled, oneIf(troubled))
	p.Add(series.FilesMissing, oneIf(s.FilesMissing))
	p.Add(series.Diverged, oneIf(diverged))
	p.Add(series.DivergedSelf, oneIf(refuses))
	p.Add(series.Unsynced, oneIf(slices.Contains(s.NoticeCauses, base.CauseUnsynced)))
	p.Add(series.Differs, oneIf(differs))
}

func (p *page) addPeer(peer PeerMetrics, knowsLag bool) {
	id := strconv.FormatUint(peer.ID, 10)
	p.Add(series.PeerUp, oneIf(peer.Up), id)
	p.Add(series.PeerUnfit, oneIf(peer.Unfit), id)
	if knowsLag {
		p.Add(series.PeerLagEntries, peer.Lag, id)
	}
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
