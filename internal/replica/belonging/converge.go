package belonging

import (
	"slices"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// Rule 10: the leader compares the members in its log with who answers, and takes one step towards them. It
// remembers no plan. Each step follows from the present state, so it does not matter if an event is missed, or if
// the leader changes. A step is what an operator could do with Move, Add, Replace or Remove, and the engine
// checks it in the same way. requests.go has what the leader knows of other hosts.
//
// A member is displaced if the leader does not hear it, but hears another one with its address.

// displacedTicks is how long a displaced member may take to appear at another address, if no new one needs its place.
const displacedTicks = 20 * ElectionTicks

// mayHaveStep reports, cheaply, whether converge has anything to look at.
func (s *State) mayHaveStep() bool { return s.misplaced || s.doubled || s.survey != nil }

// converge takes the next step. ready is a candidate whose machine has just reported the state, or 0.
func (s *State) converge(ready uint64) {
	if !s.world.Leader().IsSelf {
		s.survey = nil
		return
	}
	s.forgetOldNews()
	if !s.leadsWithAllMembers() || s.world.Progress().Changing {
		return
	}
	_ = s.correctAddress() || s.dropCandidate() || s.promote(ready) || s.addApplicant() || s.removeDisplaced()
}

// stepIsDue reports whether the loop has work now, or will have it if only time passes.
func (s *State) stepIsDue() bool {
	return s.misplaced || s.survey != nil || s.world.Members().AwaitsPromotion() ||
		s.doubled && s.world.Leader().IsSelf && (!s.knowsWhoRuns() || s.contested() != "" ||
			s.surplus() != 0 || slices.ContainsFunc(s.displaced(), s.world.Members().IsJoiner))
}

// Delays reports whether this leader must not accept a change yet: a new member must not get an address that
// is about to be corrected.
func (s *State) Delays(change *raftpb.ConfChangeV2) bool {
	ofOther := func(c *raftpb.ConfChangeSingle) bool { return c.NodeId != s.self() }
	return s.misplaced && len(s.world.Members().Addresses) == 1 && slices.ContainsFunc(change.GetChanges(), ofOther)
}

// correctAddress logs the address at which a member runs.
func (s *State) correctAddress() (proposed bool) {
	m := s.world.Members()
	move := func(id uint64, address string) bool {
		details := membership.ChangeDetails{Addresses: map[uint64]string{id: address}}
		return s.propose(membership.Change(raftpb.ConfChangeUpdateNode, id, details), id, "a member has a new address", "id", id, "address", address)
	}
	if s.misplaced {
		return move(s.self(), s.configured[s.self()])
	}
	for _, r := range s.survey.sorted() {
		if m.Knows(r.id) && (r.proven || s.isThere(r)) {
			return move(r.id, r.address)
		}
	}
	return false
}

// dropCandidate gives up a candidate at whose address a member answers, as when its predecessor is back.
func (s *State) dropCandidate() (proposed bool) {
	m := s.world.Members()
	for _, id := range s.displaced() {
		if !m.IsJoiner(id) {
			continue
		}
		if there, fresh := s.look(m.Addresses[id]); fresh && there.ID != 0 && there.ID != id {
			return s.remove(id, id, "cancelling the addition of a member, because a different member responds at its address")
		}
	}
	return false
}

// promote ends the addition of a candidate. If the member that it would replace is back, one of them has to move or go first.
func (s *State) promote(id uint64) (proposed bool) {
	m := s.world.Members()
	if !m.IsJoiner(id) {
		return false
	}
	if former := m.Candidates[id]; s.doubled && m.SharesAddress(former) && s.runs(former) {
		s.declined(id, errPredecessorRuns)
		return false
	}
	return s.propose(m.Completion(id), id, "a new member has caught up", "id", id)
}

// addApplicant adds a new member that has asked for it. It takes the place and the role of the member with
// its address, or else of a displaced one. If several members have that address, all but one are removed first.
func (s *State) addApplicant() (proposed bool) {
	m := s.world.Members()
	for _, r := range s.survey.sorted() {
		if m.Knows(r.id) || !s.hasRoomFor(r) || !s.isThere(r) {
			continue
		}
		if s.IsSplit() { // it might replace the recovered member, and so choose a history in the operator's stead
			s.obstruct(r, s.Split())
			continue
		}
		there := membersAt(m.Addresses, r.address)
		if i := slices.IndexFunc(there, m.IsJoiner); i >= 0 || len(there) > 1 {
			gone := there[max(i, 0)]
			r.nonVoter, r.heir = r.nonVoter || m.Voteless[gone], true
			return s.remove(gone, r.id, "removing a member, because a new one has its address")
		}
		former := s.predecessor(there)
		kind, details := m.Addition(r.id, r.address, former, r.nonVoter || m.NonVoter(former))
		return s.propose(membership.Change(kind, r.id, details), r.id, "adding a member that has asked to join", "id", r.id, "address", r.address, "replaces", former)
	}
	return false
}

// hasRoomFor reports whether no member that has the address of an applicant may be running.
func (s *State) hasRoomFor(r *request) bool {
	there := membersAt(s.world.Members().Addresses, r.address)
	if i := slices.IndexFunc(there, s.runs); i >= 0 {
		s.obstruct(r, addressInUse(there[i], r.address))
		return false
	}
	if address := s.contested(); address != "" && len(there) == 0 { // it may have to take the place of one of them
		s.obstruct(r, addressContested(address))
		return false
	}
	displacesNone := len(there) == 0 && !s.doubled
	return s.knowsWhoRuns() || displacesNone
}

// predecessor returns the member that an applicant replaces, or 0. there are the members with its address.
func (s *State) predecessor(there []uint64) uint64 {
	m := s.world.Members()
	for _, id := range slices.Concat(there, s.displaced()) {
		if !m.IsJoiner(id) && (!m.Replaces(id) || slices.Contains(there, id)) {
			return id
		}
	}
	return 0
}

// removeDisplaced removes a member for which no address has been left for displacedTicks ticks.
func (s *State) removeDisplaced() (proposed bool) {
	id := s.surplus()
	if id == 0 || s.IsSplit() || s.ticksAsSurplus(id) < displacedTicks {
		return false
	}
	return s.remove(id, id, "removing a member that no longer has an address in Config.Peers: "+
		"other members are running at all of those addresses")
}

// surplus returns a displaced member if members run at all Peers, and otherwise 0. The Peers may lack the addresses that
// Add has named, so an address that a member has just left must be taken too.
func (s *State) surplus() uint64 {
	m, displaced := s.world.Members(), s.displaced()
	isVacant := func(address string) bool { return !slices.ContainsFunc(membersAt(m.Addresses, address), s.runs) }
	displaced = slices.DeleteFunc(displaced, m.Replaces)
	if len(displaced) == 0 || slices.ContainsFunc(s.peers.list, isVacant) || slices.ContainsFunc(s.peers.left, isVacant) {
		return 0
	}
	return displaced[0]
}

// displaced returns the displaced members by ascending id.
func (s *State) displaced() []uint64 {
	if !s.doubled || !s.knowsWhoRuns() {
		return nil
	}
	m := s.world.Members()
	return slices.DeleteFunc(ids(m.Addresses), func(id uint64) bool {
		return s.runs(id) || !slices.ContainsFunc(membersAt(m.Addresses, m.Addresses[id]), s.runs)
	})
}

// contested returns an address of several members that the leader still hears, or "". All but one of them
// are about to move, or to be displaced.
func (s *State) contested() string {
	m, taken := s.world.Members(), map[string]bool{}
	for _, id := range ids(m.Addresses) {
		if address := m.Addresses[id]; s.runs(id) {
			if taken[address] {
				return address
			}
			taken[address] = true
		}
	}
	return ""
}

func (s *State) runs(id uint64) bool { return id == s.self() || s.world.Hears(id) }

// knowsWhoRuns reports whether this leader has had the time to hear all members.
func (s *State) knowsWhoRuns() bool { return s.world.Now() >= s.world.Leader().Since+ElectionTicks }

func (s *State) remove(id, sakeOf uint64, text string) bool {
	return s.propose(membership.Change(raftpb.ConfChangeRemoveNode, id, membership.ChangeDetails{}), sakeOf, text, "id", id, "address", s.world.Members().Addresses[id])
}

// propose takes a step, and returns true.
func (s *State) propose(change *raftpb.ConfChangeV2, sakeOf uint64, text string, args ...any) bool {
	s.do(Propose{Change: change, For: sakeOf, Line: Log{Text: text, Args: args}})
	return true
}
