package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftpb"
)

// Observer gets measurements. The loops of a member call its methods, so they must return at once.
type Observer interface {
	// Saved is called after Readys were written. synced reports whether they were also synced.
	Saved(took time.Duration, synced bool)
	// Applied is called after the state machine has applied entries.
	Applied(took time.Duration, entries int)
}

type nobody struct{}

func (nobody) Saved(time.Duration, bool)  {}
func (nobody) Applied(time.Duration, int) {}

// Stats has counters since the start of the member.
type Stats struct {
	// LeaderChanges counts how often a new leader became known.
	LeaderChanges uint64
	// Proposals counts the writes and membership changes that have ended. ProposalsFailed counts
	// those that ended with an error, including unknown outcomes. ProposalsPending is the number of
	// writes and membership changes in progress.
	Proposals, ProposalsFailed uint64
	ProposalsPending           int
	// Reads counts the linearizable reads that have ended, ReadsFailed those of them that were not
	// served.
	Reads, ReadsFailed uint64
}

type counters struct {
	proposals, proposalsFailed, reads, readsFailed atomic.Uint64
}

// Stats returns a copy of the counters.
func (n *Node) Stats() Stats {
	return Stats{
		LeaderChanges:    n.leader.now().changes,
		Proposals:        n.counters.proposals.Load(),
		ProposalsFailed:  n.counters.proposalsFailed.Load(),
		ProposalsPending: n.waiting.len(),
		Reads:            n.counters.reads.Load(),
		ReadsFailed:      n.counters.readsFailed.Load(),
	}
}

func count(all, failed *atomic.Uint64, err error) {
	all.Add(1)
	if err != nil {
		failed.Add(1)
	}
}

// A trips value measures the round-trip time of heartbeats. For each member, it times only one
// heartbeat at a time. If that heartbeat is lost, the clock runs until a later heartbeat is
// answered, so the measured time is too long.
type trips struct {
	mu   sync.Mutex
	sent map[uint64]time.Time
	last map[uint64]time.Duration
}

func newTrips() *trips {
	return &trips{sent: map[uint64]time.Time{}, last: map[uint64]time.Duration{}}
}

// begin starts timing each heartbeat in msgs. It skips receivers that have not yet answered an
// earlier heartbeat.
func (t *trips) begin(msgs []*raftpb.Message) {
	for _, m := range msgs {
		if m.Type != raftpb.MsgHeartbeat {
			continue
		}
		t.mu.Lock()
		if _, waiting := t.sent[m.To]; !waiting {
			t.sent[m.To] = time.Now()
		}
		t.mu.Unlock()
	}
}

// end finishes the measurement for the sender of m, if m answers a heartbeat.
func (t *trips) end(m *raftpb.Message) {
	if m.Type != raftpb.MsgHeartbeatResp {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if sent, waiting := t.sent[m.From]; waiting {
		t.last[m.From] = time.Since(sent)
		delete(t.sent, m.From)
	}
}

// roundTrip returns the last round-trip time of the member, or the time since an unanswered
// heartbeat if that is longer. It returns 0 if the member has not answered since the last reset.
func (t *trips) roundTrip(id uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, answered := t.last[id]
	if sent, waiting := t.sent[id]; answered && waiting {
		return max(last, time.Since(sent))
	}
	return last
}

// reset removes all measurements. It is called when the leader or this member's role has changed.
func (t *trips) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.sent)
	clear(t.last)
}
