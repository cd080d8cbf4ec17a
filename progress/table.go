package progress

import (
	"slices"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/internal/core/quorum"
)

// Table is the leader's view of all members, by ascending id. Pointers into it are valid until the
// next call of Configure.
type Table []Progress

// Get returns the progress of a member, or nil.
func (t Table) Get(id uint64) *Progress {
	for len(t) > 16 { // a binary search pays only in a large table
		if half := len(t) / 2; id < t[half].ID {
			t = t[:half]
		} else {
			t = t[half:]
		}
	}
	for i := range t {
		if t[i].ID == id {
			return &t[i]
		}
	}
	return nil
}

// Configure returns the table to use after a membership change, with one Progress for each member
// of cfg. Members that are already in t keep their progress. New members start in state Probe, with
// Progress.Next and Progress.Epoch set from the arguments.
func (t Table) Configure(cfg confchange.Config, next, epoch uint64) Table {
	members := cfg.Members()
	out := make(Table, 0, len(members))
	for _, id := range members {
		p := Progress{ID: id, Next: max(next, 1), Epoch: epoch, RecentActive: true, Due: true}
		if old := t.Get(id); old != nil {
			p = *old
		}
		_, p.Incoming = slices.BinarySearch(cfg.Voters, id)
		_, p.Outgoing = slices.BinarySearch(cfg.VotersOutgoing(), id)
		out = append(out, p)
	}
	return out
}

// Clone returns a copy. Later changes of t do not change the copy.
func (t Table) Clone() Table {
	out := slices.Clone(t)
	for i := range out {
		out[i].Inflights = out[i].Inflights.clone()
	}
	return out
}

// Rest frees buffers that an idle leader does not need: for each member, the cached heartbeat message
// (LastHeartbeat), and the Inflights buffer if no appends are in flight.
func (t Table) Rest() {
	for i := range t {
		t[i].Inflights.Rest()
		t[i].LastHeartbeat = nil
	}
}

// CommittedIndex returns the highest index that is durable on a quorum. In a joint configuration, a
// quorum is a majority of each half (§6).
func (t Table) CommittedIndex() uint64 {
	// This code runs for every acknowledgement, so it must be fast. It computes the same as
	// quorumOf would for Match, but saves a function call for each member.
	var in, out [9]uint64
	incoming, outgoing := in[:0], out[:0]
	for i := range t {
		if t[i].Incoming {
			incoming = append(incoming, t[i].Match)
		}
		if t[i].Outgoing {
			outgoing = append(outgoing, t[i].Match)
		}
	}
	return min(quorum.Committed(incoming), quorum.Committed(outgoing))
}

// AckedRound returns the last heartbeat round that a quorum has acknowledged.
func (t Table) AckedRound() uint64 {
	return t.quorumOf(func(p *Progress) uint64 { return p.AckedRound })
}

// QuorumActive reports whether a quorum has sent messages since the last call of ForgetActivity.
// The member with the id self always counts as active.
func (t Table) QuorumActive(self uint64) bool {
	return t.quorumOf(func(p *Progress) uint64 {
		if p.RecentActive || p.ID == self {
			return 1
		}
		return 0
	}) > 0
}

// IsQuorum reports whether the members a and b alone are a quorum.
func (t Table) IsQuorum(a, b uint64) bool {
	return t.quorumOf(func(p *Progress) uint64 {
		if p.ID == a || p.ID == b {
			return 1
		}
		return 0
	}) > 0
}

// ForgetActivity clears RecentActive for all members, so QuorumActive counts only later messages.
func (t Table) ForgetActivity() {
	for i := range t {
		t[i].RecentActive = false
	}
}

// quorumOf returns the largest value that a quorum has reached. In a joint configuration, a quorum
// is a majority of each half.
func (t Table) quorumOf(value func(*Progress) uint64) uint64 {
	var in, out [9]uint64
	incoming, outgoing := in[:0], out[:0]
	for i := range t {
		p := &t[i]
		v := value(p)
		if p.Incoming {
			incoming = append(incoming, v)
		}
		if p.Outgoing {
			outgoing = append(outgoing, v)
		}
	}
	return min(quorum.Committed(incoming), quorum.Committed(outgoing))
}
