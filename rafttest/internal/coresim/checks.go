package coresim

import (
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// seen is what the checks remember of a member since its last start.
type seen struct {
	status raft.BasicStatus
	// lastTerm is the term of the last entry, if this member leads.
	lastTerm uint64
	// applyingIndex is the index of the last entry that a Ready has returned to be applied.
	applyingIndex uint64
	// matches is the Match of each member in this leader's view, by id.
	matches []match
	looks   uint64
	// hard is the last hard state that a Ready has returned, soft the last soft state.
	hard *raftpb.HardState
	soft raft.SoftState
}

type match struct{ term, epoch, index uint64 }

// Ack holds the highest index that a member has acknowledged to one leader, in one epoch. A member
// gets a new epoch, and so a new Ack, if it is removed and added again.
type Ack struct {
	Term, To, epoch, index uint64
	// forgotten: the member got an empty disk later, so it may lack these entries.
	forgotten bool
}

// restarted resets what the checks remember of a member when it starts.
func (s *seen) restarted(rn *raft.RawNode, hard *raftpb.HardState) {
	*s = seen{status: rn.BasicStatus(), hard: hard}
	s.applyingIndex = s.status.Applied
	s.status.Commit = s.status.Applied
}

// checkRestarted checks that a restarted member has the state that is on its disk.
func (c *Cluster) checkRestarted(m *Member) {
	s, d := &m.seen.status, m.Disk
	forgotTerm := s.Term < d.DurableTerm()
	changedVote := s.Term == d.DurableTerm() && s.Vote != d.vote()
	if forgotTerm || changedVote {
		c.broken(simrule.ElectionSafety, m, "restarts with term %d and a vote for member %d, but its disk has term %d and a vote for member %d",
			s.Term, s.Vote, d.DurableTerm(), d.vote())
	}
	if last, err := m.Node.Term(s.LastIndex); err == nil && s.Term < last {
		c.broken(simrule.OnlyGrows, m, "restarts with term %d, which is lower than term %d of its last entry", s.Term, last)
	}
	if s.LastIndex < d.Last() {
		c.broken(simrule.MatchTruth, m, "restarts with a log that ends at index %d, but its disk has entries up to index %d", s.LastIndex, d.Last())
	}
	c.checkConfiguration(m)
}

// Checking the whole state of a member can take long. Unless Cluster.thorough is set, checkMember
// does it only once in this many calls.
const invariantsEvery = 32

func (c *Cluster) checkMember(m *Member) {
	s, was := m.Node.BasicStatus(), &m.seen.status
	m.seen.looks++
	c.checkOwnReads(m)
	if c.thorough || m.seen.looks%invariantsEvery == 0 {
		c.checkWholeState(m, m.Disk.Last()+1)
	}
	if s.Lease {
		c.checkLease(m, &s)
	}
	if c.timed && s.RaftState == raft.StateLeader {
		c.checkUnsent(m, &s)
	}
	if s == *was {
		return
	}
	if told := m.seen.soft; told.Lead != s.Lead || told.RaftState != s.RaftState {
		c.broken(simrule.LeaderIsTold, m, "is a %v with leader %d, but its last Ready.SoftState reported a %v with leader %d",
			s.RaftState, s.Lead, told.RaftState, told.Lead)
	}
	c.checkGrowth(m, &s, was)
	if s.Commit > was.Commit {
		c.checkCommit(m, &s, was.Commit)
	}
	if s.RaftState != was.RaftState || s.Term != was.Term {
		c.checkRole(m, &s, was)
	}
	if s.RaftState == raft.StateLeader {
		c.checkAppendOnly(m, &s, was)
		c.checkNoProposals(m, &s, was)
	}
	m.seen.status = s
}

// checkWholeState checks the whole state of a member with RawNode.CheckInvariants, and the terms in
// its log with checkTerms.
func (c *Cluster) checkWholeState(m *Member, index uint64) {
	c.Mark(marks.InvariantsChecked)
	reads, unchecked := m.Disk.Reads, m.Disk.unchecked
	if err := m.Node.CheckInvariants(); err != nil {
		c.broken(simrule.Invariants, m, "%v", err)
	}
	m.Disk.Reads, m.Disk.unchecked = reads, unchecked // the reads of a check do not count
	c.checkTerms(m, index)
}

// broken records that a member breaks a rule. The caller can add the log entries that show the
// violation.
func (c *Cluster) broken(rule simrule.Rule, m *Member, format string, args ...any) *Violation {
	return c.failAt(rule, m, fmt.Sprintf("member %d ", m.ID)+fmt.Sprintf(format, args...))
}

// failAt is like broken, but does not name the member in the text.
func (c *Cluster) failAt(rule simrule.Rule, m *Member, detail string) *Violation {
	v := &Violation{Rule: rule, Detail: detail, Members: []uint64{m.ID}}
	c.Fail(v)
	return v
}

func (c *Cluster) checkGrowth(m *Member, s, was *raft.BasicStatus) {
	switch {
	case s.Term < was.Term:
		c.broken(simrule.OnlyGrows, m, "lowers its term from %d to %d; a term must never decrease", was.Term, s.Term)
	case s.Commit < was.Commit:
		c.broken(simrule.OnlyGrows, m, "lowers its commit index from %d to %d; a commit index must never decrease", was.Commit, s.Commit)
	case s.Applied < was.Applied:
		c.broken(simrule.OnlyGrows, m, "lowers its applied index from %d to %d; an applied index must never decrease", was.Applied, s.Applied)
	case s.Term == was.Term && was.Vote != raft.None && s.Vote != was.Vote:
		c.broken(simrule.ElectionSafety, m, "votes for both member %d and member %d in term %d", was.Vote, s.Vote, s.Term)
	}
}

// checkCommit checks a member's newly committed entries. They must equal those of other members. If
// the member leads, a quorum must have them on disk, and the last one must be of its own term
// (§5.4.2).
func (c *Cluster) checkCommit(m *Member, s *raft.BasicStatus, from uint64) {
	t := &c.Truth
	known := uint64(len(t.committed))
	for i := from + 1; i <= s.Commit; i++ {
		term, err := m.Node.Term(i)
		if err != nil {
			continue // a snapshot has replaced the entry; applySnapshot checks the snapshot
		}
		switch n := uint64(len(t.committed)); {
		case i >= n:
			*at(&t.committed, i) = committedEntry{term: term, by: s.Term}
			if t.changesConfig(i, term) {
				t.changes = append(t.changes, i)
			}
		case t.committed[i].term != term:
			c.broken(simrule.StateMachineSafety, m, "commits an entry at index %d with term %d, but an entry of term %d is already committed there",
				i, term, t.committed[i].term).at(m, i)
		}
	}
	if s.RaftState != raft.StateLeader && s.Commit >= known && s.Commit > t.bootstrapped {
		c.checkFollowerCommit(m, s, known)
	}
	if s.RaftState == raft.StateLeader {
		// A new leader may have learned its commit index from the answers to its vote requests, or from a hook. Then
		// an earlier leader has committed the entries, perhaps with a quorum of another
		// configuration. checkDurable knows only m's configuration, so skip it in that case.
		learned := m.seen.status.RaftState != raft.StateLeader || c.doing == ActCommitKnown && s.Commit <= t.completeTo(s.Term)
		if !learned || s.Commit >= known {
			c.checkDurable(m, s.Commit)
		}
		if term, err := m.Node.Term(s.Commit); err == nil && term != s.Term && !learned {
			c.broken(simrule.LeaderCompleteness, m, "leads term %d and commits up to index %d, an entry of the earlier term %d; "+
				"a leader may commit such an entry only together with one of its own term (Raft paper, §5.4.2)",
				s.Term, s.Commit, term).at(m, s.Commit)
		}
	}
}

// checkDurable checks that the entries that a leader commits are durable on a quorum.
func (c *Cluster) checkDurable(m *Member, index uint64) {
	term, err := m.Node.Term(index)
	if err != nil {
		return
	}
	c.Mark(marks.CommittedDurableChecked)
	if half, holders := minority(m.Config, func(id uint64) bool {
		f := c.Member(id)
		return f != nil && f.Disk.holds(index, term)
	}); half != nil {
		c.broken(simrule.CommittedIsDurable, m, "commits the entry at index %d (term %d), but only %d of the voters %v have it on disk, "+
			"which is not a majority", index, term, holders, half).at(m, index)
	}
}

func (c *Cluster) checkRole(m *Member, s, was *raft.BasicStatus) {
	switch s.RaftState {
	case raft.StateLeader:
		c.checkLeader(m, s)
	case raft.StatePreCandidate:
		if s.Term != was.Term || s.Vote != was.Vote {
			c.broken(simrule.PreVotePurity, m, "changes its term from %d to %d and its vote from member %d to member %d as a pre-candidate; "+
				"a pre-vote must change neither", was.Term, s.Term, was.Vote, s.Vote)
		}
		c.checkNoConfigGap(m, s)
		c.checkCampaign(m, s, was)
		c.Mark(marks.MemberAskedForPreVotes)
	case raft.StateCandidate:
		c.checkNoConfigGap(m, s)
		c.checkCampaign(m, s, was)
		c.Mark(marks.MemberAskedForVotes)
	case raft.StateFollower:
		if was.RaftState == raft.StateLeader {
			c.Mark(marks.LeaderSteppedDown)
			if !slices.Contains(m.Config.GetVoters(), m.ID) {
				c.Mark(marks.LeaderRemoved)
			}
		}
	}
}

func (c *Cluster) checkAppendOnly(m *Member, s, was *raft.BasicStatus) {
	if was.RaftState == raft.StateLeader && was.Term == s.Term {
		c.Mark(marks.LeaderAppendOnlyChecked)
		term, err := m.Node.Term(was.LastIndex)
		switch {
		case s.LastIndex < was.LastIndex:
			c.broken(simrule.LeaderAppendOnly, m, "truncates its log as the leader of term %d, from index %d to index %d; a leader may only append",
				s.Term, was.LastIndex, s.LastIndex)
		case err == nil && m.seen.lastTerm != 0 && term != m.seen.lastTerm:
			c.broken(simrule.LeaderAppendOnly, m, "replaces an entry as the leader of term %d: index %d had term %d, and now has term %d; "+
				"a leader may only append", s.Term, was.LastIndex, m.seen.lastTerm, term)
		}
	}
	m.seen.lastTerm, _ = m.Node.Term(s.LastIndex)
}

func (c *Cluster) afterStep(m *Member, msg *raftpb.Message, err error) {
	switch msg.Type {
	case raftpb.MsgPreVote:
		c.Mark(marks.PreVotePurityChecked)
		if s, was := m.Node.BasicStatus(), &m.seen.status; s.Term != was.Term || s.Vote != was.Vote {
			c.brokenBy(simrule.PreVotePurity, m, msg, "handles a pre-vote request from member %d by changing its term from %d to %d and its vote "+
				"from member %d to member %d; a pre-vote must change neither", msg.From, was.Term, s.Term, was.Vote, s.Vote)
		}
	case raftpb.MsgVote:
		s, was := m.Node.BasicStatus(), &m.seen.status
		hasVoted := s.Vote == msg.From && s.Term == msg.Term
		hadVoted := was.Vote == msg.From && was.Term == msg.Term
		if hasVoted && !hadVoted {
			c.checkVote(m, msg)
			c.checkVotePromise(m, msg)
			c.checkVoteAgainstLeader(m, msg)
			m.timing.voted, m.timing.votedAt = true, m.ticks
		}
	case raftpb.MsgApp, raftpb.MsgSnap, raftpb.MsgHeartbeat:
		c.checkFollows(m, msg, err)
		c.checkPermit(m, msg)
	case raftpb.MsgReadIndex:
		if c.timed && err == nil && m.seen.status.RaftState == raft.StateLeader {
			c.noteRemoteRead(m, msg)
		}
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNowRefused:
		if c.timed {
			*at(&m.timing.heard, msg.From) = m.ticks
		}
		if err == nil && m.seen.status.RaftState == raft.StateLeader && msg.GetType() != raftpb.MsgTimeoutNowRefused {
			c.checkMatch(m, msg)
		}
	}
}

// checkFollows checks that a member follows the leader of its term after a message from this
// leader, and records the epoch in the message.
func (c *Cluster) checkFollows(m *Member, msg *raftpb.Message, err error) {
	s := m.Node.BasicStatus()
	if err != nil || s.Term != msg.Term {
		return
	}
	if s.Lead != msg.From || s.RaftState != raft.StateFollower {
		c.brokenBy(simrule.LeaderIsFollowed, m, msg, "does not follow member %d, the leader of term %d, after a message from that leader: "+
			"it is a %v with leader %d", msg.From, msg.Term, s.RaftState, s.Lead)
	}
	if c.timed && s.Lead == msg.From {
		m.timing.leaderHeardAt = m.ticks
		c.noteEpoch(m, msg)
	}
}

// checkMatch checks the leader's Progress for the follower that sent msg:
//
//   - Match never decreases.
//   - The follower has acknowledged all entries up to Match.
//   - The appends in flight to the follower are within the limits for their number and size.
func (c *Cluster) checkMatch(m *Member, msg *raftpb.Message) {
	term := m.seen.status.Term
	m.Node.WithProgress(func(pr raft.PeerStatus) {
		if pr.ID != msg.From {
			return
		}
		known := at(&m.seen.matches, pr.ID)
		now := match{term: term, epoch: pr.Epoch, index: pr.Match}
		was := *known
		*known = now
		if was.term == now.term && was.index > 0 {
			c.Mark(marks.OnlyGrowsChecked)
		}
		if pr.Inflight > 1 {
			c.Mark(marks.LimitsChecked)
		}
		sameProgress := was.term == now.term && was.epoch == now.epoch
		if sameProgress && now.index < was.index {
			c.broken(simrule.OnlyGrows, m, "lowers the match index of member %d from %d to %d within one term; a match index must never decrease",
				pr.ID, was.index, now.index)
		}
		if f := c.Member(pr.ID); now != was && pr.Match > 0 && f.ackedTo(term, m.ID, pr.Epoch) < pr.Match {
			v := c.broken(simrule.MatchTruth, m, "records for member %d the match index %d, but that member has acknowledged only index %d to this "+
				"leader since it was added", pr.ID, pr.Match, f.ackedTo(term, m.ID, pr.Epoch))
			v.Members = []uint64{m.ID, pr.ID}
			v.Cells = []Cell{{Member: pr.ID, Index: pr.Match}}
			v.message = selectorOf(msg)
		}
		c.checkInflightLimits(m, &pr)
	})
}

// checkInflightLimits checks the appends in flight to a follower. The last one may exceed the limit of bytes.
func (c *Cluster) checkInflightLimits(m *Member, pr *raft.PeerStatus) {
	largestAppend := max(c.Setup.MaxSizePerMsg, c.Truth.largest)
	tooMany := pr.Inflight > c.Setup.MaxInflightMsgs
	tooLarge := pr.Inflight > 1 && pr.InflightBytes > c.Setup.MaxInflightBytes+largestAppend
	switch {
	case tooMany:
		c.broken(simrule.Limits, m, "has %d appends in flight to member %d, which exceeds MaxInflightMsgs (%d)",
			pr.Inflight, pr.ID, c.Setup.MaxInflightMsgs)
	case tooLarge:
		c.broken(simrule.Limits, m, "has %d bytes in flight to member %d, which exceeds MaxInflightBytes (%d) by more than one append",
			pr.InflightBytes, pr.ID, c.Setup.MaxInflightBytes)
	}
}

func (m *Member) ackedTo(term, to, epoch uint64) uint64 {
	for i := len(m.acks) - 1; i >= 0; i-- {
		if a := &m.acks[i]; a.Term == term && a.To == to && a.epoch == epoch {
			return a.index
		}
	}
	return 0
}

// maxAcks limits the number of Acks that the checks remember for each member. The oldest Acks are
// dropped, because their terms are long over.
const maxAcks = 64

func (m *Member) acknowledged(msg *raftpb.Message, epoch uint64) {
	for i := len(m.acks) - 1; i >= 0; i-- {
		if a := &m.acks[i]; a.Term == msg.Term && a.To == msg.To && a.epoch == epoch && !a.forgotten {
			a.index = max(a.index, msg.Index)
			return
		}
	}
	if len(m.acks) >= maxAcks {
		m.acks = append([]Ack(nil), m.acks[maxAcks/2:]...)
	}
	m.acks = append(m.acks, Ack{Term: msg.Term, To: msg.To, epoch: epoch, index: msg.Index})
}

// checkAcksKept checks that a member still has the entries that it has acknowledged to the leader
// of its term. Only a later leader may remove them.
func (c *Cluster) checkAcksKept(m *Member) {
	for i := range m.acks {
		a, lead := &m.acks[i], c.Member(m.acks[i].To)
		lost := !a.forgotten && a.index > m.Disk.Last() && a.Term == m.Disk.DurableTerm()
		if lost && lead.leadsIn(a.Term) {
			c.broken(simrule.MatchTruth, m, "has lost an acknowledged entry: it acknowledged index %d to member %d in term %d, "+
				"but the log on its disk now ends at index %d", a.index, a.To, a.Term, m.Disk.Last()).at(m, a.index)
		}
	}
}

// checkTerms(m, index) starts its check at entry index-termsLookedAt.
const termsLookedAt = 8

// checkTerms checks that RawNode.Term returns the terms that are on the member's disk. It begins a
// few entries before the given index.
func (c *Cluster) checkTerms(m *Member, index uint64) {
	d := m.Disk
	last := d.Last()
	diskIsCurrent := len(d.Writes) == 0 && m.seen.status.LastIndex == last
	if !diskIsCurrent || d.corrupt != 0 {
		return
	}
	first := max(d.Start.Index+1, index-min(index, termsLookedAt))
	for i := first; i <= last; i++ {
		stored, known := d.termAt(i)
		if term, err := m.Node.Term(i); known && err == nil && term != stored {
			c.broken(simrule.LogMatching, m, "returns a wrong term from RawNode.Term: for index %d it returns term %d, but the entry on its disk has term %d",
				i, term, stored).at(m, i)
		}
	}
}

// contentOf returns a checksum of the terms and indexes of ents, for checkUnchanged.
func contentOf(ents []*raftpb.Entry) (sum uint64) {
	for _, e := range ents {
		sum = sum*31 + e.GetTerm()<<8 + e.GetIndex()
	}
	return sum
}

// checkUnchanged checks that the library has not changed entries since it returned them in a Ready.
// Their checksum must still equal the earlier one, which the caller passes in.
func (c *Cluster) checkUnchanged(m *Member, ents []*raftpb.Entry, was uint64, what string) {
	if contentOf(ents) != was {
		c.broken(simrule.Invariants, m, "has modified the entries of %s after Ready returned them", what)
	}
}

// checkConfiguration checks that a member uses the configuration that results from its applied
// entries.
//
// The check is skipped while a snapshot waits to be applied. During that time, the library ignores
// configuration changes older than the snapshot, even if the member applies them.
func (c *Cluster) checkConfiguration(m *Member) {
	if slices.ContainsFunc(m.Batches, func(b Batch) bool { return b.Snapshot != nil }) {
		return
	}
	got := raftpb.DescribeConfState(m.Node.Status().Config)
	want := raftpb.DescribeConfState(m.Config)
	if got != want {
		c.broken(simrule.ConfigurationSafety, m, "uses the configuration %s, but the entries that it has applied result in %s", got, want)
	}
}

// checkCommitSynced checks a configuration change that Ready returns to be applied. A commit index
// that covers the change must be synced to disk, or be part of a write that will be synced.
//
// Otherwise, after a crash, the member might not know that the change is committed. It would use the
// previous configuration again, and could need the vote of a member that the change has removed.
func (c *Cluster) checkCommitSynced(m *Member, rd *raft.Ready, change uint64) {
	synced := m.Disk.hardSynced.GetCommit() >= change
	syncedByReady := rd.MustSync && rd.HardState.GetCommit() >= change
	if synced || syncedByReady {
		return
	}
	for i := range m.Disk.Writes {
		if w := &m.Disk.Writes[i]; w.sync && w.hard.GetCommit() >= change {
			return
		}
	}
	c.broken(simrule.PromisesAreDurable, m, "returns a Ready that applies the configuration change at index %d, "+
		"before a commit index that covers this change is synced to disk", change)
}

// uncommittedAt returns the total size of the commands in a member's log after its commit index.
func (c *Cluster) uncommittedAt(m *Member) (n uint64) {
	s, known := m.Node.BasicStatus(), c.Truth.known
	for i := s.Commit + 1; i <= s.LastIndex && i < uint64(len(known)); i++ {
		term, err := m.Node.Term(i)
		for _, k := range known[i] {
			if err == nil && k.entry.GetTerm() == term {
				n += uint64(len(k.entry.GetData()))
			}
		}
	}
	return n
}

// checkHeartbeatAnswer checks that a response answers the heartbeat that the member just received.
func (c *Cluster) checkHeartbeatAnswer(m *Member, msg *raftpb.Message) {
	asked := c.stepped
	if asked == nil || asked.Type != raftpb.MsgHeartbeat || asked.From != msg.To {
		return
	}
	if asked.Epoch != msg.Epoch || string(asked.Context) != string(msg.Context) {
		c.brokenBy(simrule.AnswersFit, m, msg, "responds to a heartbeat (epoch %d, context %x) with epoch %d and context %x; the response must echo both",
			asked.Epoch, asked.Context, msg.Epoch, msg.Context)
	}
}
