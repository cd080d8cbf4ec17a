package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/internal/simhost"
)

// peersRun is a run whose members have replica.Config.Peers. Its servers lose their disks, and no operator
// adds or replaces a member. It uses the network, the disks and the checks of a machineRun. But there the
// number of a host is also the id of its member, and here each new disk has another id.
//
// Each cluster that is founded gets a machineGroup for its history. A second one may begin only when no
// disk holds the first one any more.
type peersRun struct {
	*machineRun
	servers  []*peerServer // in the order of machineRun.hosts
	drawn    []uint64      // the ids of all disks so far
	clusters map[uint64]*machineGroup
}

// peerServer is the member on the present disk of a host.
type peerServer struct {
	*machineMember
	id uint64
	// listed is the number of servers in its Peers. outside: its next start does not list itself.
	listed  int
	outside bool
}

func (t *Test) newPeersRun(p *machinePlan) *peersRun {
	return &peersRun{machineRun: t.newRun(p), clusters: map[uint64]*machineGroup{}}
}

func (r *peersRun) perform() *Broken {
	return r.guarded(func() {
		for range r.plan.founders {
			r.addServer()
		}
		for _, e := range r.plan.events {
			for r.now < e.at && r.failure == nil {
				r.step()
			}
			if r.failure == nil {
				r.performEvent(e)
			}
		}
		r.heal()
	})
}

func (r *peersRun) addServer() *peerServer {
	s := &peerServer{machineMember: &machineMember{host: r.addHost(uint64(len(r.hosts)) + 1)}}
	r.servers = append(r.servers, s)
	r.renew(s)
	return s
}

// renew gives a server an empty disk. Its member belongs to no group until it takes part in a cluster.
func (r *peersRun) renew(s *peerServer) {
	h := s.host
	h.newDisk()
	s.machineMember = &machineMember{host: h, group: &machineGroup{}, dir: r.newDir()}
	h.members = []*machineMember{s.machineMember}
	disk := uint64(len(r.drawn))
	s.id = (1+r.plan.noise(disk, 30)%9)*10_000 + disk*10 + h.id // in any order, and the last digit names the server
	r.drawn = append(r.drawn, s.id)
}

func (r *peersRun) performEvent(e machineEvent) {
	if e.what == eventAdd {
		if len(r.servers) < mostMachineHosts {
			r.addServer().outside = e.other == 0
		}
		return
	}
	if r.host(e.member) == nil {
		return
	}
	s := r.servers[e.member-1]
	switch e.what {
	case eventWipe:
		if e.other == 0 || !r.stranded(s) {
			r.wipe(s, e.length)
		}
	case eventDo, eventRead:
		if s.sim != nil && s.begun {
			s.host.active = true
			r.ask(s.machineMember, e)
		}
	case eventStranger:
		for _, s := range r.servers {
			if s.sim == nil || !s.begun {
				continue
			}
			if err := s.sim.Pose(99, r.address(e.other, 1)); err != nil {
				r.fail(Recovers, "%v: %v", s, err)
			}
		}
	case eventKill, eventPower, eventStall, eventSlow, eventLag, eventCut, eventBreak:
		r.machineRun.performEvent(e)
		if r.host(e.other) != nil && (e.what == eventCut || e.what == eventBreak) {
			other := r.servers[e.other-1]
			s.lose(other)
			other.lose(s)
		}
	}
}

// lose tells a member that its frames to another one may be lost.
func (s *peerServer) lose(to *peerServer) {
	if s.host.sim != nil && s != to {
		s.host.sim.Lost(to.id)
	}
}

func (r *peersRun) wipe(s *peerServer, down int) {
	r.crash(s.host, false, down)
	r.renew(s)
}

func (r *peersRun) step() {
	r.now++
	first := int(r.plan.noise(uint64(r.now)) % uint64(len(r.servers)))
	for i := range r.servers {
		s := r.servers[(first+i)%len(r.servers)]
		h := s.host
		if r.now < h.stalledUntil || r.failure != nil || h.sim == nil && r.now < h.startAt {
			continue
		}
		var err error
		if h.sim == nil {
			err = r.start(s)
		} else {
			err = r.work(s)
		}
		if h.off {
			r.crash(h, true, 5+int(r.plan.noise(h.id, h.lives, 3)%200))
		} else if err != nil {
			r.fail(Recovers, "%v: %v", s, err)
		}
	}
}

// start starts a server with the list of all servers so far. Running ones keep their shorter lists.
func (r *peersRun) start(s *peerServer) (err error) {
	h := s.host
	h.lives++
	h.off, h.active, h.lastTick, h.writeEnds = false, true, r.ticks(h), 0
	o := r.hostOptions(h)
	o.ID, o.Peers, o.Version = s.id, nil, simhost.Current
	if s.listed = len(r.servers); s.outside {
		s.listed, s.outside = int(h.id)-1, false
	}
	for _, listed := range r.servers[:s.listed] {
		o.Peers = append(o.Peers, r.address(listed.host.id, 1))
	}
	if h.sim, err = simhost.Open(r.machines, o); err != nil {
		return err
	}
	s.sim, err = h.sim.Start(r.optionsWith(s.machineMember, map[uint64]string{s.id: o.Address}, false))
	return err
}

// work is like machineRun.work.
func (r *peersRun) work(s *peerServer) error {
	h := s.host
	if ticks := r.ticks(h); ticks > h.lastTick {
		h.sim.Tick()
		h.lastTick, h.active = ticks, true
	}
	r.fetchSnapshot(s.machineMember, func(id uint64) *machineMember {
		if i := slices.IndexFunc(r.servers, func(other *peerServer) bool { return other.id == id }); i >= 0 {
			return r.servers[i].machineMember
		}
		return nil
	})
	for _, do := range []func(*machineHost) error{r.deliver, r.write, func(*machineHost) error { return r.runJobs(s.machineMember) }} {
		if err := do(h); err != nil || h.off {
			return err
		}
	}
	if h.active {
		h.active = false
		r.send(h, h.sim.Step())
		r.check(s)
	}
	return s.sim.Ended()
}

// check checks what a member has stored and applied.
func (r *peersRun) check(s *peerServer) {
	v := s.sim.View()
	if !s.begun && v.Begun && v.Cluster != 0 {
		r.enter(s, v.Cluster)
	}
	for _, id := range slices.Sorted(maps.Keys(v.Members)) {
		if !slices.Contains(r.drawn, id) {
			r.fail(OneHistory, "%v has added the stranger %d, which is not at %s", s, id, v.Members[id])
		}
	}
	if s.begun {
		s.group.truth.observe(s.machineMember)
	}
}

// enter is called when a member has stored that it takes part in a cluster.
func (r *peersRun) enter(s *peerServer, cluster uint64) {
	for _, other := range r.servers {
		if other.begun && other.cluster != cluster {
			r.fail(OneHistory, "%v takes part in the cluster %x, although the disk of %v still holds the cluster %x", s, cluster, other, other.cluster)
		}
	}
	g := r.clusters[cluster]
	if g == nil {
		g = &machineGroup{}
		if err := g.truth.begin(r.machineRun, g); err != nil {
			r.fail(Recovers, "%v", err)
			return
		}
		r.clusters[cluster], r.groups = g, append(r.groups, g)
	}
	s.begun, s.cluster, s.group = true, cluster, g
}

// stranded reports whether a disk holds a cluster that has no majority without the lost disks, and without
// that of `also`, which may be nil. It asks the running member that has applied most.
func (r *peersRun) stranded(also *peerServer) bool {
	var newest *peerServer
	for _, s := range r.servers {
		if s.begun && s.sim != nil && (newest == nil || s.sim.Applied() > newest.sim.Applied()) {
			newest = s
		}
	}
	if newest == nil {
		return slices.ContainsFunc(r.servers, func(s *peerServer) bool { return s.begun })
	}
	lacks := func(voters []uint64) bool {
		kept := slices.DeleteFunc(slices.Clone(r.servers), func(s *peerServer) bool { return s == also || !slices.Contains(voters, s.id) })
		return 2*len(kept) <= len(voters)
	}
	v := newest.sim.View()
	return lacks(v.Voters) || len(v.Outgoing) > 0 && lacks(v.Outgoing)
}

// strandedSteps is how long a cluster without a majority is watched.
const strandedSteps = 500

// heal ends all faults. If a majority was kept, all servers must become its voters by themselves.
// Otherwise they must not found a second cluster, until the remaining disks are wiped, too.
func (r *peersRun) heal() {
	clear(r.cut)
	for _, s := range r.servers {
		h := s.host
		h.stalledUntil, h.slowUntil, h.lagUntil, h.startAt, h.powerIn, s.outside = 0, 0, 0, 0, -1, false
	}
	since := r.now
	r.waitUntil("heal", func() bool {
		if !r.stranded(nil) {
			since = r.now
		}
		founds := !slices.ContainsFunc(r.servers, func(s *peerServer) bool { return s.begun })
		for _, s := range r.servers {
			if r.now >= since+strandedSteps {
				r.wipe(s, 0)
			} else if founds && s.sim != nil && s.listed < len(r.servers) {
				r.crash(s.host, false, 0) // founders need the same list
			}
		}
		return r.whole()
	})
	for i, s := range r.servers {
		r.performEvent(machineEvent{what: eventDo, member: s.host.id, other: lastCommand + uint64(i), length: noTimeout})
	}
	r.waitUntil("serve a client on each member", func() bool {
		return r.whole() && !slices.ContainsFunc(r.servers[0].group.truth.clients, func(c *machineClient) bool { return !c.over })
	})
	r.waitUntil("rest", func() bool { return r.whole() && (!r.plan.rests || r.servers[0].sim.View().Resting) })
	if r.failure != nil {
		return
	}
	for _, s := range r.servers {
		s.group.truth.checkRead(s.machineMember, s.group.truth.last(), "a read at the end")
	}
	for _, g := range r.groups {
		g.truth.checkEnd()
	}
}

// whole reports whether the members are those on the present disks, vote, and have applied the whole log.
func (r *peersRun) whole() bool {
	for _, s := range r.servers {
		if s.sim == nil || !s.begun || s.sim.Applied() < s.group.truth.last() {
			return false
		}
		v := s.sim.View()
		lacks := func(other *peerServer) bool { return !slices.Contains(v.Voters, other.id) }
		if v.Lead == 0 || len(v.Members) != len(r.servers) || len(v.Outgoing) > 0 || slices.ContainsFunc(r.servers, lacks) {
			return false
		}
	}
	return true
}

func (r *peersRun) waitUntil(to string, done func() bool) {
	for end := r.now + healSteps; r.failure == nil && !done(); {
		if r.step(); r.now < end {
			continue
		}
		states := ""
		for _, s := range r.servers {
			if s.sim != nil {
				states += fmt.Sprintf("; %v has applied %d, and sees %+v: %s", s, s.sim.Applied(), s.sim.View(), s.sim.Explain())
			}
		}
		r.fail(Recovers, "the cluster with Peers does not %s after all faults%s", to, states)
	}
}

func (s *peerServer) String() string { return fmt.Sprintf("member %d on server %d", s.id, s.host.id) }
