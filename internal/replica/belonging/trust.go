package belonging

import (
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Rule 3: a frame counts only if all of this holds.
//   - The frame carries the id of the cluster. If one side has no id, the sender's welcome must have
//     named the same founders.
//   - The sender is a member.
//   - The sender has the directory that this host has stored for it.
//
// If that is not certain yet, this member asks, and drops the frame, as the network might have done.

// doubts is what a member has found out about hosts that it could not believe at once. Most members
// need none of it.
type doubts struct {
	checked IDs               // hosts whose welcome has described this cluster
	named   IDs               // the members according to another member, which may know more than this one
	foreign IDs               // members that are being added, but belong to another cluster
	stays   map[uint64]uint64 // see State.stayOf
	// withoutID are the members that have told this leader that the cluster has no id.
	withoutID IDs
	// asked are the hosts that State.askBack has asked at the tick askedAt.
	asked   IDs
	askedAt uint64
}

// doubts returns the doubts of this member, allocating them if nil.
func (s *State) doubts() *doubts {
	if s.doubted == nil {
		s.doubted = &doubts{}
	}
	return s.doubted
}

// isOwnKind reports whether frames of a kind are for this package alone.
func isOwnKind(k wire.Kind) bool {
	return k == wire.FrameIntroduction ||
		k == wire.FrameWelcome ||
		k == wire.FrameAddMe ||
		k == wire.FrameRemoved ||
		k == wire.FrameRecovered ||
		k == wire.FrameSplit
}

// IsRoutine reports whether a frame counts, and is of no concern to this package. Any other frame is an event.
func (s *State) IsRoutine(f *wire.Frame) bool {
	trusted := s.cluster != 0 && f.Cluster == s.cluster && f.Known
	if !trusted || isOwnKind(f.Kind) || !s.TakesPart() || s.IsSplit() {
		return false
	}
	_, heard := s.world.LastHeard(f.From)
	return heard && !s.hasLeft(f.From) && !s.MayBeFormer(f.From)
}

// Counts reports whether the rest of the member may act on a frame.
func (s *State) Counts(f *wire.Frame) bool {
	switch {
	case !s.TakesPart() || isOwnKind(f.Kind) || !f.Known || !s.isOurs(f.From, f.Cluster):
		return false
	case s.MayBeFormer(f.From):
		return f.From == s.world.Leader().ID
	case s.hasLeft(f.From):
		// A removed leader leads until it has applied its removal. Proposals get their refusal.
		return f.From == s.world.Leader().ID || f.Message.GetType() == raftpb.MsgProp
	}
	return s.isMember(f.From)
}

// MayFetch reports whether a host may receive a snapshot of this group.
func (s *State) MayFetch(from *wire.Remote, cluster wire.ClusterID) bool {
	return s.isOurs(from.ID, cluster) && !s.world.Members().IsSpent(from.ID) && s.isMember(from.ID) && s.world.DirOf(from.ID) == from.DirID
}

// IsForeign reports whether a member that is being added is known to belong to another cluster.
func (s *State) IsForeign(id uint64) bool { return s.doubted != nil && s.doubted.foreign.Has(id) }

// OfOtherCluster reports whether a frame carries the id of another cluster.
func (s *State) OfOtherCluster(f *wire.Frame) bool {
	return s.cluster != 0 && f.Cluster != 0 && f.Cluster != s.cluster
}

// isOurs reports whether a host that names this id, or 0, is known to be of this cluster.
func (s *State) isOurs(host uint64, cluster wire.ClusterID) bool {
	if s.cluster != 0 && cluster != 0 {
		return cluster == s.cluster
	}
	return s.doubted != nil && s.doubted.checked.Has(host)
}

// isMember reports whether a host is a member according to this log or to another member. Until the log names
// members, those count that the Config names, or whose directory ids the enrolment has stored.
func (s *State) isMember(id uint64) bool {
	members := s.world.Members().Addresses
	_, known := members[id]
	if len(members) == 0 {
		known = s.configured[id] != "" || s.world.DirOf(id) != ""
	}
	_, heard := s.world.LastHeard(id)
	return known || heard || s.stayOf(id) > 0 || s.doubted != nil && s.doubted.named.Has(id)
}

// isProven reports whether a frame comes from the host that its id stands for: it has the stored
// directory id, or this host has found it at its address. Hosts of other clusters use the same ids.
func (s *State) isProven(f *wire.Frame) bool {
	there := s.world.Dialed(f.From)
	return f.Known || there != nil && there.DirID == f.Remote.DirID
}

// doubt asks what is not certain about a frame, and tells its sender if that was removed.
func (s *State) doubt(f *wire.Frame) {
	told := s.tellRemoved(f) || s.tellRecovered(f)
	switch {
	case s.OfOtherCluster(f):
		if !told {
			s.noteOccupant(f)
			s.reportForeign(f.From, "cluster", f.Cluster.String(), "own", s.cluster.String())
		}
	case s.hasLeft(f.From) || s.MayBeFormer(f.From):
		s.askBack(f.From) // its welcome names its stay
	case f.Kind == wire.FrameRemoved:
		s.toldRemoved(f)
	case !s.isMember(f.From):
		s.askAbout(f.From)
	case !s.isOurs(f.From, f.Cluster):
		s.askBack(f.From)
	case !f.Known:
		s.storeDirs(f.From, map[uint64]string{f.From: f.Remote.DirID})
	case f.Kind == wire.FrameRecovered:
		s.met(f.From, false)
	case f.Kind == wire.FrameSplit:
		s.mark(f.Numbers.Two())
	case s.cluster == 0 && f.Cluster != 0:
		s.askBack(f.From) // its welcome brings the id
	}
}

// askAbout asks an unknown host for its key, and the known members whether that host is a member.
func (s *State) askAbout(unknown uint64) {
	s.askBack(unknown)
	for _, id := range ids(s.world.Members().Addresses) {
		s.askBack(id)
	}
}

// welcomed handles the answer to an introduction, on a member that takes part in its group.
func (s *State) welcomed(f *wire.Frame) {
	m := s.world.Members()
	_, listed := m.Addresses[f.From]
	if listed && !s.isProven(f) {
		return
	}
	w, record := s.readWelcome(f), s.world.Record()
	if w == nil || record == nil {
		return
	}
	d := s.doubts()
	own := membership.Lineage{Founders: record.Founders, Cluster: s.cluster}
	d.foreign.Remove(f.From)
	if w.Begun && s.cluster != 0 && w.Cluster == s.cluster && (s.isProven(f) || w.Key == s.key) {
		s.noteStay(f, w)
	}
	switch {
	case s.hasLeft(f.From):
	case !w.Begun:
		if m.IsUnregistered(f.From) && w.Added != nil && w.Added.Same(own) {
			s.register(f)
		} else if listed && s.cluster == 0 && record.Founders[f.From] != "" { // no cluster id names the directory of a late founder
			s.storeDirs(f.From, map[uint64]string{f.From: f.Remote.DirID})
		}
	case !w.Same(own):
		if listed {
			d.foreign.Add(f.From)
			s.noteIfStray(w)
		}
		s.reportForeign(f.From, "founders", ids(w.Founders), "cluster", w.Cluster.String(), "own", s.cluster.String())
	case s.isMember(f.From) || s.cluster != 0 && w.Key == s.key: // all members that this one knows may have been replaced
		s.believe(f, w)
	}
}

// believe takes over what a member of this cluster says in its welcome, once its directory id is stored.
func (s *State) believe(f *wire.Frame, w *welcome) {
	stored := s.storeDirs(f.From, map[uint64]string{f.From: f.Remote.DirID})
	if !stored || s.world.DirOf(f.From) != f.Remote.DirID {
		return
	}
	d := s.doubts()
	d.checked.Add(f.From)
	for _, id := range ids(w.Members) {
		d.named.Add(id)
		s.storeFromOldLeader(f.From, id, w.Dirs[id])
	}
	if len(s.world.Members().Addresses) == 0 {
		s.do(Reach{Addresses: w.Members})
	}
	s.adopt(w.Lineage)
	s.lacksID(f.From, w.Term)
}

// resumeChecks goes on after the directory ids of these hosts were stored.
func (s *State) resumeChecks(hosts []uint64) {
	for _, id := range hosts {
		if dir := s.world.DirOf(id); dir != "" {
			s.welcome(id, dir) // a new member waits for this
			s.introduceTo(id)
		}
	}
}

// checkAll calls check for each member.
func (s *State) checkAll() {
	members := s.world.Members().Addresses
	for id := range members {
		if s.isUnchecked(id) { // seldom, so the ids are sorted only then
			for _, id := range ids(members) {
				s.check(id)
			}
			return
		}
	}
}

// check introduces this member to one whose directory it does not know, or that is being added. So this host
// stores its directory id, or learns that it is foreign. A new member may lack the address of this one, and
// then could not ask for a welcome. So it gets one in advance, if its directory id is known.
func (s *State) check(id uint64) {
	if !s.isUnchecked(id) {
		return
	}
	s.storeRegistered(id)
	s.invite(id)
}

func (s *State) invite(id uint64) {
	dir := s.world.DirOf(id)
	if there := s.world.Dialed(id); dir == "" && there != nil {
		dir = there.DirID
	}
	if s.world.Members().IsJoiner(id) && dir != "" {
		s.welcome(id, dir)
	}
	s.introduceTo(id)
}

func (s *State) isUnchecked(id uint64) bool {
	m := s.world.Members()
	_, heard := s.world.LastHeard(id)
	if isOtherMember := id != s.self() && m.Addresses[id] != ""; !isOtherMember {
		return false
	}
	if s.world.DirOf(id) == "" {
		return true
	}
	silentCandidate := m.IsJoiner(id) && !heard
	return silentCandidate || s.MayBeFormer(id)
}
