package belonging

import (
	"cmp"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Rule 4: the log registers one directory for each added member, and only that directory is admitted.
// docs/develop/proofs-replica.md#a-lost-disk has the argument.
//
// A leader of 0.14 registers nothing. Under it, the members rely on the directory id that it has stored.
//
// A snapshot of 0.14 drops the registrations, so a voter may lack one that the leader has. So the addition of a host
// that returns repeats its registration.

// needsRegistration reports whether this member leads, and has yet to register the directory of a candidate.
func (s *State) needsRegistration(id uint64) bool {
	return s.world.Leader().IsSelf && s.world.Members().IsUnregistered(id)
}

// followsOldLeader reports whether the leader is known to run 0.14.
func (s *State) followsOldLeader() bool { return s.world.RunsLastRelease(s.world.Leader().ID) }

// register handles the welcome of an unregistered candidate, which knows that this cluster has added it. If the leader
// cannot propose now, it does so after a later welcome.
func (s *State) register(f *wire.Frame) {
	switch id := f.From; {
	case s.leadsWithAllMembers() && !s.world.Progress().Changing:
		// The voters stay the same, so the checks of the addition are not repeated.
		dir := cmp.Or(s.world.Members().Dirs[id], f.Remote.DirID)
		details := membership.ChangeDetails{Dirs: map[uint64]string{id: dir}, Force: true}
		s.do(Wake{})
		s.propose(membership.Change(raftpb.ConfChangeUpdateNode, id, details), id, "a new member has responded", "id", id)
	case s.followsOldLeader() && s.world.DirOf(id) == "":
		s.askBack(s.world.Leader().ID)
	}
}

// storeRegistered begins to store the directory id that the log has registered for a member.
func (s *State) storeRegistered(id uint64) {
	if dir := s.world.Members().Dirs[id]; dir != "" {
		s.storeDirs(id, map[uint64]string{id: dir})
	}
}

// storeFromOldLeader takes the directory id of a candidate from the welcome of a member, if that leads and runs 0.14.
func (s *State) storeFromOldLeader(from, id uint64, dir string) {
	m := s.world.Members()
	if dir != "" && from == s.world.Leader().ID && s.followsOldLeader() && m.IsJoiner(id) && m.Dirs[id] == "" {
		s.storeDirs(id, map[uint64]string{id: dir})
	}
}

// confirms reports whether this member may tell another one that it has stored its directory id. A new member takes
// part once enough voters say so. That this host knows the directory from another group is not enough.
func (s *State) confirms(id uint64) bool {
	m := s.world.Members()
	if registered := m.Dirs[id]; registered != "" {
		return registered == s.world.DirOf(id)
	}
	return !m.IsJoiner(id) || s.followsOldLeader()
}
