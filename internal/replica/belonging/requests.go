package belonging

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// With a FrameAddMe, a host asks the leader to list it at the address in its greeting. It repeats that until it is
// listed there. A host that is no member yet is an applicant. Only the stored directory of a member may ask for an
// address that the leader does not expect. Any other host waits there until Add names it.

// wantsNoVote is the number in the FrameAddMe of a member with Config.NonVoter.
const wantsNoVote = 1

const (
	mostRequests = 32
	// sightingTicks is how long a step may rely on who has answered at an address.
	sightingTicks = 2
)

// survey is what a leader knows for converge. All of it expires, and a leader that has none is at ease.
type survey struct {
	requests  map[uint64]*request
	sightings map[string]*sighting
	// surplus is the last result of State.surplus. It has been so from the tick surplusSince to surplusAt.
	surplus, surplusSince, surplusAt uint64
}

type request struct {
	id       uint64
	address  string
	at       uint64 // the tick at which it was last repeated
	proven   bool   // it comes from the stored directory of a member
	nonVoter bool
	heir     bool   // the leader has removed a member at its address to make room for it
	obstacle string // why it is not granted
}

// A sighting is the last question who answers at an address.
type sighting struct {
	askedAt uint64
	there   Identity
	until   uint64 // the first tick at which there no longer counts, or 0 before the answer
}

// surveyed returns the survey, allocating it if nil.
func (s *State) surveyed() *survey {
	if s.survey == nil {
		s.survey = &survey{requests: map[uint64]*request{}, sightings: map[string]*sighting{}}
	}
	return s.survey
}

// sorted returns the requests by ascending id.
func (v *survey) sorted() (all []*request) {
	if v == nil {
		return nil
	}
	for _, id := range ids(v.requests) {
		all = append(all, v.requests[id])
	}
	return all
}

// of returns the request of a host, or nil.
func (v *survey) of(id uint64) *request {
	if v == nil {
		return nil
	}
	return v.requests[id]
}

// requested handles a FrameAddMe.
func (s *State) requested(f *wire.Frame) {
	if !s.mayRequest(f) {
		return
	}
	earlier := s.survey.of(f.From)
	r := earlier
	if r == nil || r.address != f.Remote.Address {
		r = &request{id: f.From, address: f.Remote.Address, nonVoter: f.Numbers[0] == wantsNoVote}
	}
	r.at = s.world.Now()
	r.proven = f.Known
	if !s.mayGrant(r) {
		s.reportUnlisted(r) // it takes no room in the survey, and wakes no group
		return
	}
	v := s.surveyed()
	if earlier == nil && len(v.requests) >= mostRequests && !f.Known {
		return
	}
	if r != earlier {
		v.requests[f.From] = r
		delete(v.sightings, r.address)
	}
	s.do(Wake{})
	s.converge(0)
}

// mayRequest reports whether this leader considers a FrameAddMe. Only a leader with Peers takes applicants.
func (s *State) mayRequest(f *wire.Frame) bool {
	m := s.world.Members()
	switch {
	case !s.world.Leader().IsSelf || f.Cluster != s.cluster:
		return false
	case !s.mayList(f.Remote.Address) || m.IsSpent(f.From):
		return false
	case m.Knows(f.From):
		if moved := m.Addresses[f.From] != f.Remote.Address; !moved {
			return false
		}
		return f.Known || m.IsJoiner(f.From) && s.world.DirOf(f.From) == ""
	}
	return s.peers != nil && s.cluster != 0
}

// mayGrant reports whether a host may get the address that it asks for.
func (s *State) mayGrant(r *request) bool {
	return r.proven && s.world.Members().Knows(r.id) || r.heir || s.expects(r.address)
}

// expects reports whether an address is among the Peers of this member, or is that of a member.
func (s *State) expects(address string) bool {
	return s.peers != nil && slices.Contains(s.peers.list, address) || len(membersAt(s.world.Members().Addresses, address)) > 0
}

// forgetOldNews drops the requests that are granted, not repeated or no longer expected, and the survey if nothing is left.
func (s *State) forgetOldNews() {
	v := s.survey
	m := s.world.Members()
	now := s.world.Now()
	if v == nil {
		return
	}
	maps.DeleteFunc(v.requests, func(id uint64, r *request) bool {
		return now >= r.at+answerTicks || m.Addresses[id] == r.address || m.IsSpent(id) || !s.mayGrant(r)
	})
	maps.DeleteFunc(v.sightings, func(_ string, seen *sighting) bool { return now >= max(seen.askedAt+ElectionTicks, seen.until) })
	if now >= v.surplusAt+ElectionTicks {
		v.surplus = 0
	}
	if len(v.requests)+len(v.sightings) == 0 && v.surplus == 0 {
		s.survey = nil
	}
}

// look returns who answers at an address, if that was found out just now. It asks at most once in ElectionTicks ticks.
func (s *State) look(address string) (there Identity, fresh bool) {
	v := s.surveyed()
	seen := v.sightings[address]
	if seen == nil {
		v.sightings[address] = &sighting{askedAt: s.world.Now()}
		s.do(Identify{Address: address})
		return Identity{}, false
	}
	return seen.there, s.world.Now() < seen.until
}

// sighted handles the answer to the question of look.
func (s *State) sighted(address string, there Identity) {
	if s.survey != nil {
		s.survey.sightings[address] = &sighting{askedAt: s.world.Now(), there: there, until: s.world.Now() + sightingTicks}
		s.converge(0)
	}
}

// isThere reports whether a host answers at the address that it claims. Any host can claim any address.
func (s *State) isThere(r *request) bool {
	there, fresh := s.look(r.address)
	if fresh && there.ID != r.id {
		s.obstruct(r, notFound(r.address, there))
	}
	return fresh && there.ID == r.id
}

// ticksAsSurplus notes a result of State.surplus, and returns for how long that has been the same.
func (s *State) ticksAsSurplus(id uint64) uint64 {
	v, now := s.surveyed(), s.world.Now()
	if v.surplus != id {
		v.surplus, v.surplusSince = id, now
	}
	v.surplusAt = now
	return now - v.surplusSince
}

// obstruct notes why a request is not granted, and logs that once.
func (s *State) obstruct(r *request, why string) {
	if why != r.obstacle {
		s.log(slog.LevelInfo, "a new member cannot be added yet", "id", r.id, "address", r.address, "why", why)
	}
	r.obstacle = why
}

// declined handles a step that cannot be taken for the sake of a host.
func (s *State) declined(id uint64, why error) {
	if r := s.survey.of(id); r != nil {
		s.obstruct(r, why.Error())
		return
	}
	s.do(Log{Text: "a membership change has to wait", Args: []any{"id", id, "why", why}, Rare: true})
}
