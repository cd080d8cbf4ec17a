package belonging

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// With Config.Peers, a new member asks the leader of a running cluster to add it. The leader then does
// what an operator would do with Add, Replace or Remove, and the engine checks it in the same way.

// peers is the state of a member with Config.Peers.
type peers struct {
	list []string // sorted
	// applicants are the new members that have asked this leader to add them, by address.
	applicants map[string]*applicant
	// supplanted holds, for a voter, the last tick at which a stranger has claimed its address. It only
	// serves to explain errors.
	supplanted map[uint64]uint64
	moved      bool // followPeers has proposed the address of this member
}

type applicant struct {
	id       uint64
	askedAt  uint64
	found    bool   // this host has found the applicant at its address
	nonVoter bool   // a member with its address has had no vote
	obstacle string // why it is not added
}

const mostApplicants = 32

func (s *State) identified(address string, there Identity) {
	switch p := s.peers; {
	case p == nil:
	case p.applicants[address] != nil:
		s.checkApplicant(address, there)
	case there.Address == address && s.world.Members().Addresses[there.ID] != "" && s.world.DirOf(there.ID) != "":
		s.do(Reach{Addresses: map[uint64]string{there.ID: address}}) // its directory id is checked there
	}
}

// askedToAdd handles a FrameAddMe. Any host can claim any address, so the leader first looks there.
func (s *State) askedToAdd(f *wire.Frame) {
	p, address := s.peers, f.Remote.Address
	if p == nil || !s.world.Leader().IsSelf || f.Cluster == 0 || f.Cluster != s.cluster || s.world.Members().knows(f.From) || !s.world.Dialable(address) {
		return
	}
	a := p.applicants[address]
	if a == nil && len(p.applicants) >= mostApplicants {
		return
	}
	if a == nil || a.id != f.From && !a.found {
		a = &applicant{id: f.From}
		p.applicants[address] = a
	}
	if a.id == f.From {
		a.askedAt = s.world.Now()
	}
	s.do(Wake{})
	s.do(Identify{Address: address})
}

// checkApplicant compares an applicant with the host at its address.
func (s *State) checkApplicant(address string, there Identity) {
	a := s.peers.applicants[address]
	switch a.found = there.ID == a.id; {
	case there.ID == 0:
		s.obstruct(a, address, fmt.Sprintf("the leader cannot reach it at %s (%s)", address, there.Trouble))
	case !a.found:
		s.obstruct(a, address, fmt.Sprintf("the leader finds member %d at %s: give each member its own Address", there.ID, address))
	}
}

// obstruct notes why an applicant is not added, and logs that once.
func (s *State) obstruct(a *applicant, address, why string) {
	if why != a.obstacle && why != "" {
		s.log(slog.LevelInfo, "a new member is not added yet", "id", a.id, "address", address, "why", why)
	}
	a.obstacle = why
}

func (s *State) declined(id uint64, why error) {
	if s.peers == nil {
		return
	}
	for _, address := range slices.Sorted(maps.Keys(s.peers.applicants)) {
		if a := s.peers.applicants[address]; a.id == id {
			s.obstruct(a, address, why.Error())
		}
	}
}

// tickApplicants is called at each tick. It proposes the next change that an applicant needs.
func (s *State) tickApplicants() {
	p := s.peers
	if !p.hasApplicants() {
		return
	}
	maps.DeleteFunc(p.applicants, func(_ string, a *applicant) bool {
		return !s.world.Leader().IsSelf || s.world.Now() >= a.askedAt+answerTicks || s.world.Members().knows(a.id)
	})
	for _, address := range slices.Sorted(maps.Keys(p.applicants)) {
		if a := p.applicants[address]; a.found && s.leadsWithAllMembers() {
			s.makeRoom(a, address)
		}
	}
}

// makeRoom proposes to add an applicant, in place of the member with its address if there is one. A
// candidate at that address has lost its disk, too, and is removed first.
func (s *State) makeRoom(a *applicant, address string) {
	var former, candidate uint64
	m := s.world.Members()
	for _, id := range membersAt(m.Addresses, address) {
		switch {
		case s.world.Now() < s.world.Leader().Since+ElectionTicks:
			return // a new leader does not know yet which members are running
		case id == s.self() || s.world.Hears(id):
			s.obstruct(a, address, fmt.Sprintf("member %d has the address %s, and has just been heard. If it runs elsewhere, call Move for it", id, address))
			return
		case m.isCandidate(id):
			candidate = id
		default:
			former = id
		}
		a.nonVoter = a.nonVoter || m.NonVoter(id)
	}
	kind, details := m.Addition(a.id, address, former, a.nonVoter)
	line := Log{Text: "adding a member that has asked for it", Args: []any{"id", a.id, "address", address, "replaces", former}}
	if candidate != 0 {
		kind, details = raftpb.ConfChangeRemoveNode, ChangeDetails{}
		line = Log{Text: "removing a member that was being added, because another one has its address now", Args: []any{"id", candidate, "address", address}}
	}
	s.do(Propose{Change: Change(kind, cmp.Or(candidate, a.id), details), For: a.id, Line: line})
}

func (p *peers) hasApplicants() bool { return p != nil && len(p.applicants) > 0 }

// describe completes a welcome for the host `to`.
func (p *peers) describe(w *welcome, to uint64) {
	if p == nil {
		return
	}
	w.Peers = p.list
	for _, address := range slices.Sorted(maps.Keys(p.applicants)) {
		if a := p.applicants[address]; a.id == to {
			w.Obstacle = a.obstacle
		}
	}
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

// followPeers is called every ElectionTicks ticks. It lets a cluster follow new addresses in Config.Peers. A member
// without a leader looks for the others there. A member with a leader proposes its own new address, once.
func (s *State) followPeers() {
	p, lead, progress := s.peers, s.world.Leader(), s.world.Progress()
	if p == nil || s.phase != Member {
		return
	}
	own, logged := s.configured[s.self()], s.world.Members().Addresses[s.self()]
	switch {
	case lead.ID == 0 && s.world.Now() >= lead.Since+2*ElectionTicks:
		s.identifyPeers()
	case lead.ID == 0 || progress.AppliedTerm < progress.Term || progress.Applied < progress.Commit:
	case !p.moved && logged != "" && logged != own && slices.Contains(p.list, own):
		p.moved = true
		s.proposeAddress(own)
	}
}

// followAddress runs once, when this member first leads and knows all members. New members get its
// address from the log. If it is the only voter, and that address is from before a recovery or has no
// port, followAddress proposes the configured one. It only logs other differences, because an address
// can be written in several ways.
func (s *State) followAddress() {
	if s.addressCompared || !s.leadsWithAllMembers() {
		return
	}
	s.addressCompared = true
	m := s.world.Members()
	address, logged, several := s.configured[s.self()], m.Addresses[s.self()], len(m.Conf.GetVoters()) > 1
	switch {
	case address == logged || !s.world.Dialable(address) || s.peers != nil && several && slices.Contains(s.peers.list, address):
	case several || s.world.Dialable(logged) && (s.recovery == nil || s.recovery.address != logged):
		s.log(slog.LevelWarn, "new members may not reach this one", "why", MovedAdvice(logged, address))
	default:
		s.proposeAddress(address)
	}
}

// Delays reports whether this leader must not accept a change yet: a new member must not get an address that
// is about to be corrected.
func (s *State) Delays(*raftpb.ConfChangeV2) bool {
	return !s.addressCompared && len(s.world.Members().Addresses) == 1
}

// Queue: propose a change as a caller would, before all other calls.
type Queue struct{ Change *raftpb.ConfChangeV2 }

func (Queue) isAction() {}

// proposeAddress puts a new address of this member into the log.
func (s *State) proposeAddress(address string) {
	s.do(Queue{Change: Change(raftpb.ConfChangeUpdateNode, s.self(), ChangeDetails{Addresses: map[uint64]string{s.self(): address}})})
	s.log(slog.LevelInfo, "this member has a new address", "address", address)
}
