package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/raftlog/memfs"
)

// This file has the faults that part a directory from its address, in a run with Peers.

// volume is a directory that is mounted at the step `due`.
type volume struct {
	fs        *memfs.FS
	neighbour simhost.Neighbour
	member    *machineMember
	id        uint64
	due       int
	early     bool // it is mounted as soon as the empty directory takes part
}

// mountLate restarts a server with an empty directory for some steps, if the others are a majority.
func (r *peersRun) mountLate(s *peerServer, e machineEvent) {
	if !s.begun || s.unmounted != nil || r.moving || r.stranded(s) {
		return
	}
	h := s.host
	r.crash(h, false, 1)
	s.unmounted = &volume{
		fs:        h.fs,
		neighbour: h.neighbour,
		member:    s.machineMember,
		id:        s.id,
		due:       r.now + e.length,
		early:     e.other%2 == 1,
	}
	r.swapped = true
	r.renew(s)
}

// mount restarts a server with its own directory, unless the majority needs the other one by now.
func (r *peersRun) mount(s *peerServer) {
	v, h := s.unmounted, s.host
	s.unmounted = nil
	if r.stranded(s) {
		return
	}
	r.crash(h, false, 1)
	h.fs = v.fs
	h.neighbour = v.neighbour
	h.members = []*machineMember{v.member}
	s.machineMember = v.member
	s.id = v.id
	s.displaced = true
	s.votes = false
}

// mayBeStray reports whether the others may rightly have bootstrapped another cluster than that of s: a
// directory has been away, and the cluster of s has committed nothing but the bootstrap.
func (r *peersRun) mayBeStray(s *peerServer) bool {
	return r.swapped && s.group.truth.last() <= uint64(r.plan.founders)
}

// dropUnmounted loses the directories that are not mounted. It is called when the majority is lost: new members
// cannot see these directories, and rightly found a second cluster.
func (r *peersRun) dropUnmounted() {
	for _, s := range r.servers {
		s.unmounted = nil
	}
}

// shift lets two servers swap their addresses.
func (r *peersRun) shift(s *peerServer, e machineEvent) {
	if r.host(e.other) == nil || e.other == e.member || r.moving {
		return
	}
	other := r.servers[e.other-1]
	s.address, other.address = other.address, s.address
	s.displaced, other.displaced, r.shifted = true, true, true
	r.crash(s.host, false, 1+int(r.plan.noise(uint64(r.now), 43)%uint64(e.length)))
	r.crash(other.host, false, e.length)
}

// move restarts a server at a new address. No directory may be lost until the log has that address: a lost member
// whose address no server has stays until an operator removes it.
func (r *peersRun) move(s *peerServer, down int) {
	isUnmounted := func(s *peerServer) bool { return s.unmounted != nil }
	mayMove := r.moving || r.whole() && !slices.ContainsFunc(r.servers, isUnmounted)
	if !mayMove || !s.begun {
		return
	}
	s.address = r.address(s.host.id, r.now)
	r.moving = true
	r.crash(s.host, false, down)
}
