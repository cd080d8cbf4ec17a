package coresim

import (
	"bytes"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// checkLease checks that a leader's lease is valid. An invalid lease rarely leads to a wrong answer,
// so checks of the answers alone would miss it. These conditions must hold (docs/develop/proofs.md,
// "Leases"):
//
//   - A quorum has promised to grant no votes. Each promise still holds by its member's clock.
//   - The leader has told no member to campaign in this term.
func (c *Cluster) checkLease(m *Member, s *raft.BasicStatus) {
	if i := slices.IndexFunc(c.Truth.leaders, func(l leaderOf) bool { return l.term > s.Term }); i >= 0 {
		l := c.Truth.leaders[i]
		c.broken(simrule.LeaseExclusivity, m, "may still serve reads under its lease of term %d, but member %d has become leader of term %d",
			s.Term, l.id, l.term).with(l.id)
	}
	if d := &m.timing; d.timeoutNowTo != raft.None && d.timeoutNowTerm == s.Term {
		c.broken(simrule.LeaseExclusivity, m, "may still serve reads under its lease of term %d, "+
			"but has told member %d to campaign (MsgTimeoutNow) in this term", s.Term, d.timeoutNowTo).with(d.timeoutNowTo)
	}
	if half, loyal := minority(m.Config, func(id uint64) bool { return id == m.ID || c.Member(id).withholdsVotes(c.Setup) }); half != nil {
		c.broken(simrule.LeaseExclusivity, m, "may serve reads under its lease of term %d, but only %d of the voters %v have promised to grant no "+
			"votes, which is not a majority", s.Term, loyal, half).Members = half
	}
	for _, half := range [2][]uint64{m.Config.GetVoters(), m.Config.GetVotersOutgoing()} {
		if len(half) > 1 {
			c.Mark(marks.LeasePromisesChecked)
		}
	}
}

// heartbeat is a heartbeat that a member has received but not answered. The member answers only when
// its term is durable. If it crashes first, it never answers.
type heartbeat struct {
	term, heardAt uint64
	round         []byte
}

// heartbeatArrived records a heartbeat. If the member answers the heartbeat, the leader's lease may
// depend on the answer.
func (m *Member) heartbeatArrived(msg *raftpb.Message) {
	if msg.Term >= m.seen.status.Term {
		m.unanswered = append(m.unanswered, heartbeat{term: msg.Term, heardAt: m.ticks, round: msg.Context})
	}
}

// heartbeatAnswered records that a member has sent the answer to a heartbeat. From now on, the
// leader may rely on the member's promise to grant no votes. The promise runs from the tick at which
// the heartbeat arrived, not from the tick of the answer.
func (m *Member) heartbeatAnswered(msg *raftpb.Message) {
	m.unanswered = slices.DeleteFunc(m.unanswered, func(h heartbeat) bool {
		if h.term != msg.Term || !bytes.Equal(h.round, msg.Context) {
			return h.term < msg.Term
		}
		m.answered = true
		m.heardAt = max(m.heardAt, h.heardAt)
		return true
	})
}

// extendPromises is called before a member gets n ticks at once. It extends the member's latest
// promises to grant no votes by n-1 ticks.
//
// Such a promise runs from the tick at which a heartbeat arrived. While the n ticks were overdue,
// the member's clock stood still. So a heartbeat that was recorded at the current tick may really
// have arrived up to n-1 ticks later.
func (m *Member) extendPromises(n uint64) {
	if n < 2 {
		return
	}
	if m.answered && m.heardAt == m.ticks {
		m.heardAt += n - 1
	}
	for i := range m.unanswered {
		if h := &m.unanswered[i]; h.heardAt == m.ticks {
			h.heardAt += n - 1
		}
	}
}

// withholdsVotes reports whether a member has promised a leader to grant no votes, and the promise
// still holds by the member's clock. A crash does not end the promise.
func (m *Member) withholdsVotes(s *Setup) bool {
	return m != nil && m.answered && m.ticks-m.heardAt < uint64(s.ElectionTick)
}

// checkVotePromise checks that a vote does not break a promise on which a leader's lease depends.
func (c *Cluster) checkVotePromise(m *Member, asked *raftpb.Message) {
	if c.Setup.LeaseReads && m.withholdsVotes(c.Setup) && string(asked.Context) != campaignTransfer {
		c.brokenBy(simrule.LeaseExclusivity, m, asked, "votes for member %d only %d ticks after it acknowledged a heartbeat; "+
			"the leader's lease of %d ticks may still rely on that acknowledgement",
			asked.From, m.ticks-m.heardAt, c.Setup.ElectionTick-c.Setup.drift())
	}
}
