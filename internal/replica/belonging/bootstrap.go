package belonging

import (
	"cmp"
	"fmt"
	"slices"
)

// Rule 1: empty directories can mean a first start, or volumes that are not mounted. So a bootstrap also needs a
// request, which one founder gets and names in its welcomes. The others do not pass it on, so it ends with that process.
// A request lifts no other condition.

// bootstrap handles the event Requested.
func (s *State) bootstrap() {
	a := s.enrolment
	if !a.unasked {
		return
	}
	a.unasked = false
	if s.bootstrappedAlone && s.world.Claim().stands(s.world.Now()) {
		s.disown(s.world.Claim().why)
		return
	}
	s.welcomeAll()
	s.decide()
}

// asksToFound reports whether this member has a request of its own.
func (a *enrolment) asksToFound() bool { return !a.unasked && !a.join }

// isRequested reports whether this member, or another one that would found with it, has a request.
func (a *enrolment) isRequested() bool {
	return a.asksToFound() || slices.ContainsFunc(ids(a.members), func(id uint64) bool {
		w := a.answers[id]
		return w != nil && w.Requested
	})
}

// whyUnfit returns why a founder's directory must not begin a cluster, or "".
func (a *enrolment) whyUnfit() string {
	if a.unfit != "" {
		return "this member cannot bootstrap a cluster: " + a.unfit
	}
	for _, id := range ids(a.members) {
		if w := a.answers[id]; w != nil && w.Unfit != "" {
			return fmt.Sprintf("the member at %s cannot bootstrap a cluster: %s", a.members[id], w.Unfit)
		}
	}
	return ""
}

// NeedsRequest reports whether this new member has found no cluster, and would take a request to begin one.
func (s *State) NeedsRequest() bool {
	a := s.enrolment
	if a == nil || a.join || a.unfit != "" || a.newest() != nil || a.isRequested() {
		return false
	}
	return a.roster == nil || a.roster.listsSelf() && a.running == nil
}

// requestAdvice is for a member that needs a request. lacks is what else keeps it from a bootstrap, or "".
func (a *enrolment) requestAdvice(lacks string) string {
	if len(a.members) == 1 && a.roster == nil {
		lacks = cmp.Or(lacks, "to add this member to a running cluster, restart it with Join")
	}
	return withCause("its data directory is empty. If the cluster has run before, check that the volumes are mounted, "+
		"and that the other servers are up", lacks) + `. Only if the cluster is new, start it with "raftctl bootstrap" or Member.Bootstrap`
}
