package sim

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// changing reports whether a configuration change may be in progress.
func (s *simulation) changing() bool {
	lead := s.c.Leader()
	return lead == nil || s.c.Truth.LastChange(s.c.Truth.Commit()) > lead.Applied
}

// change proposes a configuration change at the leader or, sometimes, at another member.
//
// Half of the changes use ProposeConfChangeIn. Of these, half are proposed at a random member, which
// may be a follower. This tests a forwarded change that reaches the leader in a later term.
func (s *simulation) change() {
	bound := s.events % 2
	m := s.c.Leader()
	if m == nil || s.rng.IntN(8) == 0 || s.events%4 == 1 {
		m = s.anyUp()
	}
	if m == nil {
		return
	}
	conf := m.Config
	cc := &raftpb.ConfChangeV2{}
	if len(conf.GetVotersOutgoing()) == 0 {
		n := 1
		if s.rng.IntN(3) == 0 {
			n += s.rng.IntN(3)
			cc.Transition = raftpb.ConfChangeTransition(s.rng.IntN(3))
			if s.rng.IntN(3) == 0 {
				cc.Changes = s.drawReplacements(conf)
				n = 0
			}
		}
		for range n {
			if change := s.drawChange(conf); change != nil {
				cc.Changes = append(cc.Changes, change)
			}
		}
		if len(cc.Changes) == 0 {
			return
		}
	}
	s.do(&coresim.Action{Kind: coresim.ActChange, Member: m.ID, Change: cc, N: bound})
	s.c.Mark(marks.ConfigurationChangeProposed)
}

func (s *simulation) drawChange(conf *raftpb.ConfState) *raftpb.ConfChangeSingle {
	all := slices.Concat(conf.GetVoters(), conf.GetLearners())
	if len(all) == 0 {
		return nil
	}
	for _, id := range conf.GetVoters() {
		if s.c.Member(id).Lost {
			return &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: id}
		}
	}
	add := raftpb.ConfChangeAddNode
	if s.rng.IntN(2) == 0 {
		add = raftpb.ConfChangeAddLearnerNode
	}
	switch s.rng.IntN(5) {
	case 0:
		return &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: all[s.rng.IntN(len(all))]}
	case 1: // promote or demote a member, update its address, or change nothing
		if s.rng.IntN(3) == 0 {
			add = raftpb.ConfChangeUpdateNode
		}
		return &raftpb.ConfChangeSingle{Type: add, NodeId: all[s.rng.IntN(len(all))]}
	case 2: // add a removed member again, unless its disk is lost
		for _, m := range s.c.Members {
			if m.Started && !m.Lost && !coresim.InConfig(conf, m.ID) && len(all) < coresim.MaxMembers {
				return &raftpb.ConfChangeSingle{Type: add, NodeId: m.ID}
			}
		}
	}
	if id := uint64(len(s.c.Members)) + 1; len(all) < coresim.MaxMembers-2 && id <= coresim.MaxIDs {
		return &raftpb.ConfChangeSingle{Type: add, NodeId: id}
	}
	return &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: all[s.rng.IntN(len(all))]}
}

// drawReplacements draws new voters that replace some old ones, if there are ids left.
func (s *simulation) drawReplacements(conf *raftpb.ConfState) (changes []*raftpb.ConfChangeSingle) {
	voters := slices.Clone(conf.GetVoters())
	next := uint64(len(s.c.Members)) + 1
	room := min(coresim.MaxMembers-len(voters)-len(conf.GetLearners()), coresim.MaxIDs-int(next), len(voters))
	if room < 1 {
		return nil
	}
	s.rng.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	for i := range 1 + s.rng.IntN(room) {
		changes = append(changes,
			&raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeId: next + uint64(i)},
			&raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: voters[i]})
	}
	return changes
}

// Configured is called when a member has applied a configuration. It plans the start of the new
// members. If the leader has applied a joint configuration, Configured sometimes also cuts the links
// between the old and the new voters.
func (s *simulation) Configured(m *coresim.Member) {
	s.pendingStarts = append(s.pendingStarts, m.Config)
	leadsJoint := s.c.Leader() == m && len(m.Config.GetVotersOutgoing()) > 0
	if leadsJoint && !s.calm && s.chance(s.faults.Partition/4) {
		s.partHalves(m)
		s.noteLinks()
	}
}

// startAdded starts the members that the configurations in pendingStarts have added. Such a member
// is either new, or was removed earlier.
func (s *simulation) startAdded() {
	for len(s.pendingStarts) > 0 {
		conf := s.pendingStarts[0]
		s.pendingStarts = s.pendingStarts[1:]
		for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
			if id == uint64(len(s.c.Members))+1 {
				s.do(&coresim.Action{Kind: coresim.ActStart, Member: id})
				s.c.Mark(marks.MemberJoined)
			} else if m := s.c.Member(id); m != nil && m.Removed && !m.Lost {
				s.bringBack(m)
			}
		}
	}
}

// bringBack starts a removed member that was added again. If MayBeEmptied allows it, the member
// gets an empty disk in half of the cases.
func (s *simulation) bringBack(m *coresim.Member) {
	s.c.Mark(marks.MemberRemovedAndAddedAgain)
	if s.rng.IntN(2) == 0 || !s.c.MayBeEmptied(m) {
		s.restart(m)
		return
	}
	s.do(&coresim.Action{Kind: coresim.ActRestart, Member: m.ID, N: coresim.RestartEmpty})
	s.c.Mark(marks.MemberCameBackEmpty)
	if s.c.Setup.DropEpoch != 0 && !s.calm {
		s.repeatOldMessages(m.ID)
	}
}

// repeatOldMessages copies the delayed appends, heartbeats and acknowledgements of a member that has
// returned with an empty disk. So they arrive while it catches up, when they can do most harm.
func (s *simulation) repeatOldMessages(id uint64) {
	for _, p := range slices.Clone(s.c.InFlight) {
		switch m := p.Message; m.Type {
		case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgAppResp:
			if m.To == id || m.From == id {
				s.copyLater(p)
			}
		}
	}
}

// stopRemoved stops the removed members once the leader reports that the configuration without them
// is settled. docs/core/configuration-changes.md does not allow stopping them earlier.
func (s *simulation) stopRemoved() {
	lead, n := s.c.Leader(), len(s.c.Truth.Configs)
	if n == 0 || lead == nil {
		return
	}
	newestIsSettled := lead.Status().ConfigSettled && lead.Applied >= s.c.Truth.Configs[n-1].Index
	if !newestIsSettled {
		return
	}
	conf := s.c.Newest()
	if stopped := s.c.StopOutsiders(conf, s.Request); stopped {
		s.addAgain(conf)
	}
}

// addAgain sometimes proposes to add back a member that was just removed and stopped. This tests
// the case in which the member gets old messages from before its removal.
func (s *simulation) addAgain(conf *raftpb.ConfState) {
	lead, configs := s.c.Leader(), s.c.Truth.Configs
	size := len(conf.GetVoters()) + len(conf.GetVotersOutgoing()) + len(conf.GetLearners())
	if s.calm || lead == nil || size >= coresim.MaxMembers {
		return
	}
	for _, m := range s.c.Members {
		justRemoved := m.Removed && !m.Lost && m.RemovedAt == configs[len(configs)-1].Index
		if justRemoved && s.rng.IntN(2) == 0 {
			s.do(&coresim.Action{
				Kind:   coresim.ActChange,
				Member: lead.ID,
				Change: &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{
					{Type: raftpb.ConfChangeAddNode, NodeId: m.ID},
				}},
			})
			return
		}
	}
}
