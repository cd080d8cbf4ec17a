package belonging

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// This file has what a member with a log does so that the leader's loop (converge.go) can see it.

// peers is the state of a member with Config.Peers.
type peers struct {
	list []string // sorted
	// logged are the members' addresses after the last change. left are those that members have moved away from, since
	// each last had an address of its own.
	logged map[uint64]string
	left   []string
	// destination is the address that a call of Move has given to this member since its start, or "".
	destination string
	// supplanted holds, for a voter, the last tick at which a stranger has claimed its address. It only
	// serves to explain errors.
	supplanted map[uint64]uint64
	// These explain a stray, on either side (stray.go). The keys of occupants are addresses.
	other     otherBootstrap
	occupants map[string]occupant
}

// membersChanged renews what follows from the members and the Config alone.
func (s *State) membersChanged() {
	m := s.world.Members()
	s.bootstrappedAlone = s.bootstrappedAlone && len(m.Conf.GetVoters()) <= 1
	if m.IsSpent(s.self()) && m.Stays[s.self()] >= s.stay {
		s.phase = Leaving
	}
	s.misplaced = s.isMisplaced()
	s.doubled = s.peers != nil && slices.ContainsFunc(ids(m.Addresses), m.SharesAddress)
	if s.peers != nil {
		s.peers.noteMoves(m.Addresses, s.doubled)
	}
	if s.survey != nil {
		clear(s.survey.sightings) // each step needs its own
	}
}

// noteMoves renews logged and left.
func (p *peers) noteMoves(addresses map[uint64]string, doubled bool) {
	for _, id := range ids(p.logged) {
		if from, to := p.logged[id], addresses[id]; to != "" && to != from {
			p.left = append(p.left, from)
		}
	}
	p.logged = addresses
	if !doubled {
		p.left = nil
	}
}

// noteDestination is called before membersChanged, if an operator has moved a member. If that is this one, it keeps running
// at its old address until the operator restarts it, and must not ask to be listed there again. But it may have been
// restarted at a third address already.
func (s *State) noteDestination(moved uint64) {
	if s.peers != nil && moved == s.self() && !s.misplaced {
		s.peers.destination = s.world.Members().Addresses[moved]
	}
}

// isMisplaced reports whether the log should get the address from this member's Config. An address can be written
// in several ways, so a difference is not enough. The address must be among the Peers. Or this member is the
// only voter, and the logged address is from before a recovery, or has no port.
func (s *State) isMisplaced() bool {
	m := s.world.Members()
	own := s.configured[s.self()]
	logged := m.Addresses[s.self()]
	switch {
	case logged == "" || own == "" || logged == own || !s.mayList(own):
		return false
	case s.peers != nil && slices.Contains(s.peers.list, own):
		return logged != s.peers.destination
	}
	onlyVoter := slices.Equal(m.Conf.GetVoters(), []uint64{s.self()})
	predatesRecovery := s.recovery != nil && s.recovery.address == logged
	return onlyVoter && (!s.world.Dialable(logged) || predatesRecovery)
}

// mayList reports whether the log may get an address from a Config or a greeting.
func (s *State) mayList(address string) bool {
	return s.world.Dialable(address) && s.world.Members().Fits(address)
}

// askToMove is called at each tick.
func (s *State) askToMove() {
	if lead := s.world.Leader(); s.misplaced && lead.ID != 0 && !lead.IsSelf {
		s.send(lead.ID, wire.FrameAddMe, wire.Numbers{})
	}
}

// identifyPeers asks who answers at the other Peers. A member does that regularly while it has no leader.
func (s *State) identifyPeers() {
	if s.peers == nil {
		return
	}
	for _, address := range s.peers.list {
		if address != s.configured[s.self()] {
			s.do(Identify{Address: address})
		}
	}
}

// lookFor is called with each introduction that a running member gets. The greeting of a host without a stored
// directory id changes no address. So if this member knows that host by another address, it asks who answers at the new one.
func (s *State) lookFor(f *wire.Frame) {
	if s.mayHaveMoved(f.From, f.Remote.Address) {
		s.do(Identify{Address: f.Remote.Address})
	}
}

// mayHaveMoved reports whether a new member may be known by another address than this expected one. That includes
// one that no log names: this member may have met it while both were new.
func (s *State) mayHaveMoved(id uint64, address string) bool {
	m := s.world.Members()
	named := cmp.Or(m.Addresses[id], m.Removed[id], s.configured[id])
	if s.peers == nil || id == 0 {
		return false
	}
	isNew := s.world.DirOf(id) == ""
	return isNew && named != address && s.expects(address)
}

// identified handles the result of an action Identify, on a member that takes part. So members find each
// other although all have moved.
func (s *State) identified(address string, there Identity) {
	if s.peers != nil && there.ID != 0 && s.isMember(there.ID) && s.world.DirOf(there.ID) != "" {
		s.do(Reach{Addresses: map[uint64]string{there.ID: address}}) // its directory id is checked there
		if s.isHalfAdded() {
			s.introduceTo(there.ID)
		}
	}
	if s.mayHaveMoved(there.ID, address) {
		s.do(Reach{Addresses: map[uint64]string{there.ID: address}})
	}
	s.sighted(address, there)
}

// noteSupplanted is called with each introduction that a running member gets.
func (s *State) noteSupplanted(f *wire.Frame) {
	p, m := s.peers, s.world.Members()
	if p == nil {
		return
	}
	maps.DeleteFunc(p.supplanted, func(id, _ uint64) bool { return !m.IsVoter(id) })
	for _, id := range membersAt(m.Addresses, f.Remote.Address) {
		if id != f.From && !m.IsVoter(f.From) {
			p.supplanted[id] = s.world.Now()
		}
	}
}
