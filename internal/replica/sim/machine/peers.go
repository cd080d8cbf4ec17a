package machine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

// peersRun is a run whose members have replica.Config.Peers. Its servers lose their disks, and no operator
// replaces a member. It uses the network, the disks and the checks of a machineRun. But there the
// number of a host is also the id of its member, and here each new disk has another id.
//
// Each cluster that is founded gets a machineGroup for its history. A second one may begin only when no
// disk holds the first one any more.
type peersRun struct {
	*machineRun
	servers  []*peerServer // in the order of machineRun.hosts
	drawn    []uint64      // the ids of all disks so far
	clusters map[uint64]*machineGroup
	// foreign is another cluster with Peers on the same network, or nil.
	foreign    *peersRun
	wrongNames []wrongName
	// moving: a server has a new address, and the log may not have it yet. shifted: servers have swapped addresses.
	moving, shifted bool
	// swapped: a server has run with an empty directory in place of its own.
	swapped bool
	// sawRequest has the ids of the disks that were in use while a server had a request for a bootstrap.
	sawRequest map[uint64]bool
	// admitted has the ids of all members so far, and expected the addresses at which new ones may appear.
	admitted map[uint64]bool
	expected map[string]bool
	// calmSince is the last step at which a fault has delayed or dropped frames.
	calmSince int
}

// peerServer is the member on the present disk of a host.
type peerServer struct {
	*machineMember
	id uint64
	// address is its Config.Address, and listed are the Peers of its last start. outside: its next start does not list itself.
	address string
	listed  []string
	outside bool
	// mislisted is a foreign address in its Peers, or "".
	mislisted string
	// sawCluster: since its start at the step startedAt, it has been new beside a running member for long enough to notice.
	startedAt  int
	sawCluster bool
	asked      bool // for a bootstrap, since that start
	// displaced: another directory has had the address of this one, so the cluster may have removed it.
	displaced bool
	// votes: a member has seen it as a voter. It has run and followed the leader `lead` since the step followsSince.
	votes        bool
	lead         uint64
	followsSince int
	// unmounted is its own directory while it runs with an empty one, or nil.
	unmounted *volume
}

func (t *Test) newPeersRun(p *machinePlan) *peersRun {
	r := &peersRun{machineRun: t.newRun(p), clusters: map[uint64]*machineGroup{}, sawRequest: map[uint64]bool{}}
	r.admitted, r.expected = map[uint64]bool{}, map[string]bool{}
	r.resolve = r.lookUp
	return r
}

func (r *peersRun) perform() *Broken {
	return r.guarded(func() {
		if r.plan.has(eventAbroad, eventIntrude, eventMislist) {
			r.startForeignCluster()
			defer r.foreign.close()
		}
		for range r.plan.founders {
			r.addServer()
		}
		r.playEvents(r.step, r.performEvent)
		r.heal()
	})
}

func (r *peersRun) addServer() *peerServer {
	s := &peerServer{machineMember: &machineMember{host: r.addHost(uint64(len(r.hosts)) + 1)}}
	s.address = r.address(s.host.id, 1)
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
	s.displaced, s.votes = false, false
	disk := uint64(len(r.drawn))
	s.id = (1+r.plan.noise(disk, 30)%9)*10_000 + disk*10 + h.id // in any order, and the last digit names the server
	if r.name == foreignName {
		s.id += foreignIDs
	}
	r.drawn = append(r.drawn, s.id)
}

func (r *peersRun) performEvent(e machineEvent) {
	if e.what == eventAdd {
		if len(r.servers) < mostMachineHosts {
			r.addServer().outside = e.other == 0
		}
		return
	}
	if e.what == eventFlaky {
		r.machineRun.performEvent(e)
		return
	}
	if r.host(e.member) == nil {
		return
	}
	s := r.servers[e.member-1]
	switch e.what {
	case eventWipe:
		mayStrand := e.other == 0
		if !r.moving && (mayStrand || !r.stranded(s)) {
			r.wipe(s, e.length)
		}
	case eventAstray, eventNowhere, eventAbroad, eventIntrude:
		r.mislead(s, e)
	case eventLate:
		r.mountLate(s, e)
	case eventShift:
		r.shift(s, e)
	case eventMove:
		r.move(s, e.length)
	case eventDo, eventRead:
		if s.sim != nil && s.begun {
			s.host.active = true
			r.ask(s.machineMember, e)
		}
	case eventStranger:
		r.poseStranger(r.address(e.other, 1))
	case eventKill, eventPower, eventStall, eventSlow, eventLag, eventCut, eventBreak:
		r.machineRun.performEvent(e)
		losesFrames := e.what == eventCut || e.what == eventBreak
		if r.host(e.other) != nil && losesFrames {
			other := r.servers[e.other-1]
			s.lose(other)
			other.lose(s)
		}
	}
}

// poseStranger presents an unknown id with this address to each running member.
func (r *peersRun) poseStranger(address string) {
	const strangerID = 99
	for _, s := range r.servers {
		if s.sim == nil || !s.begun {
			continue
		}
		if err := s.sim.Pose(strangerID, address); err != nil {
			r.fail(Recovers, "%v fails on a simulated request from an impostor: %v", s, err)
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
	if r.stranded(s) {
		r.dropUnmounted()
	}
	r.crash(s.host, false, down)
	r.renew(s)
}

func (r *peersRun) step() {
	r.stepForeignCluster()
	r.now++
	if r.disturbed() {
		r.calmSince = r.now
	}
	if r.plan.onRequest {
		r.requestBootstrap()
	}
	first := int(r.plan.noise(uint64(r.now)) % uint64(len(r.servers)))
	for i := range r.servers {
		r.stepServer(r.servers[(first+i)%len(r.servers)])
	}
}

// stepServer starts a server or lets it work, and handles a power cut or an error.
func (r *peersRun) stepServer(s *peerServer) {
	const leastDownSteps, downSpread, downSalt = 5, 200, 3
	h := s.host
	r.noteWaiting(s)
	r.addIfAdvised(s)
	if r.mountIsDue(s) {
		r.mount(s)
	}
	stalled := r.now < h.stalledUntil
	staysDown := h.sim == nil && r.now < h.startAt
	if stalled || staysDown || r.failure != nil {
		return
	}
	var err error
	if h.sim == nil {
		err = r.start(s)
	} else {
		err = r.work(s)
	}
	switch {
	case h.off:
		const powerLost = true
		down := leastDownSteps + int(r.plan.noise(h.id, h.lives, downSalt)%downSpread)
		r.crash(h, powerLost, down)
	case errors.Is(err, errFlaky) && s.sim == nil:
		r.crash(h, false, leastDownSteps)
	case errors.Is(err, replica.ErrRemoved) && s.displaced:
		r.wipe(s, leastDownSteps) // the operator moves the directory aside
	case err != nil:
		r.fail(Recovers, "%v has stopped unexpectedly, or cannot start: %v", s, err)
	}
}

// mountIsDue reports whether a server that runs with an empty directory now gets its own back.
func (r *peersRun) mountIsDue(s *peerServer) bool {
	v := s.unmounted
	if v == nil {
		return false
	}
	dueEarly := v.early && s.begun
	return r.now >= v.due || dueEarly
}

// start starts a server with the list of all servers so far. Running ones keep their shorter lists.
func (r *peersRun) start(s *peerServer) (err error) {
	h := s.host
	h.lives++
	h.off, h.active, h.lastTick, h.writeEnds = false, true, r.ticks(h), 0
	h.reads = nil
	o := r.hostOptions(h)
	s.listed = r.addresses()
	s.followsSince = r.now
	s.startedAt = r.now
	s.sawCluster, s.asked = false, false
	if s.mislisted != "" {
		s.listed = slices.Insert(s.listed, 0, s.mislisted) // the list stays sorted
	}
	if s.outside {
		s.listed = slices.DeleteFunc(s.listed, func(address string) bool { return address == s.address })
		s.outside = false
	}
	o.ID = s.id
	o.Address = s.address
	o.Peers = s.listed
	o.Unasked = r.plan.onRequest
	o.Version = simhost.Current
	if h.sim, err = simhost.Open(r.machines, o); err != nil {
		return err
	}
	member := r.optionsWith(s.machineMember, map[uint64]string{s.id: o.Address}, false)
	member.NonVoter = h.id == r.plan.nonVoter
	s.sim, err = h.sim.Start(member)
	return err
}

// addresses returns the right list of Peers.
func (r *peersRun) addresses() (all []string) {
	for _, s := range r.servers {
		all = append(all, s.address)
	}
	slices.Sort(all)
	return all
}

// work is like machineRun.work.
func (r *peersRun) work(s *peerServer) error {
	h := s.host
	r.tick(h)
	r.read(h)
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
			r.fail(OneHistory, "%v has added member %d, an impostor that does not run at the address %s that it claims", s, id, v.Members[id])
		}
	}
	r.checkExpected(s, v)
	r.checkKept(s, v)
	if r.moving && v.Lead == s.id && r.listsAll(v) {
		r.moving = false
	}
	if s.begun {
		s.group.truth.observe(s.machineMember)
	}
}

// enter is called when a member has stored that it takes part in a cluster.
func (r *peersRun) enter(s *peerServer, cluster uint64) {
	if r.foreign != nil && r.foreign.clusters[cluster] != nil {
		r.fail(OneHistory, "%v has joined the unrelated cluster %x instead of its own", s, cluster)
	}
	for _, other := range r.servers {
		if other.begun && other.cluster != cluster && !r.mayBeStray(other) {
			r.fail(OneHistory, "%v belongs to cluster %x, although the disk of %v still holds cluster %x; the same Peers must never form two clusters",
				s, cluster, other, other.cluster)
		}
	}
	g := r.clusters[cluster]
	if g == nil {
		if s.sawCluster {
			r.fail(OneHistory, "%v bootstraps a second cluster, although it has seen an existing one among its Peers since it started", s)
		}
		r.checkRequested(s)
		r.expect(s.listed)
		g = &machineGroup{}
		r.addGroup(g)
		r.clusters[cluster] = g
	}
	s.begun = true
	s.cluster = cluster
	s.group = g
	s.followsSince = r.now
}

// noteWaiting notes whether a new member must have seen a running cluster.
func (r *peersRun) noteWaiting(s *peerServer) {
	if s.begun || s.sim == nil {
		return
	}
	since := max(s.startedAt, r.calmSince)
	s.sawCluster = s.sawCluster || slices.ContainsFunc(r.servers, func(other *peerServer) bool {
		return other.begun &&
			other.sim != nil &&
			slices.Contains(s.listed, other.address) &&
			r.now >= max(since, other.followsSince)+answersSteps
	})
}

// newest returns the running member that has applied most, or nil.
func (r *peersRun) newest() (newest *peerServer) {
	for _, s := range r.servers {
		if !s.begun || s.sim == nil {
			continue
		}
		if newest == nil || s.sim.Applied() > newest.sim.Applied() {
			newest = s
		}
	}
	return newest
}

// stranded reports whether a disk holds a cluster that has no majority without the lost disks, and without
// that of `also`, which may be nil. It asks the running member that has applied most. Such a cluster must not go on by
// itself, because the lost disks may have held acknowledged writes.
func (r *peersRun) stranded(also *peerServer) bool {
	newest := r.newest()
	if newest == nil {
		return slices.ContainsFunc(r.servers, func(s *peerServer) bool { return s.begun })
	}
	lacks := func(voters []uint64) bool {
		kept := slices.DeleteFunc(slices.Clone(r.servers), func(s *peerServer) bool {
			return s == also || !slices.Contains(voters, s.id)
		})
		return 2*len(kept) <= len(voters)
	}
	v := newest.sim.View()
	return lacks(v.Voters) || len(v.Outgoing) > 0 && lacks(v.Outgoing)
}

func (s *peerServer) String() string { return fmt.Sprintf("member %d on server %d", s.id, s.host.id) }
