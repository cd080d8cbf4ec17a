package belonging

import (
	"cmp"
	"log/slog"
	"maps"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
)

// The former side of a recovery marks the recovered member, and gives no answers while it has a mark. The mark is on
// disk, because the other side keeps its commands when either side restarts. It ends when the log removes that member,
// so one act of the operator chooses this history for all members, even for those that are down.
//
// A marked member answers each frame with its marks, before anything else. Its votes, its acknowledgements and its
// responses to reads follow in the same lane. So a member that has never met the other side learns of it before it can
// use a majority that includes a marked one.

// IsSplit reports whether this member knows that one of its cluster has been recovered, and has run without it.
func (s *State) IsSplit() bool {
	if s.phase == New {
		r := s.world.Record()
		return r != nil && len(r.SplitBy) > 0
	}
	return len(s.splitBy()) > 0
}

func (s *State) splitBy() map[uint64]uint64 {
	if s.recovery == nil {
		return nil
	}
	return s.recovery.splitBy
}

// LastMet returns the tick of the last contact with a marked member, unless it has been silent for too long to be running.
func (s *State) LastMet(id uint64) (tick uint64, recent bool) {
	if _, marked := s.splitBy()[id]; !marked || !IDs(s.otherSide()).Has(id) {
		return 0, false
	}
	return s.recovery.met[id], true
}

// markMet marks a host that has just said that it was recovered. A member that replays the log from before its own
// cluster's recovery knows members that are no longer its concern.
func (s *State) markMet(host uint64) {
	if s.world.Members().Addresses[host] == "" {
		return
	}
	applied := s.world.Progress().Applied
	if r := s.world.Record(); r == nil || applied >= r.Since {
		s.mark(host, applied)
	}
}

// mark notes that a member was recovered. It belonged to the cluster at the index.
func (s *State) mark(member, index uint64) {
	if _, marked := s.splitBy()[member]; marked || s.hasRemoved(member, index) {
		return
	}
	s.recovery = cmp.Or(s.recovery, &recovery{})
	s.recovery.splitBy = membership.Merged(s.recovery.splitBy, map[uint64]uint64{member: index})
	s.log(slog.LevelError, "this member refuses reads and commands", "why", s.Split())
	s.storeMarks()
	for _, id := range ids(s.world.Members().Addresses) {
		if id != s.self() && id != member {
			s.tellMarks(id)
		}
	}
}

// hasRemoved reports whether the log has removed a member after an index. A Host may have returned since.
func (s *State) hasRemoved(member, index uint64) bool {
	m := s.world.Members()
	return s.world.Progress().Applied >= index && (m.IsSpent(member) || m.Stays[member] > index)
}

func (s *State) tellMarks(to uint64) {
	for _, member := range ids(s.splitBy()) {
		s.send(to, wire.FrameSplit, wire.Numbers{member, s.recovery.splitBy[member]})
	}
}

// reviewMarks ends the marks of removed members, and stores what could not be stored before.
func (s *State) reviewMarks() {
	r := s.recovery
	if r == nil {
		return
	}
	before := len(r.splitBy)
	maps.DeleteFunc(r.splitBy, s.hasRemoved)
	if len(r.splitBy) < before {
		r.met = nil
		s.log(slog.LevelWarn, "a recovered member was removed, so this cluster gives up the commands of that member's cluster")
	}
	if len(r.splitBy) < before || r.unstored {
		s.storeMarks()
	}
}

func (s *State) storeMarks() {
	record := s.world.Record()
	s.recovery.unstored = record == nil // the first record is on its way to the disk
	if record != nil {
		changed := *record
		changed.SplitBy = maps.Clone(s.recovery.splitBy)
		s.do(Store{Record: &changed})
	}
	s.do(Wake{})
}
