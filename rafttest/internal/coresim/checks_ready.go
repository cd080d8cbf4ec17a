package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

func (c *Cluster) checkReady(m *Member, rd *raft.Ready) {
	if len(rd.Entries) > 0 {
		c.checkEntries(m, rd.Entries)
	}
	h := rd.HardState
	newTermOrVote := h != nil && (h.Term != m.seen.hard.GetTerm() || h.Vote != m.seen.hard.GetVote())
	if newTermOrVote && !rd.MustSync {
		c.broken(simrule.PromisesAreDurable, m, "returns a Ready that changes its term or vote (term %d, vote for member %d), but does not set MustSync",
			h.Term, h.Vote)
	}
	if !rd.MustSync && (len(rd.Entries) > 0 || rd.Snapshot != nil) {
		c.broken(simrule.PromisesAreDurable, m, "returns a Ready with entries or a snapshot, but does not set MustSync")
	}
	if rd.HardState != nil {
		m.seen.hard = rd.HardState
	}
	if rd.Snapshot != nil {
		m.seen.applyingIndex = rd.Snapshot.GetMetadata().GetIndex()
	}
	c.checkApplyLimit(m, rd.CommittedEntries)
	c.checkEntriesToApply(m, rd)
}

// checkEntriesToApply checks that the committed entries of a Ready are in order and on the member's disk.
func (c *Cluster) checkEntriesToApply(m *Member, rd *raft.Ready) {
	for _, e := range rd.CommittedEntries {
		switch {
		case e.GetIndex() != m.seen.applyingIndex+1:
			c.broken(simrule.StateMachineSafety, m, "returns a Ready that applies index %d right after index %d; committed entries must be consecutive",
				e.GetIndex(), m.seen.applyingIndex)
		case !m.Disk.holds(e.GetIndex(), e.GetTerm()):
			c.broken(simrule.CommittedIsDurable, m, "returns a Ready that applies index %d (term %d), but that entry is not on its disk yet",
				e.GetIndex(), e.GetTerm()).at(m, e.GetIndex())
		}
		m.seen.applyingIndex = e.GetIndex()
		if e.GetType() != raftpb.EntryNormal {
			c.checkCommitSynced(m, rd, e.GetIndex())
		}
	}
}

// checkEntries checks entries before they are written. They must follow each other without gaps,
// and equal the entries that other members wrote with the same index and term.
func (c *Cluster) checkEntries(m *Member, ents []*raftpb.Entry) {
	prev, _ := m.Node.Term(ents[0].GetIndex() - 1)
	c.Mark(marks.LogMatchingChecked)
	if ents[0].GetIndex() <= m.seen.status.LastIndex && m.seen.status.RaftState == raft.StateFollower {
		c.Mark(marks.DivergedLogRepaired)
	}
	for i, e := range ents {
		if i > 0 && e.GetIndex() != ents[i-1].GetIndex()+1 {
			c.broken(simrule.LogMatching, m, "returns a Ready that writes index %d right after index %d; entries must be consecutive",
				e.GetIndex(), ents[i-1].GetIndex())
		}
		if e.GetTerm() < prev {
			c.broken(simrule.LogMatching, m, "returns a Ready that writes index %d with term %d after an entry of term %d; terms in a log must never decrease",
				e.GetIndex(), e.GetTerm(), prev)
		}
		c.checkBoundTerm(m, e)
		if other, contradicts := c.Truth.note(e, prev); contradicts {
			c.broken(simrule.LogMatching, m, "writes an entry at index %d and term %d that conflicts with an earlier one: "+
				"%q after an entry of term %d, instead of %q after an entry of term %d",
				e.GetIndex(), e.GetTerm(), e.GetData(), prev, other.entry.GetData(), other.prevTerm).at(m, e.GetIndex())
		}
		if e.GetType() != raftpb.EntryNormal {
			c.checkOneChange(m, e)
		}
		prev = e.GetTerm()
	}
}

// checkOneChange checks that a leader appends no configuration change while another is pending.
func (c *Cluster) checkOneChange(m *Member, e *raftpb.Entry) {
	s := m.Node.BasicStatus()
	if s.RaftState != raft.StateLeader || e.GetTerm() != s.Term {
		return
	}
	for i := s.Applied + 1; i < e.GetIndex(); i++ {
		if term, err := m.Node.Term(i); err == nil && c.Truth.changesConfig(i, term) {
			c.broken(simrule.ConfigurationSafety, m, "proposes a configuration change at index %d before it has applied the one at index %d; "+
				"only one change may be pending", e.GetIndex(), i).at(m, i, e.GetIndex())
		}
	}
}

// checkSent checks a message before it is sent. For example, if the message promises a term, a vote
// or entries, these must be on disk.
func (c *Cluster) checkSent(m *Member, msg *raftpb.Message) {
	switch msg.Type {
	case raftpb.MsgProp:
		c.Mark(marks.ProposalForwarded)
		if msg.Term == 0 { // only proposals from RawNode.ProposeIn have a term
			return
		}
	case raftpb.MsgReadIndex:
		if c.timed {
			c.checkReadKey(m, msg)
		}
	case raftpb.MsgTransferLeader:
		if !m.timing.transferRequested(msg.From) {
			c.brokenBy(simrule.TransfersSucceed, m, msg, "asks member %d to transfer leadership to member %d, but no caller has requested that",
				msg.To, msg.From)
		}
		return
	case raftpb.MsgPreVoteResp:
		if asked := c.stepped; !msg.Reject && asked != nil && asked.Type == raftpb.MsgPreVote {
			c.checkVote(m, asked)
			c.checkVoteAgainstLeader(m, asked)
		}
		return
	case raftpb.MsgPreVote:
		return
	}
	c.checkSentInTerm(m, msg)
}

// checkSentInTerm checks a message that carries the present term of its sender.
func (c *Cluster) checkSentInTerm(m *Member, msg *raftpb.Message) {
	d := m.Disk
	c.Mark(marks.PromisesAreDurableChecked)
	if msg.Term > d.DurableTerm() {
		c.brokenBy(simrule.PromisesAreDurable, m, msg, "sends %v in term %d before that term is durable: its disk has term %d",
			msg.Type, msg.Term, d.DurableTerm())
	}
	switch msg.Type {
	case raftpb.MsgVote:
		if d.vote() != m.ID {
			c.brokenBy(simrule.PromisesAreDurable, m, msg, "requests votes in term %d before its vote for itself is durable: "+
				"its disk has a vote for member %d", msg.Term, d.vote())
		}
		c.noteVote(m, msg, m.ID)
	case raftpb.MsgVoteResp:
		if !msg.Reject && (d.vote() != msg.To || d.DurableTerm() != msg.Term) {
			c.brokenBy(simrule.PromisesAreDurable, m, msg, "grants member %d its vote in term %d before that vote is durable: "+
				"its disk has a vote for member %d in term %d", msg.To, msg.Term, d.vote(), d.DurableTerm())
		}
		if !msg.Reject {
			c.noteVote(m, msg, msg.To)
		}
	case raftpb.MsgAppResp:
		if !msg.Reject {
			c.checkAck(m, msg)
		}
	case raftpb.MsgApp:
		c.checkAppend(m, msg)
	case raftpb.MsgSnap:
		c.checkSnapshot(m, msg.Snapshot)
		if c.timed {
			at(&m.timing.windows, msg.To).giveUp()
		}
	case raftpb.MsgTimeoutNow:
		c.checkTransferTarget(m, msg)
		if c.timed {
			m.timing.timeoutNowTo = msg.GetTo()
			m.timing.timeoutNowTerm = msg.GetTerm()
		}
	case raftpb.MsgHeartbeatResp:
		c.checkHeartbeatAnswer(m, msg)
		m.heartbeatAnswered(msg)
	case raftpb.MsgReadIndexResp:
		*m.timing.remoteReads(msg.Term)--
		c.checkReadConfirmed(m, msg)
	}
}

func (c *Cluster) brokenBy(rule simrule.Rule, m *Member, msg *raftpb.Message, format string, args ...any) *Violation {
	v := c.broken(rule, m, format, args...)
	v.message = selectorOf(msg)
	return v
}

// checkAck checks that acknowledged entries are on the member's disk, and equal to the leader's.
func (c *Cluster) checkAck(m *Member, msg *raftpb.Message) {
	m.acknowledged(msg, c.epochOfAck(msg))
	if msg.Index > m.Disk.Last() {
		c.brokenBy(simrule.MatchTruth, m, msg, "acknowledges index %d to member %d, but the log on its disk ends at index %d",
			msg.Index, msg.To, m.Disk.Last()).at(m, msg.Index)
		return
	}
	lead := c.Member(msg.To)
	if !lead.leadsIn(msg.Term) {
		return
	}
	c.Mark(marks.MatchTruthChecked)
	mine, known := m.Disk.termAt(msg.Index)
	theirs, err := lead.Node.Term(msg.Index)
	switch {
	case msg.Index > lead.seen.status.LastIndex:
		c.brokenBy(simrule.MatchTruth, m, msg, "acknowledges index %d to member %d, but the log of that leader ends at index %d",
			msg.Index, msg.To, lead.seen.status.LastIndex)
	case known && err == nil && mine != theirs:
		v := c.brokenBy(simrule.MatchTruth, m, msg, "acknowledges index %d to member %d, but its entry there has term %d, and the leader's has term %d",
			msg.Index, msg.To, mine, theirs)
		v.Cells = []Cell{{Member: m.ID, Index: msg.Index}, {Member: lead.ID, Index: msg.Index}}
	}
}

// checkAppend checks that an append is a part of the leader's log, and respects the limits.
func (c *Cluster) checkAppend(m *Member, msg *raftpb.Message) {
	if term, err := m.Node.Term(msg.Index); err == nil && term != msg.LogTerm {
		c.brokenBy(simrule.LogMatching, m, msg, "sends an append with prevLogIndex %d and prevLogTerm %d, but that entry has term %d in its log",
			msg.Index, msg.LogTerm, term)
	}
	for i, e := range msg.Entries {
		if e.GetIndex() != msg.Index+1+uint64(i) {
			c.brokenBy(simrule.LogMatching, m, msg, "sends index %d at position %d of an append with prevLogIndex %d; the entries must be consecutive",
				e.GetIndex(), i+1, msg.Index)
		}
	}
	if c.doing == ActFetched {
		c.checkFetchedAppend(m, msg)
	}
	if n := len(msg.Entries); n > 1 && uint64(raftpb.EntriesSize(msg.Entries)) > c.Setup.MaxSizePerMsg {
		c.brokenBy(simrule.Limits, m, msg, "sends an append with %d entries (%d bytes), which exceeds MaxSizePerMsg (%d)",
			n, raftpb.EntriesSize(msg.Entries), c.Setup.MaxSizePerMsg)
	}
	if c.timed && len(msg.Entries) > 0 {
		c.checkWindow(m, msg)
	}
}

// checkSnapshot checks that a snapshot holds committed state.
func (c *Cluster) checkSnapshot(m *Member, s *raftpb.Snapshot) {
	meta, t := s.GetMetadata(), &c.Truth
	i := meta.GetIndex()
	switch {
	case i > t.Commit():
		c.broken(simrule.StateMachineSafety, m, "has a snapshot at index %d, but only entries up to index %d are committed", i, t.Commit())
	case t.committed[i].term != meta.GetTerm() && t.committed[i].term != 0:
		c.broken(simrule.StateMachineSafety, m, "has a snapshot with term %d at index %d, but the committed entry there has term %d",
			meta.GetTerm(), i, t.committed[i].term)
	}
	if cfg := t.configAt(i); cfg != nil && cfg.text != raftpb.DescribeConfState(meta.GetConfState()) {
		c.broken(simrule.ConfigurationSafety, m, "has a snapshot at index %d with the configuration %s, but the configuration at that index is %s",
			i, raftpb.DescribeConfState(meta.GetConfState()), cfg.text)
	}
}

// checkApply checks that a member applies entries in order, and only committed ones.
func (c *Cluster) checkApply(m *Member, e *raftpb.Entry) {
	t, i := &c.Truth, e.GetIndex()
	c.Mark(marks.StateMachineSafetyChecked)
	switch {
	case i != m.Applied+1:
		c.broken(simrule.StateMachineSafety, m, "applies index %d right after index %d; entries must be applied consecutively", i, m.Applied)
	case i > t.Commit() || t.committed[i].term != e.GetTerm():
		c.broken(simrule.StateMachineSafety, m, "applies an entry of term %d at index %d, but no entry of that term is committed there",
			e.GetTerm(), i).at(m, i)
	}
}

// checkConfig checks the configuration that a member has just applied:
//
//   - It equals the configuration that other members got at the same index.
//   - Each of its quorums shares a member with each quorum of the previous configuration.
func (c *Cluster) checkConfig(m *Member, index uint64) {
	t := &c.Truth
	text := raftpb.DescribeConfState(m.Config)
	before := t.configAt(index)
	if before != nil && before.Index == index {
		c.Mark(marks.ConfigurationSafetyChecked)
		if before.text != text {
			c.broken(simrule.ConfigurationSafety, m, "applies the configuration change at index %d and gets %s, but another member got %s",
				index, text, before.text)
		}
		return
	}
	if n := len(t.Configs); n > 0 && t.Configs[n-1].Index > index {
		return // a snapshot let another member skip this configuration, and a later one is already recorded
	}
	t.Configs = append(t.Configs, config{Index: index, text: text, State: m.Config})
	if index > t.bootstrapped && before != nil && !quorumsMeet(before.State, m.Config) {
		c.broken(simrule.ConfigurationSafety, m, "applies the configuration change at index %d from %s to %s, "+
			"but a majority of the one need not overlap a majority of the other", index, before.text, text)
	}
}

// quorumsMeet reports whether each quorum of a shares a member with each quorum of b.
func quorumsMeet(a, b *raftpb.ConfState) bool {
	ids := slices.Concat(a.Voters, a.VotersOutgoing, b.Voters, b.VotersOutgoing)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	for set := range 1 << len(ids) {
		if isQuorum(a, ids, set) && isQuorum(b, ids, ^set) {
			return false
		}
	}
	return true
}

// isQuorum reports whether a set of members is a quorum: a majority or, in a joint configuration, a
// majority of each half. Bit i of set stands for ids[i].
func isQuorum(cs *raftpb.ConfState, ids []uint64, set int) bool {
	half, _ := minority(cs, func(id uint64) bool { return set&(1<<slices.Index(ids, id)) != 0 })
	return half == nil
}

// minority finds a set of voters that lacks a majority. It tries Voters, then VotersOutgoing, and
// counts the ids for which the given function returns true. It returns the first set without a
// majority, and the count in that set. If both sets have a majority, it returns nil.
func minority(cs *raftpb.ConfState, counts func(id uint64) bool) (half []uint64, n int) {
	for _, half := range [2][]uint64{cs.GetVoters(), cs.GetVotersOutgoing()} {
		n := 0
		for _, id := range half {
			if counts(id) {
				n++
			}
		}
		if len(half) > 0 && n <= len(half)/2 {
			return half, n
		}
	}
	return nil, 0
}
