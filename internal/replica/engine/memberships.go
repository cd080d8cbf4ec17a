package engine

import (
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// memberships caches recent membership values, so that groups with equal members can share one.
type memberships struct {
	newest [16]*membership.Membership
	next   int
	// steps are the latest changes. Groups that are founded together, or replay their logs, all take the same ones.
	steps    [8]membershipStep
	nextStep int
}

// membershipStep is a change of the members, and its result.
type membershipStep struct {
	from, to  *membership.Membership
	index     uint64
	entryType raftpb.EntryType
	data      string
	named     *membership.Lineage
	moved     uint64
}

// noMembers is the membership before the first entry.
var noMembers = &membership.Membership{}

// after returns the result of the change in an entry. conf is the new configuration.
func (s *memberships) after(from *membership.Membership, e *raftpb.Entry, change *raftpb.ConfChangeV2, conf *raftpb.ConfState) (membershipStep, error) {
	for _, step := range s.steps {
		if step.from == from && step.index == e.Index && step.entryType == e.Type && step.data == string(e.Data) {
			return step, nil
		}
	}
	next, err := from.After(change, conf, e.Index)
	if err != nil {
		return membershipStep{}, err
	}
	details, _ := membership.ReadDetails(change.GetContext()) // After has checked the error
	step := membershipStep{from: from, to: s.share(next), index: e.Index, entryType: e.Type, data: string(e.Data), named: details.Named, moved: details.Moved}
	s.steps[s.nextStep] = step
	s.nextStep = (s.nextStep + 1) % len(s.steps)
	return step, nil
}

// share returns a cached membership that is equal to m. If there is none, it caches and returns m.
func (s *memberships) share(m *membership.Membership) *membership.Membership {
	for _, known := range s.newest {
		if known != nil && known.Equal(m) {
			return known
		}
	}
	s.newest[s.next] = m
	s.next = (s.next + 1) % len(s.newest)
	return m
}
