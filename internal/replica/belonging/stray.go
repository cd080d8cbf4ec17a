package belonging

import (
	"fmt"
	"log/slog"

	"github.com/raft/raft/internal/replica/wire"
)

// With Config.Peers, one member may complete a bootstrap, and lose its volume before the others hear of that. They then
// bootstrap another cluster, with the empty directory that has taken its place. If the volume comes back, its member is a
// stray: its cluster never gets a leader, and it cannot join the other one. Only an operator may give up a directory, so
// this file decides nothing. It lets both sides name the cause.

// strayAdvice is the remedy for a stray.
const strayAdvice = "stop this member, move its data directory aside, and start it again"

// occupant is a member of another cluster that has the address of one of ours. at is the tick of its last frame.
type occupant struct{ id, at uint64 }

// askIfStray asks the initial members for their cluster. It is called regularly while there is no leader.
func (s *State) askIfStray() {
	hadLeader := s.world.Progress().AppliedTerm > 1 // the entries of a bootstrap have term 1
	if s.peers == nil || hadLeader || s.peers.stray != "" {
		return
	}
	for _, id := range ids(s.world.Members().Addresses) {
		s.askBack(id)
	}
}

// noteIfStray is called with the welcome of a member of another cluster. A directory bootstraps at most one cluster. So if
// half of our initial members have bootstrapped that one, ours has never had a majority. The id of a recovered cluster
// does not follow from its directories, so a recovery is never mistaken for that.
func (s *State) noteIfStray(w *welcome, own *Record) {
	if s.peers == nil || s.peers.stray != "" || w.Cluster == 0 || foundedID(s.world.Group(), w.Founders, w.Dirs) != w.Cluster {
		return
	}
	var others []uint64
	for _, id := range ids(own.Founders) {
		if w.Founders[id] != "" && w.Dirs[id] == s.world.DirOf(id) {
			others = append(others, id)
		}
	}
	if 2*len(others) < len(own.Founders) {
		return
	}
	s.peers.stray = fmt.Sprintf("the initial members %v have bootstrapped the cluster %s without this member, probably while "+
		"its server ran with another data directory. This member's own cluster never had a leader, so its directory "+
		"holds no acknowledged command: %s", others, w.Cluster, strayAdvice)
	s.log(slog.LevelError, "this member cannot take part in the cluster", "why", s.peers.stray)
}

// Stray returns the cause and the remedy if this member is a stray. Otherwise it returns "".
func (s *State) Stray() string {
	if s.peers == nil {
		return ""
	}
	return s.peers.stray
}

// noteOccupant is called with each frame of another cluster, unless a recovery explains it.
func (s *State) noteOccupant(f *wire.Frame) {
	if s.peers == nil {
		return
	}
	for _, id := range membersAt(s.world.Members().Addresses, f.Remote.Address) {
		if id != f.From {
			s.peers.occupants[f.Remote.Address] = occupant{id: f.From, at: s.world.Now()}
		}
	}
}

// Trouble returns why a member cannot be reached, or "".
func (s *State) Trouble(id uint64) string {
	trouble := s.world.Contact(id).Trouble
	if s.peers == nil || trouble == "" {
		return trouble
	}
	other, found := s.peers.occupants[s.world.Members().Addresses[id]]
	if !found || s.world.Now() >= other.at+answerTicks {
		return trouble
	}
	return fmt.Sprintf("its server runs member %d, whose data directory belongs to another cluster: "+
		"put the right directory back, or follow the advice in the status of that server", other.id)
}
