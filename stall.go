package raft

import (
	"github.com/raft/raft/internal/corehooks"
	"github.com/raft/raft/raftpb"
)

// These times are multiples of ElectionTick.
const (
	// A stall is reported once it has lasted for stallReportedAfter.
	stallReportedAfter = 5
	// A stall ends if its error does not recur for stallEndsAfter. That is longer than the longest
	// election timeout.
	stallEndsAfter = 3
	// A stall is logged again after stallLoggedEvery.
	stallLoggedEvery = 100
)

// vainCampaigns is the number of campaigns without a leader that causes a warning. They take 10 to 20 times ElectionTick.
const vainCampaigns = 10

// stalls holds the errors that recur on a member. They only reach the log and Status, and never
// affect the protocol.
type stalls struct {
	// campaign: this voter hears no leader, and may not campaign.
	campaign stall
	// leader: this member refuses messages of a leader. rival: they come from a second leader.
	leader, rival stall
	// proposals: this member drops proposals, because it knows no leader.
	proposals stall
	misuse    misuse
	// campaigns counts the campaigns after a timeout, since a leader was known.
	campaigns int
}

// stall is an error that recurs. The numbers are ticks.
type stall struct {
	err error
	// logAt is when to log the stall next. It is over at endsAt, unless the error recurs.
	logAt, endsAt uint64
	// reported is set once the stall was logged.
	reported bool
}

// recur records that err has occurred, and reports whether to log it now. A new stall is first
// reported after the given number of election timeouts.
func (s *stall) recur(err error, now, electionTick, after uint64) (due bool) {
	if now >= s.endsAt {
		*s = stall{logAt: now + after*electionTick}
	}
	s.err = err
	s.endsAt = now + stallEndsAfter*electionTick
	if now < s.logAt {
		return false
	}
	s.reported = true
	s.logAt = now + stallLoggedEvery*electionTick
	return true
}

// describe returns the error of a stall that was reported and is not over, or "".
func (s stall) describe(now uint64) string {
	if !s.reported || now >= s.endsAt {
		return ""
	}
	return s.err.Error()
}

// ensureStalls returns r.stalls, allocating it if nil.
func (r *raft) ensureStalls() *stalls {
	if r.stalls == nil {
		r.stalls = &stalls{}
	}
	return r.stalls
}

// campaignRefused is called if this member may not campaign at an election timeout.
func (r *raft) campaignRefused(err error) {
	r.logger().Debug("cannot campaign", "err", err)
	if !r.conf.IsVoter(r.id) {
		r.checkFirstWrite(err)
		return
	}
	if r.ensureStalls().campaign.recur(err, r.clock.now, uint64(r.cfg.ElectionTick), stallReportedAfter) {
		remedy := "check that the application saves and applies each Ready, and calls Advance, or AckAppend and AckApply"
		switch {
		case r.log.last() < r.catchUp:
			remedy = "connect a member that has the missing entries; if the cluster was forced to continue " +
				"without them, store this member's HardState with CatchUp 0"
		case r.awaitsPage() && r.log.hasCommitted(r.cfg.MaxCommittedSizePerReady):
			remedy = "check whether a read of the Storage hangs; with a RawNode, also check that the " +
				"application calls TakeFetches, and passes each result to Fetched"
		}
		r.logger().Error("this voter has no contact with a leader, and may not campaign (it is not allowed to start an "+
			"election)", "err", err, "remedy", remedy,
			"term", r.term, "applied", r.log.applied, "last", r.log.last(), "catch_up", r.hardState().catchUp)
	}
}

// campaignedOnTimeout warns of a long time without a leader. It does so only once, because a process
// may have thousands of members in this state.
func (r *raft) campaignedOnTimeout() {
	if r.cfg.Logger == silent || r.lead != None {
		return
	}
	s := r.ensureStalls()
	s.campaigns++
	switch {
	case s.campaigns < vainCampaigns:
	case r.reportNoLeader != nil:
		r.reportNoLeader()
	case s.campaigns == vainCampaigns:
		r.logger().Warn(corehooks.NoLeader, "term", r.term, "last", r.log.last(), "remedy", corehooks.NoLeaderRemedy)
	}
}

// leaderFound ends the stalls of a member without a leader.
func (r *raft) leaderFound() {
	r.endCampaignStall()
	if r.stalls != nil {
		r.stalls.campaigns = 0
	}
}

// endCampaignStall is called when this member campaigns, or finds a leader.
func (r *raft) endCampaignStall() {
	if r.stalls != nil {
		r.stalls.campaign = stall{}
	}
}

// replayProgressed ends the stall of a member that must apply more entries before it campaigns. It
// keeps a stall that applying cannot end: committed entries are missing, or a vote is not durable.
func (r *raft) replayProgressed() {
	if r.log.last() >= r.catchUp && r.state != StateCandidate {
		r.endCampaignStall()
	}
}

// messageRefused is called if Step has returned err for m. Other messages of the leader may be
// accepted meanwhile, so they do not end the stall.
func (r *raft) messageRefused(m *raftpb.Message, err error) {
	t := m.GetType()
	if r.failed != nil || (t != raftpb.MsgApp && t != raftpb.MsgHeartbeat && t != raftpb.MsgSnap) {
		return
	}
	if r.ensureStalls().leader.recur(err, r.clock.now, uint64(r.cfg.ElectionTick), stallReportedAfter) {
		r.logger().Error("this member keeps refusing messages from a leader", "err", err,
			"remedy", "check that the transport delivers each message unchanged, and to the right member and cluster",
			"term", r.term, "leader", r.lead)
	}
}

// rivalHeard is called for a message of a second leader in this term.
func (r *raft) rivalHeard(m *raftpb.Message, err error) {
	if r.ensureStalls().rival.recur(err, r.clock.now, uint64(r.cfg.ElectionTick), 0) {
		r.logger().Error("two leaders in one term: the cluster was bootstrapped with different peer lists, "+
			"or a member lost its stored vote",
			"term", r.term, "leader", r.lead, "other", m.From)
	}
}

// dropWithoutLeader returns the error for a proposal while no leader is known. A caller that
// ignores this error waits for its command in vain, so the first drop of a series is also logged.
func (r *raft) dropWithoutLeader() error {
	err := dropped(DropNoLeader)
	if r.cfg.Logger == silent {
		return err
	}
	if r.ensureStalls().proposals.recur(err, r.clock.now, uint64(r.cfg.ElectionTick), 0) {
		r.logger().Info("dropping proposals, because no leader is known", "term", r.term)
	}
	return err
}

// freeStalls frees the memory of the stalls if all are over.
func (r *raft) freeStalls() {
	s := r.stalls
	if s == nil || s.campaigns > 0 || s.misuse.isNeeded(r.clock.now, r.log.applied) {
		return
	}
	if r.clock.now >= max(s.campaign.endsAt, s.leader.endsAt, s.rival.endsAt, s.proposals.endsAt) {
		r.stalls = nil
	}
}
