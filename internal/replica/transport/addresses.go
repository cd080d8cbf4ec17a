package transport

import "slices"

// Addresses are up to maxAddresses addresses of another host.
type Addresses struct {
	// The next connection uses the first address. It may be outdated, because a group may have named
	// an old address. So after a failure, the others are tried.
	list   []string
	worked string // the address of the last connection that succeeded
	// claimed: the addresses are from greetings. Any host can claim any id there.
	claimed bool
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
	a.list, a.claimed = append([]string{address}, others[:min(len(others), maxAddresses-1)]...), true // the real host may have greeted before
	return true
}

// Name puts an address from a Config or a log first. It reports whether the address is new. An
// address that is not current, such as that of a removed member, is used only if no other was named.
func (a *Addresses) Name(address string, current bool) (changed bool) {
	if a.claimed {
		*a = Addresses{}
	} else if len(a.list) > 0 && !current {
		return false
	}
	changed = !slices.Contains(a.list, address)
	a.list = slices.Insert(slices.DeleteFunc(a.list, func(other string) bool { return other == address }), 0, address)
	if len(a.list) > maxAddresses {
		if a.list[maxAddresses] == a.worked {
			a.list[maxAddresses-1] = a.worked
		}
		a.list = a.list[:maxAddresses]
	}
	return changed
}

// Next returns the address for the next connection, and whether it is from a greeting.
func (a *Addresses) Next() (address string, claimed bool) { return a.list[0], a.claimed }

// Worked is called when a connection to an address has succeeded.
func (a *Addresses) Worked(address string) { a.worked = address }

// Failed is called when a connection to an address has failed. The next attempt uses the next address.
func (a *Addresses) Failed(address string) {
	if address == a.list[0] {
		a.list = append(a.list[1:], address)
	}
}
