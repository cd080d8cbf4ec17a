package transport

import "slices"

// Addresses are the addresses of another host: up to maxAddresses, and the one that it has announced.
type Addresses struct {
	// The next connection uses the first address. It may be outdated, because a group may have named
	// an old address. So after a failure, the others are tried.
	list   []string
	worked string // the address of the last connection that succeeded
	latest string // the one that a Config or a log has named last
	// claimed: the addresses are from greetings. Any host can claim any id there.
	claimed bool
	// announced is from the last greeting with the stored directory id. It takes turns with the list,
	// and announcedNext is set if it has the next turn.
	announced     string
	announcedNext bool
}

// maxAddresses is enough for the two newest addresses of a host, plus the last one that worked.
const maxAddresses = 3

// Claim uses the address from a greeting, unless a Config or a log has named one. It reports whether
// the address is new.
func (a *Addresses) Claim(address string) (changed bool) {
	if len(a.list) > 0 && (!a.claimed || a.list[0] == address) {
		return false
	}
	others := slices.DeleteFunc(a.list, func(other string) bool { return other == address })
	kept := others[:min(len(others), maxAddresses-1)] // the real host may have greeted before
	a.list = append([]string{address}, kept...)
	a.claimed = true
	return true
}

// Name puts an address from a Config or a log first. It reports whether the address is new. An
// address that is not current, such as that of a removed member, is used only if no other was named.
func (a *Addresses) Name(address string, current bool) (changed bool) {
	if a.claimed {
		a.list = nil
		a.worked = ""
		a.claimed = false
	} else if len(a.list) > 0 && !current {
		return false
	}
	changed = !slices.Contains(a.list, address)
	a.list, a.latest = putFirst(a.list, address), address
	if len(a.list) > maxAddresses {
		if a.list[maxAddresses] == a.worked {
			a.list[maxAddresses-1] = a.worked
		}
		a.list = a.list[:maxAddresses]
	}
	return changed
}

// Announce is called with the address from a greeting that has the stored directory id. If the address
// is new, the next connection uses it: a member that was down during a Move has no other way to learn
// it. Call Claim or Name first.
func (a *Addresses) Announce(address string) {
	if address != a.announced {
		a.announced, a.announcedNext = address, true
	}
}

// Named returns the addresses that are from a Config or a log.
func (a *Addresses) Named() []string {
	if a.claimed {
		return nil
	}
	return slices.Clone(a.list)
}

// retract forgets an announced address.
func (a *Addresses) retract(address string) {
	if address == a.announced {
		a.announced, a.announcedNext = "", false
	}
}

// Next returns the address for the next connection, and whether any host could have claimed it.
func (a *Addresses) Next() (address string, claimed bool) {
	if a.announcedNext {
		return a.announced, a.claimed
	}
	return a.list[0], a.claimed
}

// all returns each address once, beginning with the next one.
func (a *Addresses) all() []string {
	all := slices.Clone(a.list)
	if a.announcedNext {
		return putFirst(all, a.announced)
	}
	if a.announced != "" && !slices.Contains(all, a.announced) {
		all = append(all, a.announced)
	}
	return all
}

// Worked is called when a connection to an address has succeeded.
func (a *Addresses) Worked(address string) {
	a.worked = address
	a.announcedNext = address == a.announced
}

// Failed is called when a connection to an address has failed. The next attempt uses the next address.
func (a *Addresses) Failed(address string) {
	if address == a.announced {
		a.announcedNext = false
	} else if address == a.list[0] {
		a.announcedNext = a.announced != ""
	}
	if address == a.list[0] {
		a.list = append(a.list[1:], address)
	}
}

// putFirst moves or adds an address to the front of a list.
func putFirst(list []string, address string) []string {
	return slices.Insert(slices.DeleteFunc(list, func(other string) bool { return other == address }), 0, address)
}
