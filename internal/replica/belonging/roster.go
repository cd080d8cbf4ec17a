package belonging

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// With Config.Peers, a new member knows addresses, but no ids. It asks the host at each address for its
// id, and uses the results as others use Config.Members. The rules of admission.go then apply unchanged.

// roster is what a new member has found at the addresses in Config.Peers.
type roster struct {
	own   string
	peers []string // sorted
	// found holds the last host that has answered at each address, and the trouble since then.
	found map[string]Identity
	// former are the hosts whose addresses others have taken. This member may have proposed a cluster with
	// their successors, so it never founds one with them.
	former IDs
}

func (r *roster) listsSelf() bool { return slices.Contains(r.peers, r.own) }

// identified notes the host at an address, and reports whether it is another one than before.
func (a *admission) identified(address string, now Identity) (changed bool) {
	r := a.roster
	before := r.found[address]
	if now.ID == 0 {
		now.ID, now.Address = before.ID, before.Address
	}
	if r.found[address] = now; now.ID == before.ID {
		return false
	}
	if before.ID != 0 {
		r.former.Add(before.ID)
		delete(a.answers, before.ID)
	}
	a.members = map[uint64]string{}
	for _, address := range r.peers {
		if there := r.found[address]; there.ID != 0 && (a.members[there.ID] == "" || there.Address == address) {
			a.members[there.ID] = address
		}
	}
	a.members[a.self] = r.own
	var running map[uint64]string
	if w := a.newest(); w != nil {
		running = w.Members
	}
	a.follow(running)
	return true
}

// incomplete returns why the hosts that were found cannot be the founders, or "".
func (a *admission) incomplete() string {
	r := a.roster
	var missing []string
	for _, address := range r.peers {
		switch there, w := r.found[address], a.answers[r.found[address].ID]; {
		case address == r.own:
		case there.ID == a.self:
			return fmt.Sprintf("%s in Peers leads to this member itself, whose Address is %s. %s", address, r.own, samePeersAdvice)
		case there.ID == 0 && there.Trouble == "":
			missing = append(missing, address)
		case there.ID == 0 || w == nil && there.Trouble != "":
			missing = append(missing, fmt.Sprintf("%s (%s)", address, there.Trouble))
		case there.Address != address:
			return fmt.Sprintf("the member at %s has the Address %s. %s", address, there.Address, samePeersAdvice)
		case r.former.Has(there.ID):
			return fmt.Sprintf("the member at %s has had another directory for a while: restart this member", address)
		case w != nil && len(w.Peers) == 0:
			return fmt.Sprintf("the member at %s has ID and Members in its Config: give all founders Address and Peers, or none", address)
		case w != nil && r.listsSelf() && !slices.Equal(w.Peers, r.peers):
			return fmt.Sprintf("the member at %s has other Peers in its Config: %v instead of %v. %s", address, w.Peers, r.peers, samePeersAdvice)
		}
	}
	why := ""
	if len(missing) > 0 {
		why = "no answer from " + strings.Join(missing, ", ")
	}
	switch {
	case !r.listsSelf():
		return fmt.Sprintf("the Address %s is not in Peers, so this member founds no cluster, and waits for a running one: %s", r.own, cmp.Or(why, "all peers are new"))
	case why != "":
		return why + ". A new cluster needs all its Peers"
	}
	return ""
}

// leader returns the answer of a leader, or nil. Of several, it returns the one with the highest term.
func (a *admission) leader() (best *answer) {
	for _, id := range ids(a.answers) {
		if w := a.answers[id]; w.Leads && (best == nil || w.Term > best.Term) {
			best = w
		}
	}
	return best
}

// turnsTo reports whether this member asks the sender of an answer to add it.
func (a *admission) turnsTo(w *answer) bool {
	return a.roster != nil && w == a.leader() && len(w.Peers) > 0 && w.Cluster != 0 && a.newest().Members[a.self] == ""
}

// membersAt returns the ids of the members with this address, in ascending order.
func membersAt(members map[uint64]string, address string) []uint64 {
	return slices.DeleteFunc(ids(members), func(id uint64) bool { return members[id] != address })
}
