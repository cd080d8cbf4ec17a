package belonging

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// Recover makes a second cluster if the former members come back. Each side may then answer commands that the other
// lacks, and only a person can decide which history to keep. The recovered side goes on, because an old server that
// boots must not stop it, and says so for as long as they meet. The former side stops answering (split_marks.go).

// recovery is what a member knows of a recovery, on either side.
type recovery struct {
	// own: this member is the recovered one. It had this address then, and its cluster had the id former.
	own      bool
	address  string
	former   wire.ClusterID
	formers  []wire.ClusterID // Lineage.Formers
	expelled IDs              // the members that Recover has removed
	// met holds the tick of the last contact with each host of the other side.
	met map[uint64]uint64
	// splitBy is Record.SplitBy. unstored is set while no write has its latest change.
	splitBy  map[uint64]uint64
	unstored bool
}

// recoveryIn returns the recovery that a record describes, or nil.
func recoveryIn(r *Record, self uint64) *recovery {
	own := r.Recovered || len(r.Expelled) > 0
	if !own && len(r.SplitBy) == 0 {
		return nil
	} else if !own {
		return &recovery{splitBy: maps.Clone(r.SplitBy)}
	}
	found := &recovery{own: true, former: r.Former, formers: r.Formers, expelled: r.Expelled, splitBy: maps.Clone(r.SplitBy)}
	if r.Recovered {
		found.address = r.Founders[self]
	}
	return found
}

// isExpelled reports whether a frame is from a member that Recover has removed, and not from its successor on that host.
func (s *State) isExpelled(f *wire.Frame) bool {
	if s.recovery == nil || !s.recovery.expelled.Has(f.From) {
		return false
	}
	if formers := s.recovery.formers; s.OfOtherCluster(f) { // it may also come from a later recovery
		return len(formers) == 0 || slices.Contains(formers, 0) || slices.Contains(formers, f.Cluster)
	}
	m := s.world.Members()
	return f.Cluster == 0 && (m.Stays[f.From] == 0 || m.IsSpent(f.From))
}

// otherSide returns the hosts of the other side that this member has just met, by ascending id. A refused host
// dials again within a second, at whatever Config.Tick.
func (s *State) otherSide() []uint64 {
	if s.recovery == nil {
		return nil
	}
	now := s.world.Now()
	lasts := 4*ElectionTicks + s.world.Ticks(2)
	return slices.DeleteFunc(ids(s.recovery.met), func(id uint64) bool { return now > s.recovery.met[id]+lasts })
}

// met notes a contact with a host of the other side. recovered says that this member is the recovered one.
func (s *State) met(host uint64, recovered bool) {
	if !recovered && (!s.isMember(host) || s.world.Members().IsSpent(host)) {
		return
	}
	if !recovered && s.isHalfAdded() && s.isLongLeaderless() {
		s.end(ErrExpelled) // nobody would complete its addition
		return
	}
	if s.recovery == nil {
		s.recovery = &recovery{}
	}
	r, known := s.recovery, len(s.otherSide()) > 0
	if !known {
		r.met = map[uint64]uint64{}
		r.own = recovered
	}
	r.met[host] = s.world.Now()
	if !known {
		s.log(slog.LevelError, "split brain detected: a recovered cluster and members of the original "+
			"cluster are both running", "why", s.Split())
	}
	if !recovered {
		s.markMet(host)
	}
}

// meetAgain dials a host that has refused this one, if both were recovered. Neither needs the other, so they would
// meet only at a start, and their reports would expire.
func (s *State) meetAgain(host uint64) {
	if s.world.DirOf(host) == wire.ExpelledDirID && IDs(s.otherSide()).Has(host) {
		s.introduceTo(host)
	}
}

// tellRecovered answers a frame of the former cluster, and reports whether it has done so. Its sender has joined
// too late for the recovered log to name it.
func (s *State) tellRecovered(f *wire.Frame) (told bool) {
	fromFormer := s.recovery != nil && f.Cluster != 0 && f.Cluster == s.recovery.former
	if !fromFormer || f.Kind == wire.FrameRecovered {
		return false
	}
	s.met(f.From, true)
	s.do(Send{To: f.From, Cluster: f.Cluster, Kind: wire.FrameRecovered})
	return true
}
