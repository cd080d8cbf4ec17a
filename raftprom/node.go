package raftprom

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/series"
	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftlog"
)

// Parts are the parts around a raft.Node. Each may be nil, which leaves out its series.
type Parts struct {
	// Log gives replica_log_full, and the log's writes and sizes. The alerts for a full disk and for members that are
	// down need it.
	Log *raftlog.Log
	// SyncTimes gives replica_log_sync_duration_seconds, which the alert for a slow disk needs.
	SyncTimes *SyncTimes
	// Transport gives the series raft_transport_*, replica_peer_up and replica_voters_up. The alerts for a silent
	// or lagging peer, a lost majority and a missing leader need it. A peer is up while the transport's stream for
	// control messages is connected to it.
	Transport Transport
}

// Transport is a transport of package rafthttp or raftgrpc. A transport of your own may fill in the same statistics.
type Transport interface {
	// Stats returns the current counters. It is called from any goroutine.
	Stats() rafthttp.Stats
}

// SyncTimes is a histogram of the writes of a raftlog.Log. Set raftlog.Options.OnWrite to its method Observe, and
// pass it in [Parts]. The zero value is ready to use.
type SyncTimes struct{ durations metrics.Durations }

// Observe counts a write. It is safe for concurrent use, and does not block.
func (s *SyncTimes) Observe(took time.Duration) { s.durations.Add(took) }

// Node returns a collector for a member that runs on the core. cluster is the value of the label cluster_id: see the
// package comment. Node calls n.Status once, to learn the member's id. If a process runs several nodes with one id,
// give each its own name.
//
// A series has the name replica_* if it means the same as for a replica.Member: the leader, the term, the indexes, the
// voters, the peers and the log. The others are named raft_*: those of [raft.Counters], the silences of [raft.Status],
// and those of the transport.
//
// A Node does not see your commands, snapshots or certificates, does not count the elections that it wins, and does
// not judge its own health. So the alerts for these never fire. replica_troubled exists only while the node does not
// respond, or after an error has stopped it.
func Node(cluster string, n *raft.Node, parts Parts) prometheus.Collector {
	read := func(p *metrics.Page) error {
		s := n.Status()
		if notify.IsClosed(n.Done()) || n.Err() != nil {
			s.Lead, s.Config, s.Progress, s.PeerSilence = raft.None, nil, nil, nil // its last state may say that it leads
		}
		if n.Err() != nil {
			p.Add(series.Troubled, 1)
		}
		addStatus(p, &s)
		if parts.Log != nil {
			addLog(p, parts.Log)
		}
		if parts.SyncTimes != nil {
			p.Add(series.LogSyncDurationSeconds, parts.SyncTimes.durations.Get())
		}
		if parts.Transport != nil {
			stats := parts.Transport.Stats()
			addReachability(p, &s, stats.Peers)
			addTransport(p, &stats)
		}
		return nil
	}
	return newCollector(identity{cluster: cluster, member: n.Status().ID}, read, series.Common, series.Member, core)
}

// core has the metrics that only a Node has.
var core metrics.Table

var (
	elections        = core.Counter("raft_elections_total", "Elections that this member has begun, not counting pre-votes.")
	leaderChanges    = core.Counter("raft_leader_changes_total", "How often this member has learned of a new leader.")
	droppedProposals = core.Counter("raft_dropped_proposals_total", "Proposals that this member has refused.", "reason")
	rejectedAppends  = core.Counter("raft_rejected_appends_total", "Appends that followers have rejected while this member led.")
	storageReads     = core.Counter("raft_storage_reads_total", "Reads of entries and snapshots from the storage.")
	storageReadBytes = core.Counter("raft_storage_read_bytes_total", "Bytes of entries and snapshots read from the storage.")
	leaderSilence    = core.Gauge("raft_leader_silence_ticks", "Ticks since this member last heard from a leader; 0 on the leader.")
	peerSilence      = core.Gauge("raft_peer_silence_ticks", "Ticks since the peer last responded. Only the leader reports this.", "peer")

	connects         = core.Counter("raft_transport_connects_total", "Successful attempts to connect to the peer.", "peer", "stream")
	queuedBytes      = core.Gauge("raft_transport_queued_bytes", "Memory of the messages that wait to be sent to the peer.", "peer", "stream")
	sentMessages     = core.Counter("raft_transport_sent_messages_total", "Messages sent to the peer.", "peer", "stream")
	sentBytes        = core.Counter("raft_transport_sent_bytes_total", "Bytes of messages or snapshots sent to the peer.", "peer", "stream")
	receivedMessages = core.Counter("raft_transport_received_messages_total", "Messages received from the peer.", "peer", "stream")
	receivedBytes    = core.Counter("raft_transport_received_bytes_total", "Bytes of messages or snapshots received from the peer.", "peer", "stream")
	droppedMessages  = core.Counter("raft_transport_dropped_messages_total", "Messages to the peer that were dropped.", "peer", "stream", "reason")
	failedSnapshots  = core.Counter("raft_transport_failed_snapshots_total", "Failed snapshot transfers to or from the peer.", "peer", "direction")
	unsendable       = core.Counter("raft_transport_unsendable_messages_total", "Messages dropped because they were invalid, or for no peer.", "reason")
	refused          = core.Counter("raft_transport_refused_total", "Incoming connections and messages that this member has refused.", "reason")
)

// dropReasons has the values of the label reason. DropReason.String is a sentence for people.
var dropReasons = map[raft.DropReason]string{
	raft.DropNoLeader:           "no-leader",
	raft.DropTransferring:       "transferring",
	raft.DropTooMuchUncommitted: "too-much-uncommitted",
	raft.DropNotMember:          "not-member",
	raft.DropForwardingDisabled: "forwarding-disabled",
	raft.DropOtherTerm:          "other-term",
	raft.DropTooLarge:           "too-large",
}

func addStatus(p *metrics.Page, s *raft.Status) {
	p.Add(series.Leader, oneIf(s.Lead == s.ID))
	p.Add(series.LeaderKnown, s.Lead)
	p.Add(series.Term, s.Term)
	p.Add(series.CommittedIndex, s.Commit)
	p.Add(series.AppliedIndex, s.Applied)
	p.Add(series.LastIndex, s.LastIndex)
	p.Add(series.ApplyBacklogEntries, s.Commit-min(s.Commit, s.Applied))
	p.Add(series.Voters, len(votersOf(s)))
	p.Add(leaderSilence, s.LeaderSilence)
	for _, peer := range s.Progress {
		if peer.ID != s.ID {
			p.Add(series.PeerLagEntries, s.Commit-min(s.Commit, peer.Match), label(peer.ID))
			p.Add(peerSilence, s.PeerSilence[peer.ID], label(peer.ID))
		}
	}
	c := &s.Counters
	p.Add(series.SnapshotsSent, c.SnapshotsSent)
	p.Add(elections, c.Elections)
	p.Add(leaderChanges, c.LeaderChanges)
	p.Add(rejectedAppends, c.RejectedAppends)
	p.Add(storageReads, c.StorageReads)
	p.Add(storageReadBytes, c.StorageReadBytes)
	for reason, name := range dropReasons {
		p.Add(droppedProposals, c.DroppedProposals[reason], name)
	}
}

// votersOf returns the voters of both halves of a joint configuration.
func votersOf(s *raft.Status) []uint64 {
	all := slices.Concat(s.Config.GetVoters(), s.Config.GetVotersOutgoing())
	slices.Sort(all)
	return slices.Compact(all)
}

func addLog(p *metrics.Page, log *raftlog.Log) {
	s := log.Stats()
	p.Add(series.LogWrites, s.Writes)
	p.Add(series.LogWrittenBytes, s.Bytes)
	p.Add(series.LogWriteSeconds, s.Time.Seconds())
	p.Add(series.LogFull, oneIf(log.Full() != nil))
	p.Add(series.LogSizeBytes, s.Size)
	p.Add(series.LogSpareSizeBytes, s.SpareSize)
}

// addReachability covers only members. A transport may keep a removed member as a peer for a while.
func addReachability(p *metrics.Page, s *raft.Status, peers []rafthttp.PeerStats) {
	up := map[uint64]bool{s.ID: true}
	for _, peer := range peers {
		up[peer.ID] = peer.Control.Active
	}
	voters, votersUp := votersOf(s), 0
	for _, id := range voters {
		votersUp += oneIf(up[id])
	}
	p.Add(series.VotersUp, votersUp)
	for _, id := range slices.Concat(voters, s.Config.GetLearners()) {
		if id != s.ID {
			p.Add(series.PeerUp, oneIf(up[id]), label(id))
		}
	}
}

func addTransport(p *metrics.Page, s *rafthttp.Stats) {
	for _, peer := range s.Peers {
		id := label(peer.ID)
		addStream(p, &peer.Control, id, "control")
		addStream(p, &peer.Bulk, id, "bulk")
		p.Add(sentMessages, peer.Snapshots.Sent, id, "snapshot")
		p.Add(sentBytes, peer.Snapshots.SentBytes, id, "snapshot")
		p.Add(receivedMessages, peer.Snapshots.Received, id, "snapshot")
		p.Add(receivedBytes, peer.Snapshots.ReceivedBytes, id, "snapshot")
		p.Add(failedSnapshots, peer.Snapshots.SendFailed, id, "send")
		p.Add(failedSnapshots, peer.Snapshots.ReceiveFailed, id, "receive")
	}
	p.Add(unsendable, s.DroppedUnknown, "unknown-peer")
	p.Add(unsendable, s.DroppedInvalid, "invalid")
	for reason, n := range s.Refused {
		p.Add(refused, n, string(reason))
	}
}

func addStream(p *metrics.Page, s *rafthttp.StreamStats, peer, stream string) {
	p.Add(connects, s.Connects, peer, stream)
	p.Add(queuedBytes, s.QueueBytes, peer, stream)
	p.Add(sentMessages, s.Sent, peer, stream)
	p.Add(sentBytes, s.SentBytes, peer, stream)
	p.Add(receivedMessages, s.Received, peer, stream)
	p.Add(receivedBytes, s.ReceivedBytes, peer, stream)
	p.Add(droppedMessages, s.DroppedFull, peer, stream, "queue-full")
	p.Add(droppedMessages, s.DroppedDown, peer, stream, "down")
	p.Add(droppedMessages, s.DroppedTooLarge, peer, stream, "too-large")
}

func label(id uint64) string { return strconv.FormatUint(id, 10) }

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
