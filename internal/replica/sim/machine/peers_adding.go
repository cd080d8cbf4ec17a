package machine

import (
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the operator who adds a server that the leader does not list, and the rule that no other way leads in.

// addIfAdvised adds a waiting server if it names that step, and the leader really does not expect its address. All
// other servers must join by themselves. In some runs, the operator also adds a further server that the leader lists.
func (r *peersRun) addIfAdvised(s *peerServer) {
	const salt = 722
	if s.sim == nil || s.begun || !r.readsAdvice(s, "has not added this member yet") {
		return
	}
	for _, leader := range r.servers {
		if leader.sim == nil || !leader.begun || leader.sim.View().Lead != leader.id {
			continue
		}
		members := slices.Collect(maps.Values(leader.sim.View().Members))
		isNeeded := !slices.Contains(leader.listed, s.address) && r.readsAdvice(s, `"raftctl members add `+s.address)
		isEager := s.host.id > r.plan.founders && r.plan.noise(s.id, salt)%2 == 0
		if (isNeeded || isEager) && !slices.Contains(members, s.address) {
			r.expected[s.address] = true
			leader.host.active = true
			leader.sim.Add(s.id, s.address, 0, s.host.id == r.plan.nonVoter) // after a failure, the advice returns
			return
		}
	}
}

// checkExpected fails the run if a new member has an address that no leader has listed, no operator has named, and no
// member has had.
func (r *peersRun) checkExpected(s *peerServer, v simhost.View) {
	if v.Lead == s.id {
		r.expect(s.listed)
	}
	for _, id := range slices.Sorted(maps.Keys(v.Members)) {
		address := v.Members[id]
		if !r.admitted[id] && !r.expected[address] {
			r.fail(OneHistory, "%v has added member %d at %s, although no leader lists that address, and no operator has named it", s, id, address)
		}
		r.admitted[id], r.expected[address] = true, true
	}
}

func (r *peersRun) expect(addresses []string) {
	for _, address := range addresses {
		r.expected[address] = true
	}
}
