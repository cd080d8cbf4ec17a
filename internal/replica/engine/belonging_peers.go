package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// With Config.Peers, a new member asks the leader of a running cluster to add it. The leader then does
// what an operator would do with Add, Replace or Remove, and Group.judge checks it in the same way.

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

const (
	// A new member repeats its questions every ElectionTicks ticks, and is forgotten after applicantTicks.
	applicantTicks = 3 * ElectionTicks
	mostApplicants = 32
)

// identify asks for the id of the host at an address.
func (e *Engine) identify(address string) {
	e.out.Effects = append(e.out.Effects, Identify{Address: address})
}

// identifyPeers is repeated while a new member waits, because a peer may lose its disk meanwhile.
func (g *Group) identifyPeers() {
	if r := g.belonging.joining.roster; r != nil {
		for _, address := range r.peers {
			if address != r.own {
				g.engine.identify(address)
			}
		}
	}
}

// identifySender spares a new member the wait for the next round when a peer has started.
func (g *Group) identifySender(f *wire.Frame) {
	r, address := g.belonging.joining.roster, f.Remote.Address
	if r != nil && f.Kind == wire.FrameIntroduction && address != r.own && slices.Contains(r.peers, address) && r.found[address].ID != f.From {
		g.engine.identify(address)
	}
}

// Identified handles the end of an effect Identify.
func (e *Engine) Identified(address string, there Identity) {
	for _, g := range slices.Clone(e.order) {
		p, a := g.belonging.peers, g.belonging.joining
		switch {
		case p == nil:
		case a == nil && p.applicants[address] != nil:
			g.checkApplicant(address, there)
		case a == nil && there.Address == address && g.members.Addresses[there.ID] != "" && e.dirOf(there.ID) != "":
			e.out.Effects = append(e.out.Effects, HostsNamed{Addresses: map[uint64]string{there.ID: address}}) // its directory id is checked there
		case a != nil && a.identified(address, there):
			g.belonging.configured = a.members
			g.introduceAgain()
			e.touch(g)
		}
	}
}

// askToBeAdded asks the sender of an answer to add this new member, if that is due.
func (g *Group) askToBeAdded(w *answer) {
	if a := g.belonging.joining; a != nil && g.err == nil && a.turnsTo(w) {
		buf := g.engine.out.Frames.to(wire.Route{Host: w.from.ID})
		*buf = wire.AppendNumbers(*buf, wire.Target{Group: g.id, Cluster: w.Cluster}, wire.FrameAddMe, wire.Numbers{})
	}
}

// askedToAdd handles a FrameAddMe. Any host can claim any address, so the leader first looks there.
func (g *Group) askedToAdd(f *wire.Frame) {
	p, address := g.belonging.peers, f.Remote.Address
	if p == nil || !g.leader.isSelf || f.Cluster == 0 || f.Cluster != g.belonging.cluster || g.members.knows(f.From) || !g.engine.dialable(address) {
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
		a.askedAt = g.engine.now
	}
	g.wake()
	g.engine.identify(address)
}

// knows reports whether an id is that of a member or of a former one.
func (m *Membership) knows(id uint64) bool {
	_, present := m.Addresses[id]
	_, spent := m.Removed[id]
	return present || spent
}

// checkApplicant compares an applicant with the host at its address.
func (g *Group) checkApplicant(address string, there Identity) {
	a := g.belonging.peers.applicants[address]
	switch a.found = there.ID == a.id; {
	case there.ID == 0:
		g.obstruct(a, address, fmt.Sprintf("the leader cannot reach it at %s (%s)", address, there.Trouble))
	case !a.found:
		g.obstruct(a, address, fmt.Sprintf("the leader finds member %d at %s: give each member its own Address", there.ID, address))
	}
}

// obstruct notes why an applicant is not added, and logs that once.
func (g *Group) obstruct(a *applicant, address, why string) {
	if why != a.obstacle && why != "" {
		g.logger.Info("a new member is not added yet", "id", a.id, "address", address, "why", why)
	}
	a.obstacle = why
}

// tickApplicants is called at each tick. It proposes the next change that an applicant needs.
func (g *Group) tickApplicants() {
	p := g.belonging.peers
	if !p.hasApplicants() {
		return
	}
	maps.DeleteFunc(p.applicants, func(_ string, a *applicant) bool {
		return !g.leader.isSelf || g.engine.now >= a.askedAt+applicantTicks || g.members.knows(a.id)
	})
	if g.applying.term < g.rn.BasicStatus().Term {
		return // this leader may not know all members yet
	}
	for _, address := range slices.Sorted(maps.Keys(p.applicants)) {
		if a := p.applicants[address]; a.found {
			g.obstruct(a, address, g.makeRoom(a, address))
		}
	}
}

// makeRoom proposes to add an applicant, in place of the member with its address if there is one. A
// candidate at that address has lost its disk, too, and is removed first. The result says why the
// applicant must wait, unless it is only for a moment.
func (g *Group) makeRoom(a *applicant, address string) (obstacle string) {
	var former, candidate uint64
	for _, id := range membersAt(g.members.Addresses, address) {
		switch _, adding := g.members.Candidates[id]; {
		case g.engine.now < g.leader.selfSince+ElectionTicks:
			return "" // a new leader does not know yet which members are running
		case id == g.engine.self || g.hears(id):
			return fmt.Sprintf("member %d has the address %s, and has just been heard. If it runs elsewhere, call Move for it", id, address)
		case adding:
			candidate = id
		default:
			former = id
		}
		a.nonVoter = a.nonVoter || g.members.NonVoter(id)
	}
	kind, details := g.members.Addition(a.id, address, former, a.nonVoter)
	if candidate != 0 {
		kind, details = raftpb.ConfChangeRemoveNode, ChangeDetails{}
	}
	c, err := NewChange(kind, cmp.Or(candidate, a.id), details)
	if err != nil {
		return err.Error()
	}
	switch refused := g.proposeOwn(c.change); {
	case refused == tryAgain:
	case refused != accepted:
		return refused.Error()
	case candidate != 0:
		g.logger.Info("removing a member that was being added, because another one has its address now", "id", candidate, "address", address)
	default:
		g.logger.Info("adding a member that has asked for it", "id", a.id, "address", address, "replaces", former)
	}
	return ""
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
func (g *Group) noteSupplanted(f *wire.Frame) {
	p := g.belonging.peers
	if p == nil {
		return
	}
	maps.DeleteFunc(p.supplanted, func(id, _ uint64) bool { return !g.members.isVoter(id) })
	for _, id := range membersAt(g.members.Addresses, f.Remote.Address) {
		if id != f.From && !g.members.isVoter(f.From) {
			p.supplanted[id] = g.engine.now
		}
	}
}

// lostMajority returns advice if so many voters seem to have lost their disks that the others are no
// majority. Otherwise it returns "".
func (g *Group) lostMajority() string {
	p, voters := g.belonging.peers, g.members.Conf.GetVoters()
	if p == nil || g.leader.id != raft.None {
		return ""
	}
	lost := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool {
		at, claimed := p.supplanted[id]
		return !claimed || g.engine.now >= at+applicantTicks
	})
	if len(lost) == 0 || 2*len(lost) < len(voters) {
		return ""
	}
	return fmt.Sprintf("the cluster has no majority, because new members wait at the addresses of %d of its %d voters. %s", len(lost), len(voters), recoverAdvice)
}

// isHealing reports whether this member with Config.Peers is still being added. Its calls wait meanwhile: no call of
// Add tells the operator when it counts, and an answer would suggest that the next member may be taken down.
func (g *Group) isHealing() bool {
	self, m := g.engine.self, g.members
	return g.belonging.peers != nil && !g.leader.isSelf && (m.Adding(self) || m.Addresses[self] == "")
}

// followPeers is called every ElectionTicks ticks. It lets a cluster follow new addresses in Config.Peers. A member
// without a leader looks for the others there. A member with a leader proposes its own new address, once.
func (g *Group) followPeers() {
	p, e := g.belonging.peers, g.engine
	if p == nil || g.isRemoved() {
		return
	}
	own, logged := g.belonging.configured[e.self], g.members.Addresses[e.self]
	switch s := g.rn.BasicStatus(); {
	case g.leader.id == raft.None && e.now >= g.leader.since+2*ElectionTicks:
		for _, address := range p.list {
			if address != own {
				e.identify(address)
			}
		}
	case g.leader.id == raft.None || g.applying.term < s.Term || g.applying.index < s.Commit:
	case !p.moved && logged != "" && logged != own && slices.Contains(p.list, own):
		p.moved = true
		g.proposeAddress(own)
	}
}
