package replica

import (
	"fmt"
	"slices"

	"github.com/raft/raft/raftpb"
)

// followAddress runs once, when this member first leads and knows all members. New members get its
// address from the log. If it is the only voter, and that address is from before a recovery or has no
// port, followAddress proposes the configured one. It only logs other differences, because an address
// can be written in several ways.
func (g *group) followAddress() {
	if g.addressCompared || !g.leads || g.applyingTerm < g.rn.BasicStatus().Term {
		return
	}
	g.addressCompared = true
	self := g.engine.self
	address, logged := g.configured[self], g.members.addresses[self]
	switch {
	case address == logged || !g.engine.dialable(address):
		return
	case len(g.members.conf.GetVoters()) > 1 || g.engine.dialable(logged) && !g.record().recoveredAt(self, logged):
		g.logger.Warn("new members may not reach this one", "why", movedAdvice(logged, address))
		return
	}
	c, err := newChange(raftpb.ConfChangeUpdateNode, self, changeDetails{Addresses: map[uint64]string{self: address}})
	if err != nil {
		g.engine.remove(g, err)
		return
	}
	c.slots = newLimit(1) // no caller waits
	c.slots.wanted.Add(1)
	g.calls.waiting = slices.Insert(g.calls.waiting, 0, c)
	g.logger.Info("this member has a new address", "address", address)
}

// recoveredAt reports whether Recover has made the cluster from this member, when it had this address.
func (r *groupRecord) recoveredAt(member uint64, address string) bool {
	return r != nil && r.Recovered && r.Founders[member] == address
}

func movedAdvice(logged, configured string) string {
	return fmt.Sprintf("the cluster knows this member at %s, and its Members name %s: if it has moved, call Move", logged, configured)
}
