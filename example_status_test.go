package raft_test

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/raft/raft"
)

// writeMetrics writes a Status in the text format of Prometheus. To serve the metrics of a Node:
//
//	http.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
//		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
//		writeMetrics(w, node.Status())
//	})
func writeMetrics(w io.Writer, s raft.Status) {
	fmt.Fprintln(w, "raft_leader_silence_ticks", s.LeaderSilence)
	for _, id := range slices.Sorted(maps.Keys(s.PeerSilence)) {
		fmt.Fprintf(w, "raft_peer_silence_ticks{peer=\"%d\"} %d\n", id, s.PeerSilence[id])
	}
	c := s.Counters
	fmt.Fprintln(w, "raft_elections_total", c.Elections)
	fmt.Fprintln(w, "raft_leader_changes_total", c.LeaderChanges)
	for _, reason := range slices.Sorted(maps.Keys(c.DroppedProposals)) {
		fmt.Fprintf(w, "raft_dropped_proposals_total{reason=%q} %d\n", reason, c.DroppedProposals[reason])
	}
	fmt.Fprintln(w, "raft_rejected_appends_total", c.RejectedAppends)
	fmt.Fprintln(w, "raft_snapshots_sent_total", c.SnapshotsSent)
	fmt.Fprintln(w, "raft_storage_reads_total", c.StorageReads)
	fmt.Fprintln(w, "raft_storage_read_bytes_total", c.StorageReadBytes)
}

// responding returns the leader, and the members that have responded to it within maxSilence
// ticks. It returns nil if s is not the status of a leader.
func responding(s raft.Status, maxSilence uint64) (ids []uint64) {
	for _, p := range s.Progress {
		if p.ID == s.ID || p.Match > 0 && s.PeerSilence[p.ID] <= maxSilence {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// Member 3 fails in an idle cluster. The leader's Status shows that, and what else has happened.
func ExampleStatus() {
	c := newCluster(1, 2, 3)
	fmt.Println(c[1].Propose([]byte("too early")))
	check(c[1].Campaign())
	c.settle()

	delete(c, 3)
	for range 5 {
		c[1].Tick()
		c.settle()
	}
	fmt.Println("alive:", responding(c[1].Status(), 3))
	writeMetrics(os.Stdout, c[1].Status())
	// Output:
	// raft: proposal dropped: no leader is known
	// alive: [1 2]
	// raft_leader_silence_ticks 0
	// raft_peer_silence_ticks{peer="2"} 0
	// raft_peer_silence_ticks{peer="3"} 5
	// raft_elections_total 1
	// raft_leader_changes_total 1
	// raft_dropped_proposals_total{reason="no leader is known"} 1
	// raft_rejected_appends_total 0
	// raft_snapshots_sent_total 0
	// raft_storage_reads_total 0
	// raft_storage_read_bytes_total 0
}
