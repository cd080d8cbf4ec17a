package belonging

import (
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
)

// Rule 5: a member that has no other one to ask believes a host that knows it by another directory.

// A Claim is the statement of another host that it expects another directory at this address. Either
// this host has lost its disk, or the other one is left over from a former cluster. The zero value is no claim.
type Claim struct {
	why error
	// first and last are the ticks since which and until which the claim was repeated.
	first, last uint64
}

const (
	// A claim is forgotten if it is not repeated for claimTicks ticks.
	claimTicks = 20 * ElectionTicks
	// A member that knows no other one, and waits to be added, ends after claims for graceTicks ticks.
	graceTicks = 6 * ElectionTicks
)

func (c Claim) stands(now uint64) bool { return c.why != nil && now < c.last+claimTicks }

// Repeated returns the claim after a host has made it at this tick.
func (c Claim) Repeated(why error, now uint64) Claim {
	if !c.stands(now) {
		c.first = now
	}
	c.why, c.last = why, now
	return c
}

// claimed handles a claim. Any host can make one, so it ends only a member that has founded its cluster alone.
func (s *State) claimed() {
	if s.bootstrappedAlone {
		s.disown(s.world.Claim().why)
	}
}

func (s *State) claimedWithoutLog() {
	a, c := s.enrolment, s.world.Claim()
	foundsAlone := s.bootstrappedAlone || !a.drawn && a.roster == nil && len(a.others) == 0
	if foundsAlone && s.world.Now() >= max(c.first, s.world.Leader().Since)+graceTicks {
		s.end(fmt.Errorf("%w: %w. If the remote member is left over from another cluster, stop the remote member "+
			"and restart the local member", base.ErrIdentity, c.why))
	}
}

// disown ends a member that has founded its cluster alone, because another cluster knows it by
// another directory. The member has probably lost its disk, so the refusal is stored.
func (s *State) disown(why error) {
	r := &Record{Lineage: membership.Lineage{Founders: s.configured, Cluster: s.cluster}, Refused: why.Error()}
	s.do(Store{Record: r})
	s.end(r.refusal())
}

func (r *Record) refusal() error {
	return foundedAgain{fmt.Errorf("replica: this member bootstrapped a single-member cluster, but %s. If this member belongs to "+
		"that cluster, correct its address and Peers, and run raftctl set-aside --former: its commands since the bootstrap "+
		"are lost. Only if the clusters are unrelated, stop any leftover member, correct any wrong name, and call Recover on the directory", r.Refused)}
}

// foundedAgain matches ErrIdentity, whose advice does not apply to it.
type foundedAgain struct{ error }

func (foundedAgain) Unwrap() error { return base.ErrIdentity }

// rejectedWithoutLog ends a new member that needs the answer of the host that rejects it.
func (s *State) rejectedWithoutLog(e Rejected) {
	if s.enrolment.needs(e.By, e.Address) {
		s.end(explainRejection(e.Why))
	}
}

// rejectedByCandidate notes that a member that is being added belongs to another cluster.
func (s *State) rejectedByCandidate(e Rejected) {
	if m := s.world.Members(); m.IsJoiner(e.By) && m.Addresses[e.By] == e.Address {
		s.doubts().foreign.Add(e.By)
		s.reportForeign(e.By, "err", e.Why)
	}
}
