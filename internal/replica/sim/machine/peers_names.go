package machine

import "slices"

// This file has the names of a run with Peers, which may lead elsewhere for a while.

// wrongName leads one host elsewhere until a step.
type wrongName struct {
	from    *machineHost
	address string       // "" stands for all addresses
	to      *machineHost // nil if the name leads to nothing
	until   int
}

const (
	foreignName = "foreign"
	// foreignIDs is added to the ids in the foreign cluster, which makes them differ from all others.
	foreignIDs = 1_000_000
)

// startForeignCluster founds a cluster of two with other addresses. Wrong names are its only faults.
func (r *peersRun) startForeignCluster() {
	f := r.newPeersRun(&machinePlan{
		seed:          r.plan.noise(41),
		groups:        1,
		peers:         true,
		founders:      2,
		snapshotBytes: r.plan.snapshotBytes,
		rests:         r.plan.rests,
	})
	f.name = foreignName
	f.resolve = r.lookUp
	r.foreign = f
	for range f.plan.founders {
		f.addServer()
	}
	f.waitUntil(Converges, convergeSteps, "begin", f.whole)
}

func (r *peersRun) stepForeignCluster() {
	if r.foreign == nil {
		return
	}
	r.foreign.step()
	if f := r.foreign.failure; f != nil {
		r.fail(f.Rule, "in a second, unrelated cluster of the simulation: %s", f.Detail)
	}
}

// mislead performs an event that makes a name wrong.
func (r *peersRun) mislead(s *peerServer, e machineEvent) {
	name := wrongName{from: s.host, until: r.now + e.length}
	if r.host(e.other) != nil {
		name.address = r.servers[e.other-1].address
	}
	oneOf := func(hosts []*machineHost) *machineHost {
		return hosts[r.plan.noise(uint64(e.at), e.member, e.other, 42)%uint64(len(hosts))]
	}
	switch e.what {
	case eventAstray:
		name.to = oneOf(r.hosts)
	case eventAbroad:
		name.to = oneOf(r.foreign.hosts)
	case eventIntrude:
		name.from = oneOf(r.foreign.hosts)
		name.address = ""
		name.to = s.host
	}
	r.wrongNames = append(r.wrongNames, name)
}

// healWithForeignAddress performs eventMislist. The Peers of the new member lead to two clusters, and both answer.
func (r *peersRun) healWithForeignAddress() {
	for _, e := range r.plan.events {
		if e.what != eventMislist || r.failure != nil || r.host(e.member) == nil {
			continue
		}
		s := r.servers[e.member-1]
		if r.stranded(s) {
			continue
		}
		s.mislisted = r.foreign.servers[e.other%r.foreign.plan.founders].address
		r.wipe(s, e.length)
		r.waitUntil(Converges, convergeSteps, "readmit a wiped member whose Peers also list an address of another cluster", r.converged)
	}
}

// lookUp returns the running host that a host of either cluster reaches at an address, or nil.
func (r *peersRun) lookUp(from *machineHost, address string) *machineHost {
	to := r.hostAt(address)
	if to == nil && r.foreign != nil {
		to = r.foreign.hostAt(address)
	}
	for _, name := range r.wrongNames {
		matches := name.from == from && (name.address == "" || name.address == address)
		if matches && r.now < name.until {
			to = name.to
		}
	}
	if to == nil || !to.isUp() {
		return nil
	}
	sameCluster := to.run == from.run
	if sameCluster && to.run.isCut(from.id, to.id) {
		return nil
	}
	return to
}

func (r *peersRun) hostAt(address string) *machineHost {
	if i := slices.IndexFunc(r.servers, func(s *peerServer) bool { return s.address == address }); i >= 0 {
		return r.hosts[i]
	}
	return nil
}
