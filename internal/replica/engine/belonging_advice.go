package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raft/raft"
)

// This file explains why other members do not answer. It decides nothing.

// Contact is what a host knows of its connections to another host.
type Contact struct {
	// Trouble says why no connection works, and what to do. It is empty if no reason is known. For the
	// host itself, it may say where the host listens.
	Trouble string
	// TooOld: the trouble is that the version of the other host is refused.
	TooOld bool
	// KnownAs is the address that the other host had for this one when it accepted the connection, or "".
	KnownAs string
}

// contacts is Config.Contact.
type contacts func(host uint64) Contact

func (c contacts) of(host uint64) Contact {
	if c == nil {
		return Contact{}
	}
	return c(host)
}

// troubles describes each of these members that cannot be reached.
func (c contacts) troubles(self uint64, ids []uint64) (all []string) {
	for _, id := range ids {
		if trouble := c.of(id).Trouble; id != self && trouble != "" {
			all = append(all, fmt.Sprintf("member %d cannot be reached (%s)", id, trouble))
		}
	}
	return all
}

// unreachable describes the members that this one needs, but cannot reach. A follower needs only its leader.
func (g *Group) unreachable() []string {
	needed := []uint64{g.leader.id}
	if g.leader.isSelf || g.leader.id == raft.None {
		needed = slices.Sorted(maps.Keys(g.members.Addresses))
	}
	if len(needed) == 0 { // the first entries are not applied yet
		needed = slices.Sorted(maps.Keys(g.belonging.configured))
	}
	return g.engine.remotes.contacts.troubles(g.engine.self, needed)
}

// waitsFor returns what keeps a new member from taking part, or "".
func (g *Group) waitsFor() string {
	a := g.belonging.joining
	if a == nil {
		return ""
	}
	if a.roster != nil {
		return a.evaluate().why
	}
	if !a.overdue && len(a.answers) == 0 {
		return strings.Join(a.contacts.troubles(a.self, slices.Sorted(maps.Keys(a.others))), ", ")
	}
	why := a.evaluate().why
	if c := g.engine.claim(); c != nil && a.newest() == nil {
		why = fmt.Sprintf("%v: if this member has lost its disk, replace it, and start no other founders. Otherwise: %s", c.why, why)
	}
	return why
}

// unanswered names the given members that have not answered, and why. It returns "" if all have.
func (a *admission) unanswered(members map[uint64]string) string {
	var missing []string
	own, unexplained, rightly := a.members[a.self], 0, 0
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if id == a.self || a.answers[id] != nil {
			continue
		}
		text, c := fmt.Sprintf("member %d at %s", id, members[id]), a.contacts.of(id)
		switch {
		case c.Trouble != "":
			text += " (" + c.Trouble + ")"
		case c.KnownAs == own:
			rightly++
		case c.KnownAs != "":
			text += fmt.Sprintf(" (it knows this member at %s, not at %s: check Members on both)", c.KnownAs, own)
			fallthrough
		default:
			unexplained++
		}
		missing = append(missing, text)
	}
	if len(missing) == 0 {
		return ""
	}
	why := "no answer from " + strings.Join(missing, ", ")
	if listens := a.contacts.of(a.self).Trouble; listens != "" && rightly > 0 {
		own += " (" + listens + ")"
	}
	switch {
	case rightly > 0:
		why += fmt.Sprintf(". This member reaches them. If they run this group, they do not reach it at %s: check that address, Listen, and firewalls. Their logs name the cause", own)
	case unexplained > 0 && len(a.answers) == 0:
		why += fmt.Sprintf(". Start them, too. If they run, this member may have been added with another address than %s: correct it with Move", own)
	}
	return why
}
