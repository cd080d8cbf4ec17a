package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// machineGroup is a Raft group with its own state machine. It has members on some of the hosts.
type machineGroup struct {
	id uint64
	// slot is the number by which the plan's events name this group. If the group is removed, a new
	// group with another id takes over the slot.
	slot     uint64
	founders []uint64
	members  []*machineMember // in the order in which they joined
	truth    machineTruth
	fetched  bool // a member has received a snapshot, or was hit by rot
	tied     bool // all members may refuse calls (noteTie)
	// cutAt is the highest index up to which a damaged member may have cut its log.
	cutAt uint64
	// givenUp: the group was still stranded after the faults.
	givenUp bool
	// In a run of trials, the leader of the term ledIn has led since the step ledSince.
	ledIn    uint64
	ledSince int
	// over: the whole group is being removed.
	over bool
}

// begin starts a new group on the hosts that the plan names.
func (r *machineRun) begin(slot, id uint64) {
	g := &machineGroup{id: id, slot: slot, founders: r.plan.foundersOf(id)}
	r.addGroup(g)
	r.addHost(r.plan.founders)
	for _, host := range g.founders {
		r.join(g, host, true)
	}
}

// join adds a member of a group to a host, unless the group has or had a member there.
func (r *machineRun) join(g *machineGroup, host uint64, founder bool) *machineMember {
	h := r.addHost(host)
	if m := g.member(host); m != nil {
		return m
	}
	m := &machineMember{host: h, group: g, founder: founder, dir: r.newDir()}
	if h.wiped {
		m.lost = &loss{}
	}
	if noise := r.plan.noise(host, g.id, 10); !founder && noise%4 == 0 {
		m.hangsUntil = r.now + int(noise/4%500)
	}
	h.members = append(h.members, m)
	g.members = append(g.members, m)
	return m
}

// inSlot returns the newest group in a slot. Events that name the slot apply to this group.
func (r *machineRun) inSlot(slot uint64) *machineGroup {
	for _, g := range slices.Backward(r.groups) {
		if g.slot == slot {
			return g
		}
	}
	return nil
}

func (r *machineRun) running() []*machineGroup {
	return slices.DeleteFunc(slices.Clone(r.groups), func(g *machineGroup) bool { return g.over || g.stranded() })
}

func (g *machineGroup) member(host uint64) *machineMember {
	for _, m := range g.members {
		if m.host.id == host {
			return m
		}
	}
	return nil
}

// has reports whether m is in the member list of g.newest().
func (g *machineGroup) has(m *machineMember) bool {
	_, is := g.newest().Members[m.host.id]
	return is
}

// newest returns the view of the running member that has applied the most entries.
func (g *machineGroup) newest() (v simhost.View) {
	applied := uint64(0)
	for _, m := range g.members {
		if m.sim != nil && !m.alone() && m.sim.Applied() >= applied {
			applied, v = m.sim.Applied(), m.sim.View()
		}
	}
	return v
}

// all reports whether a condition is true for the view of each running member of the group.
// Members that are not in the newest member list are ignored.
func (g *machineGroup) all(are func(simhost.View) bool) bool {
	members := g.newest().Members
	return !slices.ContainsFunc(g.members, func(m *machineMember) bool {
		_, is := members[m.host.id]
		return is && m.sim != nil && !are(m.sim.View())
	})
}

// atRest reports whether the group has nothing to do: all members follow one leader and have applied
// the same entries, and no client waits. For a removed group, atRest reports whether all hosts have
// removed its data.
func (g *machineGroup) atRest() bool {
	if g.over {
		return !slices.ContainsFunc(g.members, func(m *machineMember) bool { return !m.removed && !m.absent() })
	}
	if g.stranded() {
		return true
	}
	v := g.newest()
	changing := len(v.Voters)+len(v.NonVoters) != len(v.Members) || v.Adds
	if v.Lead == 0 || len(v.Voters) == 0 || changing {
		return false
	}
	for _, m := range g.members {
		_, listed := v.Members[m.host.id]
		_, removed := v.Removed[m.host.id]
		missedRemoval := removed && !m.gone
		switch {
		case m.lost != nil || m.foreign:
			if listed {
				return false
			}
		case missedRemoval && (m.sim == nil || g.canAsk(m, v)):
			return false
		case listed:
			caughtUp := m.sim != nil && !m.sim.Ending() && !m.sim.Damaged() && m.sim.Applied() == g.truth.last()
			agrees := caughtUp && m.sim.View().Lead == v.Lead && maps.Equal(m.sim.View().Members, v.Members)
			if !agrees {
				return false
			}
		}
	}
	return !slices.ContainsFunc(g.truth.clients, func(c *machineClient) bool { return !c.over && g.has(c.member) })
}

// canAsk reports whether a removed member can learn that it was removed. For that, it must know an address
// at which a current voter listens.
func (g *machineGroup) canAsk(m *machineMember, now simhost.View) bool {
	r, removed := m.host.run, m.sim.View()
	for id, address := range removed.Members {
		if slices.Contains(now.Voters, id) && portOf(address) >= r.host(id).port {
			return true
		}
	}
	return false
}

// describe returns the state of the group, for the message of a failure.
func (g *machineGroup) describe() string {
	v := g.newest()
	text := fmt.Sprintf("the members are %v, the voters are %v, and %d entries were applied",
		slices.Sorted(maps.Keys(v.Members)), v.Voters, g.truth.last())
	for _, m := range g.members {
		if m.sim != nil {
			text += fmt.Sprintf("; %v has applied index %d, follows member %d and knows the members %v",
				m, m.sim.Applied(), m.sim.View().Lead, slices.Sorted(maps.Keys(m.sim.View().Members)))
			if m.sim.Damaged() {
				text += ", but " + m.sim.Explain()
			}
		} else if !m.removed {
			text += fmt.Sprintf("; %v is not running", m)
		}
	}
	for _, c := range g.truth.clients {
		if !c.over {
			text += fmt.Sprintf("; %s on %v is still pending", c.describe(), c.member)
		}
	}
	return text
}
