package belonging

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
)

// This file leads a member from the phase New to Member. enrolment.go has the decisions.

// answerTicks is how long the answer of a host counts, unless it is repeated.
const answerTicks = 3 * ElectionTicks

func (s *State) start(how Entrance) {
	s.configured, s.ofHost = how.Members, how.OfHost
	alone := len(how.Members) == 1 && !how.Join
	var r *roster
	if len(how.Peers) > 0 {
		r = &roster{own: how.Members[s.self()], peers: how.Peers, nonVoter: how.NonVoter, since: s.world.Now(), found: map[string]Identity{}}
		s.peers = &peers{list: how.Peers, supplanted: map[uint64]uint64{}, occupants: map[string]occupant{}}
		alone = alone && len(r.peers) == 1 && r.listsSelf()
	}
	switch record := s.world.Record(); {
	case record != nil && record.Refused != "":
		s.end(record.refusal())
	case record != nil:
		s.recovery = recoveryIn(record, s.self())
		s.stay = record.Stay
		s.begin(record.Lineage)
	case how.Former != nil && how.Trace.Removals == 0:
		s.takePart(membership.Lineage{Founders: how.Former})
	case alone && !how.NeedsRequest && s.world.Claim().stands(s.world.Now()):
		s.disown(s.world.Claim().why)
	default:
		s.phase, s.bootstrappedAlone = Asking, alone
		s.enrolment = &enrolment{
			self:    s.self(),
			group:   s.world.Group(),
			dirID:   s.world.Self().DirID,
			contact: s.world.Contact,
			members: how.Members,
			join:    how.Join,
			drawn:   how.Drawn,
			trace:   how.Trace,
			key:     s.key,
			answers: map[uint64]*answer{},
			roster:  r,
			unasked: how.NeedsRequest,
			unfit:   how.Unfit,
		}
		s.identifyPeers()
		s.enrolment.follow(nil)
		s.introduceAgain()
	}
}

// takePart starts this member, and stores a Record so that a restart needs no new enrolment.
func (s *State) takePart(l membership.Lineage) {
	store := Store{Record: &Record{Lineage: l}}
	if a := s.enrolment; a != nil {
		if w := a.newest(); w != nil {
			s.stay = w.Offered
			store.Resumed = a.trace.resumed(w)
		}
		store.Record.Stay = s.stay
		store.Record.Removals = a.trace.Removals
	}
	s.do(store)
	if store.Resumed != nil {
		l.Founders = nil // it gets its log from the leader, even if it was a founder
	}
	s.begin(l)
}

func (s *State) begin(l membership.Lineage) {
	s.phase = Member
	s.enrolment = nil
	s.beganAt = s.world.Now()
	s.cluster = l.Cluster
	s.key = cmp.Or(l.Key, s.key)
	s.membersChanged()
	s.do(Begin{Founders: l.Founders})
}

func (s *State) tickWithoutLog() {
	if !s.isPeriodic() {
		return
	}
	s.enrolment.overdue, s.enrolment.welcomed = true, nil
	if why := s.WaitsFor(); why != "" && s.world.Now() >= s.world.Leader().Since+2*ElectionTicks {
		s.do(Log{Level: slog.LevelWarn, Text: "this member cannot take part in the cluster yet", Args: []any{"why", why}, Rare: true})
	}
	s.identifyPeers()
	s.introduceAgain()
}

// introduceAgain repeats the introduction of a new member, because messages may be lost, and the
// other members may change. It forgets answers that were not repeated.
func (s *State) introduceAgain() {
	a, now := s.enrolment, s.world.Now()
	maps.DeleteFunc(a.answers, func(_ uint64, w *answer) bool { return now >= w.at+answerTicks })
	s.decide()
	if s.enrolment == nil {
		return
	}
	s.do(Reach{Addresses: a.others})
	for _, id := range ids(a.others) {
		s.introduceTo(id)
	}
}

// askAgain is called when there is a new connection with a host, which may have missed the introduction.
func (s *State) askAgain(host uint64) {
	a := s.enrolment
	a.welcomed.Remove(host)
	w := a.answers[host]
	agreed := w != nil && a.proposal != 0 && w.Cluster == a.proposal && w.Key == a.key
	asked := a.others[host] != ""
	if asked && !agreed {
		s.introduceTo(host)
	}
}

// decide acts on the answers so far.
func (s *State) decide() {
	a := s.enrolment
	v := a.evaluate()
	if v.refusedBy != 0 {
		s.end(fmt.Errorf("%w: member %d already knows this member as a voter or initial member, but the local data "+
			"directory holds neither votes nor a Raft log, so this member may have lost its data", base.ErrIdentity, v.refusedBy))
		return
	}
	s.phase, a.agreed = v.phase(a.self), nil
	if v.admitted != nil && v.proposal != 0 {
		a.agreed = &v
	}
	if v.proposal != a.proposal || v.key > a.key {
		a.proposal = v.proposal
		a.key = max(a.key, v.key)
		a.hasProposed = a.hasProposed || v.proposal != 0
		s.welcomeAll()
	}
	if len(v.members) > 0 {
		s.askMembers(v.members)
	}
	stored := s.storeDirs(0, v.dirs)
	if !stored || v.admitted == nil {
		return
	}
	if len(v.members) > 0 {
		s.doubts().named = ids(v.members)
	}
	s.takePart(*v.admitted)
}

// askMembers asks the members of a running cluster from now on.
func (s *State) askMembers(members map[uint64]string) {
	a := s.enrolment
	asked := a.others
	a.follow(members)
	if maps.Equal(asked, a.others) {
		return
	}
	s.do(Reach{Addresses: a.others})
	for _, id := range ids(a.others) {
		if asked[id] == "" {
			s.introduceTo(id)
		}
	}
}

// welcomeAll tells the other new members that the answer of this one has changed.
func (s *State) welcomeAll() {
	for _, id := range ids(s.enrolment.answers) {
		if w := s.enrolment.answers[id]; !w.Begun {
			s.welcome(id, w.from.DirID)
		}
	}
}

func (s *State) receivedWithoutLog(f *wire.Frame) {
	a := s.enrolment
	if f.Kind == wire.FrameIntroduction {
		if s.isOfInitialMember(f) {
			if a.welcomed.Has(f.From) {
				return
			}
			a.welcomed.Add(f.From)
		}
		s.welcome(f.From, string(f.Data))
		s.identifySender(f)
	}
	switch {
	case f.Kind == wire.FrameRemoved && a.trace.Removals > 0: // it waits to be added again
	case f.Kind == wire.FrameRemoved && a.others[f.From] != "" && s.isProven(f):
		s.removal = &removal{settled: true} // without a log, it is of no use to the voters
		s.end(base.ErrRemoved)
	case f.Kind == wire.FrameWelcome:
		s.answered(f)
	case a.answers[f.From] == nil || f.Cluster != 0:
		s.askBack(f.From) // the sender may have missed the introduction, or has news
	}
}

// isOfInitialMember reports whether a frame comes from a new member with which this one is about to found a group.
func (s *State) isOfInitialMember(f *wire.Frame) bool {
	a := s.enrolment
	return f.Cluster == 0 && a.roster == nil && a.running == nil && a.members[f.From] != "" && s.isProven(f)
}

// answered handles a welcome for a member without a log.
func (s *State) answered(f *wire.Frame) {
	a, w := s.enrolment, s.readWelcome(f)
	asked := a.others[f.From] != ""
	if w == nil {
		return
	}
	if w.Applied < w.Since {
		return // its sender still replays the members from before a recovery
	}
	if asked && !s.isProven(f) {
		return
	}
	if !asked && !a.welcomes(w) {
		return
	}
	runsUnlisted := w.Begun && a.members[f.From] == ""
	if runsUnlisted && a.running != nil && !a.running.Same(w.Lineage) {
		return // the running cluster has added a member of another one
	}
	former := w.Members[a.self] != "" && (a.trace.forbids(w) || a.trace.tookPart() && slices.Contains(w.Voters, a.self))
	if former {
		delete(w.Members, a.self)
	}
	a.answers[f.From] = &answer{welcome: *w, from: f.Remote, at: s.world.Now(), former: former}
	if w.Begun && (!a.trace.tookPart() || w.Members[a.self] != "") { // after a recovery, the former cluster may still answer
		chosen := cmp.Or(a.newest(), a.answers[f.From])
		a.running = &membership.Lineage{Founders: chosen.Founders, Cluster: chosen.Cluster}
	}
	s.decide()
	if s.enrolment != nil {
		s.askToBeListed()
	}
}

// identifySender spares a new member the wait for the next round when a peer has started.
func (s *State) identifySender(f *wire.Frame) {
	r, address := s.enrolment.roster, f.Remote.Address
	isOtherPeer := r != nil && address != r.own && slices.Contains(r.peers, address)
	if isOtherPeer && r.found[address].ID != f.From {
		s.do(Identify{Address: address})
	}
}

// foundPeer notes who has answered at an address in Peers.
func (s *State) foundPeer(address string, there Identity) {
	a := s.enrolment
	if a.roster == nil {
		return
	}
	if changed := a.identified(address, there); changed {
		s.configured = a.members
		s.welcomeAll()
		s.introduceAgain()
	}
}

// IsBeingAdded reports whether this member with Config.Peers is still being added. Its calls wait meanwhile: no call of
// Add tells the operator when it counts, and an answer would suggest that the next member may be taken down.
func (s *State) IsBeingAdded() bool { return s.peers != nil && s.isHalfAdded() }

// isHalfAdded reports whether the addition of this member has not ended, as far as it knows.
func (s *State) isHalfAdded() bool {
	m := s.world.Members()
	return !s.world.Leader().IsSelf && (m.Adding(s.self()) || m.Addresses[s.self()] == "")
}
