package schedule

import (
	"math/bits"
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// If a schedule has at most this many members, Shrink tries every way to keep only a few of them.
const mostForSubsets = 5

// Two members are removed at once only from schedules with fewer actions than this.
const mostForPairsOfMembers = 2000

// fewMembers removes members, with all their actions. In a small cluster, it first tries subsets of
// one, two or three members. If no subset breaks the rule, or the cluster is larger, it removes one
// or two members at a time.
func (sh *shrinker) fewMembers() {
	n := sh.best.members()
	if n <= mostForSubsets {
		for keep := 1; keep < int(n)-1; keep++ {
			if sh.keepMembers(n, keep) {
				return
			}
		}
	}
	for id := n; id > 0; id-- {
		if sh.try(sh.best.withoutMember(id)) || sh.mergeMember(id) {
			continue
		}
		for other := id - 1; other > 0 && len(sh.best.Actions) < mostForPairsOfMembers && !sh.done(); other-- {
			if sh.try(sh.best.withoutMember(id).withoutMember(other)) {
				id--
			}
		}
	}
}

// mergeMember removes a member, and lets another one perform its actions.
func (sh *shrinker) mergeMember(id uint64) bool {
	for other := range sh.best.members() {
		other++
		if other != id && sh.try(sh.best.merging(id, other)) {
			return true
		}
	}
	return false
}

// keepMembers tries to shrink the schedule from n members to keep members. It tries every subset of
// that size. In each attempt, all client requests go to a single member of the subset.
func (sh *shrinker) keepMembers(n uint64, keep int) bool {
	for set := range uint64(1) << n {
		if bits.OnesCount64(set) != keep || sh.done() {
			continue
		}
		for asked := uint64(1); asked <= n; asked++ {
			if set&(1<<(asked-1)) == 0 {
				continue
			}
			c := sh.best.asking(asked)
			for id := n; id > 0; id-- {
				if set&(1<<(id-1)) == 0 {
					c = c.withoutMember(id)
				}
			}
			if sh.try(c) {
				return true
			}
		}
	}
	return false
}

// asking returns a copy of the schedule in which all proposals, reads and changes go to member id.
func (s *Schedule) asking(id uint64) *Schedule {
	return s.filtered(func(a *coresim.Action) bool {
		if a.Kind == coresim.ActPropose || a.Kind == coresim.ActRead || a.Kind == coresim.ActChange {
			a.Member = id
		}
		return true
	})
}

// members returns the number of members that a schedule needs.
func (s *Schedule) members() uint64 {
	n := uint64(s.Setup.Members)
	for i := range s.Actions {
		if s.Actions[i].Kind == coresim.ActStart {
			n = max(n, s.Actions[i].Member)
		}
	}
	return n
}

// withoutMember returns the schedule without a member. Higher ids decrease by one.
func (s *Schedule) withoutMember(id uint64) *Schedule {
	return s.merging(id, 0)
}

// merging returns a copy of the schedule in which one member, given by id, is removed. The argument
// into is the member that takes over its actions; if into is 0, these actions are dropped. All ids
// above the removed one decrease by one.
func (s *Schedule) merging(id, into uint64) *Schedule {
	r := renaming{gone: id, into: into}
	founder := id <= uint64(s.Setup.Members) && s.Setup.Members > 1
	if founder {
		r.shift = 1 // the member's bootstrap entry disappears from the log
	}
	c := s.filtered(r.action)
	if founder {
		c.Setup.Members--
	}
	c.Impaired = nil
	for _, imp := range s.Impaired {
		if r.id(&imp.Member) {
			c.Impaired = append(c.Impaired, imp)
		}
	}
	return c
}

// renaming adapts actions to the removal of a member.
type renaming struct {
	gone  uint64 // the id of the removed member
	into  uint64 // the member that takes over its actions, or 0 if they are removed
	shift uint64 // all log indexes decrease by this number
}

// id renumbers *id. It returns false if *id is 0, or if *id is r.gone and r.into is 0.
func (r renaming) id(id *uint64) bool {
	if *id == r.gone {
		*id = r.into
	}
	if *id == 0 {
		return false
	}
	if *id > r.gone {
		*id--
	}
	return true
}

func (r renaming) action(a *coresim.Action) bool {
	switch a.Kind {
	case coresim.ActDeliver, coresim.ActDrop, coresim.ActDuplicate:
		m := &a.Message
		m.Index -= min(r.shift, m.Index)
		m.Commit -= min(r.shift, m.Commit)
		m.Digest = 0
		return r.id(&m.From) && r.id(&m.To) && m.From != m.To
	}
	if a.Member != 0 && !r.id(&a.Member) {
		return false
	}
	if a.Target != 0 && !r.id(&a.Target) {
		return false
	}
	if a.Change == nil || len(a.Change.Changes) == 0 {
		return true
	}
	a.Change = r.change(a.Change)
	return len(a.Change.Changes) > 0
}

func (r renaming) change(cc *raftpb.ConfChangeV2) *raftpb.ConfChangeV2 {
	renamed := &raftpb.ConfChangeV2{Transition: cc.GetTransition(), Context: slices.Clone(cc.GetContext())}
	for _, one := range cc.Changes {
		id := one.GetNodeId()
		if r.id(&id) {
			renamed.Changes = append(renamed.Changes, &raftpb.ConfChangeSingle{Type: one.GetType(), NodeId: id})
		}
	}
	return renamed
}
