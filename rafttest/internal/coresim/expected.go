package coresim

import (
	"slices"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// checkChange checks that a configuration change leads to the right configuration.
func (c *Cluster) checkChange(m *Member, cc raftpb.ConfChangeI, conf *raftpb.ConfState) {
	got := raftpb.DescribeConfState(conf)
	want := raftpb.DescribeConfState(expectedConfig(m.Config, cc.AsV2()))
	if got != want {
		c.broken(simrule.ConfigurationSafety, m, "applies the configuration change %s to %s and gets %s, but must get %s",
			raftpb.DescribeConfChange(cc), raftpb.DescribeConfState(m.Config), got, want)
	}
	for _, id := range m.Config.GetLearners() {
		if slices.Contains(conf.GetVoters(), id) {
			c.Mark(marks.LearnerPromoted)
		}
	}
	if len(conf.GetVotersOutgoing()) > 0 {
		c.Mark(marks.JointConfigurationEntered)
	}
}

// expectedConfig returns the configuration to which a legal change leads. It does not use the
// library's code, so that the checks can find mistakes in that code.
func expectedConfig(before *raftpb.ConfState, cc *raftpb.ConfChangeV2) *raftpb.ConfState {
	next := &raftpb.ConfState{
		Voters: slices.Clone(before.GetVoters()), Learners: slices.Clone(before.GetLearners()),
	}
	if len(before.GetVotersOutgoing()) > 0 { // the joint configuration ends: demoted voters become learners
		next.Learners = append(next.Learners, before.GetLearnersNext()...)
		return ordered(next)
	}
	if len(cc.GetChanges()) > 1 || cc.GetTransition() != raftpb.ConfChangeTransitionAuto {
		next.VotersOutgoing = slices.Clone(before.GetVoters())
		next.AutoLeave = cc.GetTransition() != raftpb.ConfChangeTransitionJointExplicit
	}
	for _, change := range cc.GetChanges() {
		expectChange(next, change)
	}
	return ordered(next)
}

// expectChange applies a change of one member. The change puts this member into at most one of the
// sets Voters, Learners and LearnersNext. It leaves VotersOutgoing as it is.
func expectChange(next *raftpb.ConfState, change *raftpb.ConfChangeSingle) {
	id := change.GetNodeId()
	if change.GetType() == raftpb.ConfChangeUpdateNode {
		return
	}
	without := func(ids []uint64) []uint64 {
		return slices.DeleteFunc(ids, func(x uint64) bool { return x == id })
	}
	next.Voters = without(next.Voters)
	next.Learners = without(next.Learners)
	next.LearnersNext = without(next.LearnersNext)
	switch {
	case change.GetType() == raftpb.ConfChangeAddNode:
		next.Voters = append(next.Voters, id)
	case change.GetType() == raftpb.ConfChangeRemoveNode:
	case slices.Contains(next.VotersOutgoing, id):
		next.LearnersNext = append(next.LearnersNext, id) // the member votes until the joint configuration ends
	default:
		next.Learners = append(next.Learners, id)
	}
}

func ordered(cs *raftpb.ConfState) *raftpb.ConfState {
	for _, ids := range [][]uint64{cs.Voters, cs.VotersOutgoing, cs.Learners, cs.LearnersNext} {
		slices.Sort(ids)
	}
	return cs
}
