package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the one case in which a group need not recover: the members that have lost their disks leave no
// majority. To go on would risk acknowledged writes, so only an operator may decide that.

// configuration holds the voters that a member has had after the entry at index.
type configuration struct {
	index            uint64
	voters, outgoing []uint64
}

// noteVoters records a configuration that no member has had yet.
func (t *machineTruth) noteVoters(v simhost.View) {
	last := configuration{}
	if n := len(t.configurations); n > 0 {
		last = t.configurations[n-1]
	}
	differs := !slices.Equal(v.Voters, last.voters) || !slices.Equal(v.Outgoing, last.outgoing)
	if v.Index > last.index && differs {
		t.configurations = append(t.configurations, configuration{v.Index, slices.Clone(v.Voters), slices.Clone(v.Outgoing)})
	}
}

// stranded reports whether a group lacks a majority in a configuration that it may still need. In an election, the
// voters learn the newest one that any of them knows, so earlier ones do not matter.
func (g *machineGroup) stranded() bool {
	if g.givenUp {
		return true
	}
	if !slices.ContainsFunc(g.members, func(m *machineMember) bool { return m.lost != nil }) {
		return false
	}
	for _, c := range slices.Backward(g.truth.configurations) {
		if g.lacksMajority(c.voters) || g.lacksMajority(c.outgoing) {
			return true
		}
		knows := func(id uint64) bool { return g.member(id).lost == nil && g.member(id).applied >= c.index }
		if slices.ContainsFunc(c.voters, knows) {
			return false
		}
	}
	// No survivor has completed the bootstrap, which needs all initial members.
	return slices.ContainsFunc(g.founders, func(id uint64) bool { return g.member(id).lost != nil })
}

func (g *machineGroup) lacksMajority(voters []uint64) bool {
	lost := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return g.member(id).lost == nil })
	return len(lost) > 0 && 2*len(lost) >= len(voters)
}

// settleStranded gives up the groups that are stranded, unless they recover soon. One that recovered later would meet
// the last checks without having passed the waits before them.
func (r *machineRun) settleStranded() {
	const patience = 200 * stepsPerTick
	for end := r.now + patience; r.now < end && r.failure == nil && slices.ContainsFunc(r.groups, (*machineGroup).mayRecover); {
		r.step()
	}
	for _, g := range r.groups {
		g.givenUp = g.stranded()
	}
}

// mayRecover reports whether a stranded group has a majority in its last configuration, which its voters may yet learn.
func (g *machineGroup) mayRecover() bool {
	n := len(g.truth.configurations)
	return !g.over && n > 0 && g.stranded() && !g.lacksMajority(g.truth.configurations[n-1].voters)
}
