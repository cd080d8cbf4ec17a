package kernel

import (
	"fmt"
	"slices"
	"strings"
)

// DrawsID reports whether Address, with Peers or Join, takes the place of ID and Members.
func (c *Config) DrawsID() bool { return c.Address != "" || len(c.Peers) > 0 }

// tidyPeers returns a list as members compare it: sorted, and without spaces, empty elements and duplicates.
func tidyPeers(typed []string) (peers []string) {
	for _, address := range typed {
		address = strings.TrimSpace(address)
		if address != "" {
			peers = append(peers, address)
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// NonVoterAdvice says where Config.NonVoter works.
const NonVoterAdvice = "NonVoter: this setting works only with Open, and requires Address and Peers: otherwise, " +
	"call Add with the option NonVoter"

// checkPeers returns what is wrong with Address and Peers, or "".
func (c *Config) checkPeers() string {
	switch {
	case c.ID != 0 || len(c.Members) > 0:
		return "Address and Peers cannot be combined with ID and Members: set only one of the two pairs"
	case c.Address == "":
		return "Address: not set: specify the address at which other members reach this member, exactly as it appears in Peers"
	case len(c.Peers) == 0 && !c.Join:
		return "Peers: the list is empty: list the addresses of all members (just Address for a single-member cluster); " +
			"or set Join, and call Add on a member of an existing cluster"
	case c.NonVoter && slices.Equal(c.Peers, []string{c.Address}):
		return "NonVoter: Peers lists only this member, and a cluster needs a voter: list the others, too"
	}
	if problem := c.checkPeer(c.Address); problem != "" {
		return "Address: " + problem
	}
	for _, address := range c.Peers {
		if problem := c.checkPeer(address); problem != "" && strings.Contains(address, ",") {
			return fmt.Sprintf("Peers: %q is a list: put each address in its own slice element, "+
				"for example with strings.Split", address)
		} else if problem != "" {
			return "Peers: " + problem
		}
	}
	return ""
}

func (c *Config) checkPeer(address string) string {
	switch problem := c.CheckAddress(address); {
	case problem != "":
		return problem
	case c.HasNoPort(address):
		return fmt.Sprintf("other members cannot reach a member at %s: choose a port other than 0", address)
	case !c.IsDialable(address):
		return fmt.Sprintf("%s does not specify a host: %s", address, nameHostAdvice)
	}
	return ""
}

// MaxDrawnID is the largest id that a member draws. JavaScript reads no larger number exactly.
const MaxDrawnID = 1<<53 - 1
