package coresim

import (
	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
)

// timing is what the checks remember of a member for rules about time. Package explore ignores
// these values when it compares states. If it compared them, hardly any two states would be equal.
type timing struct {
	// term is the term in which the member leads, and config is the member's ConfigVersion.
	term, config uint64
	// since is the tick from which checkQuorumHeard measures the leader's wait for a quorum. It is
	// reset to the current tick by a new term, a new configuration, or late ticks.
	since               uint64
	lastIndexAtElection uint64
	// heard[id] is the tick at which this member last got a response from member id.
	heard []uint64
	// jointTicks is the number of ticks for which the leader could have proposed the end of a joint
	// configuration, but has not. It is 0 again after the proposal.
	jointTicks int
	// leaderHeardAt is the tick of the last message from a leader of the member's term.
	leaderHeardAt uint64
	// remote is the number of other members' reads that wait for this leader in term remoteTerm.
	remote     int
	remoteTerm uint64
	// transferTargets has a bit for each member to which a transfer of leadership was requested.
	transferTargets uint64
	// late is set if the member's clock has just advanced by several ticks at once.
	late bool
	// timeoutNowTo and timeoutNowTerm are the To and Term of the last MsgTimeoutNow that was sent.
	timeoutNowTo, timeoutNowTerm uint64
	// reportedAt is the tick of the last report that messages or a snapshot may be lost.
	reportedAt uint64
	// voted is set if the member has voted for another member. votedAt is the tick of the last such
	// vote.
	voted   bool
	votedAt uint64
	// windows are the unanswered appends of this leader, by receiver.
	windows []window

	confirmations confirmations
}

// remoteReads returns the counter of other members' reads that wait for the leader of this term.
func (d *timing) remoteReads(term uint64) *int {
	if d.remoteTerm != term {
		d.remoteTerm, d.remote = term, 0
	}
	return &d.remote
}

// noteTransferTo records a request to transfer leadership to target.
func (d *timing) noteTransferTo(target uint64) { d.transferTargets |= 1 << (target % MaxIDs) }

func (d *timing) transferRequested(target uint64) bool {
	return d.transferTargets&(1<<(target%MaxIDs)) != 0
}

func (c *Cluster) checkLeaderOverTime(m *Member) {
	s, d := &m.seen.status, &m.timing
	d.late = false
	if s.RaftState != raft.StateLeader {
		d.term = 0
		return
	}
	if d.term != s.Term {
		d.lastIndexAtElection = s.LastIndex
		clear(d.heard)
	}
	if d.term != s.Term || d.config != s.ConfigVersion {
		d.term = s.Term
		d.config = s.ConfigVersion
		d.since = m.ticks
		d.jointTicks = 0
	}
	if !c.Setup.DisableCheckQuorum {
		c.checkQuorumHeard(m)
	}
	c.checkJointEnds(m)
}

// checkVoteAgainstLeader checks that a member does not vote for another member soon after a message
// from its leader.
func (c *Cluster) checkVoteAgainstLeader(m *Member, asked *raftpb.Message) {
	was, d := &m.seen.status, &m.timing
	passed := m.ticks - d.leaderHeardAt
	follows := was.Lead != raft.None && was.RaftState == raft.StateFollower
	justHeard := d.leaderHeardAt > 0 && passed < uint64(c.Setup.ElectionTick)
	if c.timed && !c.Setup.DisableCheckQuorum && follows && justHeard && string(asked.Context) != campaignTransfer {
		c.brokenBy(simrule.Loyalty, m, asked, "grants a %v to member %d in term %d, only %d ticks after a message from member %d, "+
			"the leader of term %d; it must refuse for an election timeout", asked.Type, asked.From, asked.Term, passed, was.Lead, was.Term)
	}
}

// checkQuorumHeard checks that a quorum has answered a leader recently.
func (c *Cluster) checkQuorumHeard(m *Member) {
	d, most := &m.timing, 2*uint64(c.Setup.ElectionTick)
	if m.ticks-d.since <= most {
		return
	}
	heardRecently := func(id uint64) bool {
		if id == m.ID {
			return true
		}
		everHeard := id < uint64(len(d.heard)) && d.heard[id] > 0
		return everHeard && m.ticks-d.heard[id] <= most
	}
	if half, heard := minority(m.Config, heardRecently); half != nil {
		c.broken(simrule.QuorumKeepsLeader, m, "still leads term %d, but of the voters %v, only %d have responded in the last %d ticks; "+
			"a leader without a majority must step down", d.term, half, heard, most)
	}
}

func (c *Cluster) checkJointEnds(m *Member) {
	s, d := &m.seen.status, &m.timing
	due := m.Config.GetAutoLeave() && s.LeadTransferee == raft.None && s.Applied >= d.lastIndexAtElection
	for i := s.Applied + 1; i <= s.LastIndex && due; i++ {
		term, err := m.Node.Term(i)
		due = err == nil && !c.Truth.changesConfig(i, term)
	}
	d.jointTicks++
	if !due {
		d.jointTicks = 0
	}
	if d.jointTicks > c.Setup.HeartbeatTick+1 {
		c.broken(simrule.JointExits, m, "leads term %d, but for %d ticks has not proposed to leave a joint configuration that should end automatically",
			s.Term, d.jointTicks)
	}
}
