package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// timeoutActions are the actions that let time pass, so that an election timer may run out.
var timeoutActions = []ActionKind{ActTick, ActLate, ActTimeout, ActResume}

// checkCampaign checks that a member may campaign at this time:
//
//   - A member that has voted for another member does not campaign by its own timer within the
//     minimum election timeout (§5.2).
//   - A member that has promised a leader to grant no votes does not vote for itself either, unless
//     that leader has asked it to campaign.
func (c *Cluster) checkCampaign(m *Member, s, was *raft.BasicStatus) {
	d := &m.timing
	timedOut := c.timed && was.RaftState == raft.StateFollower && slices.Contains(timeoutActions, c.doing)
	justVoted := d.voted && m.ticks-d.votedAt < uint64(c.Setup.ElectionTick)
	if timedOut && justVoted {
		c.broken(simrule.VotersWait, m, "campaigns only %d ticks after it voted for another member; it must wait for an election timeout",
			m.ticks-d.votedAt)
	}
	if c.Setup.LeaseReads && s.RaftState == raft.StateCandidate && !c.toldToCampaign && m.withholdsVotes(c.Setup) {
		c.broken(simrule.LeaseExclusivity, m, "votes for itself in term %d, only %d ticks after it acknowledged a heartbeat; "+
			"the leader's lease may still rely on that acknowledgement", s.Term, m.ticks-m.heardAt)
	}
}

// checkTransfer checks the reported result of a transfer: it must be a success if the target leads,
// and a failure otherwise.
func (c *Cluster) checkTransfer(m *Member, t raft.TransferResult) {
	s := m.Node.BasicStatus()
	leads := slices.Contains(c.Truth.leaders, leaderOf{term: s.Term, id: t.Target})
	switch {
	case t.Err == nil && !leads:
		c.broken(simrule.TransfersSucceed, m, "reports a successful leadership transfer to member %d, but that member does not lead term %d",
			t.Target, s.Term)
	case t.Err != nil && leads:
		c.broken(simrule.TransfersSucceed, m, "reports a failed leadership transfer to member %d, but that member leads term %d", t.Target, s.Term)
	}
}

// checkTransferTarget checks the receiver of a MsgTimeoutNow. The receiver must be a voter, and have
// the leader's whole log (thesis §3.10).
//
// A receiver that has acknowledged the whole log passes even if it lacks some of the entries now,
// because a later leader may have replaced them since.
func (c *Cluster) checkTransferTarget(m *Member, msg *raftpb.Message) {
	last := m.Node.BasicStatus().LastIndex
	term, err := m.Node.Term(last)
	target := c.Member(msg.GetTo())
	if !slices.Contains(m.Config.GetVoters(), msg.GetTo()) && !slices.Contains(m.Config.GetVotersOutgoing(), msg.GetTo()) {
		c.brokenBy(simrule.TransfersSucceed, m, msg, "sends MsgTimeoutNow to member %d, which is not a voter; leadership may be transferred only to a voter",
			msg.GetTo())
	}
	if err != nil || target == nil || target.Disk.holds(last, term) || target.ackedTo(msg.GetTerm(), m.ID, msg.GetEpoch()) >= last {
		return
	}
	c.brokenBy(simrule.TransferHoldsProposals, m, msg, "sends MsgTimeoutNow to member %d, which lacks the last entry (index %d, term %d); "+
		"the target of a transfer must catch up first", msg.GetTo(), last, term)
}

// checkNoConfigGap checks that a candidate has applied every configuration change up to its commit
// index. Of all the changes in its log, only the last may be unapplied.
func (c *Cluster) checkNoConfigGap(m *Member, s *raft.BasicStatus) {
	change := c.Truth.LastChange(s.Commit)
	if change > c.Truth.bootstrapped {
		c.Mark(marks.NoConfigGapChecked)
	}
	if change > m.Applied && change > c.Truth.bootstrapped {
		c.broken(simrule.NoConfigGap, m, "campaigns in term %d before it has applied the committed configuration change at index %d (its applied index is %d)",
			s.Term, change, m.Applied).at(m, change)
	}
	c.checkTwoChanges(m, s)
}

// checkTwoChanges checks that a candidate's log has at most one unapplied configuration change.
//
// A leader proposes a change only after the previous one is committed and applied. So if a log has
// two changes, the first is committed, and the member must apply it before it campaigns.
func (c *Cluster) checkTwoChanges(m *Member, s *raft.BasicStatus) {
	first := uint64(0)
	for i := max(m.Applied, c.Truth.bootstrapped) + 1; i <= s.LastIndex; i++ {
		term, err := m.Node.Term(i)
		if err != nil || !c.Truth.changesConfig(i, term) {
			continue
		}
		if first != 0 {
			c.broken(simrule.NoConfigGap, m, "campaigns in term %d with two unapplied configuration changes, "+
				"at indexes %d and %d (its applied index is %d); at most one may be unapplied", s.Term, first, i, m.Applied).at(m, first, i)
			return
		}
		first = i
	}
}

func (c *Cluster) checkLeader(m *Member, s *raft.BasicStatus) {
	c.Mark(marks.LeaderElected)
	c.Mark(marks.ElectionSafetyChecked)
	t := &c.Truth
	for _, l := range t.leaders {
		if l.term == s.Term {
			c.broken(simrule.ElectionSafety, m, "becomes leader of term %d, but member %d was already elected in this term", s.Term, l.id).with(l.id)
		}
	}
	t.leaders = append(t.leaders, leaderOf{term: s.Term, id: m.ID})
	c.checkElected(m, s)
	if i := t.completeTo(s.Term); i > 0 && t.committed[i].term > 0 {
		c.Mark(marks.LeaderCompletenessChecked)
		term, err := m.Node.Term(i)
		switch {
		case i > s.LastIndex:
			c.broken(simrule.LeaderCompleteness, m, "leads term %d with a log that ends at index %d, but entries up to index %d are committed",
				s.Term, s.LastIndex, i).at(m, i)
		case err == nil && term != t.committed[i].term:
			c.broken(simrule.LeaderCompleteness, m, "leads term %d with an entry of term %d at index %d, but the committed entry there has term %d",
				s.Term, term, i, t.committed[i].term).at(m, i)
		}
	}
	for _, other := range c.Members {
		if other != m && other.Up() && other.seen.status.RaftState == raft.StateLeader {
			c.Mark(marks.SeveralMembersLedAtOnce)
			if c.Setup.LeaseReads {
				c.Mark(marks.LeaseExclusivityChecked)
			}
		}
		holdsLease := other.Up() && !other.Paused && other.seen.status.Lease
		if other != m && holdsLease && other.seen.status.Term < s.Term {
			c.broken(simrule.LeaseExclusivity, m, "becomes leader of term %d while member %d may still serve reads under its lease of term %d",
				s.Term, other.ID, other.seen.status.Term).with(other.ID)
		}
	}
}

// checkElected checks that a new leader has the votes of a quorum.
func (c *Cluster) checkElected(m *Member, s *raft.BasicStatus) {
	if half, votes := minority(m.Config, func(id uint64) bool {
		voter := c.Member(id)
		return voter != nil && voter.hasVotedFor(m.ID, s.Term)
	}); half != nil {
		c.broken(simrule.ElectionSafety, m, "becomes leader of term %d with the votes of only %d of the voters %v, which is not a majority",
			s.Term, votes, half)
	}
}

// checkVote checks that a member grants a vote or pre-vote only if the candidate's log is at least
// as up to date as its own.
func (c *Cluster) checkVote(m *Member, asked *raftpb.Message) {
	c.Mark(marks.VoteRestrictionChecked)
	last := m.Node.BasicStatus().LastIndex
	term, err := m.Node.Term(last)
	candidateIsBehind := asked.LogTerm < term || (asked.LogTerm == term && asked.Index < last)
	if err == nil && candidateIsBehind {
		c.brokenBy(simrule.VoteRestriction, m, asked, "votes for a candidate with an older log: its own ends at index %d (term %d), "+
			"but that of member %d ends at index %d (term %d)", last, term, asked.From, asked.Index, asked.LogTerm).at(m, last)
	}
}

// campaignTransfer is the Context of the vote requests that follow a MsgTimeoutNow.
const campaignTransfer = "CampaignTransfer"

type sentVote struct{ Term, For uint64 }

// maxPromises limits the number of votes that the checks remember for each member. Older votes can
// be dropped, because no message about them is still on its way.
const maxPromises = 512

func (c *Cluster) noteVote(m *Member, msg *raftpb.Message, vote uint64) {
	switch was := m.promisedTo(msg.Term); was {
	case vote:
	case raft.None:
		if len(m.votes) >= maxPromises {
			m.votes = append([]sentVote(nil), m.votes[maxPromises/2:]...)
		}
		m.votes = append(m.votes, sentVote{Term: msg.Term, For: vote})
	default:
		c.brokenBy(simrule.ElectionSafety, m, msg, "votes for member %d in term %d, but has already voted for member %d in this term",
			vote, msg.Term, was)
	}
}

// promisedTo returns the candidate that the member has voted for in a term, or None.
func (m *Member) promisedTo(term uint64) uint64 {
	for i := len(m.votes) - 1; i >= 0; i-- {
		if m.votes[i].Term == term {
			return m.votes[i].For
		}
	}
	return raft.None
}

// hasVotedFor reports whether the member has voted for candidate id in the given term. A member has
// voted for another member once it has sent the vote, and for itself once the vote is durable.
func (m *Member) hasVotedFor(id, term uint64) bool {
	return m.promisedTo(term) == id || (m.ID == id && m.Disk.DurableTerm() == term && m.Disk.vote() == id)
}
