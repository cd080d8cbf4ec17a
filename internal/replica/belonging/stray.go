package belonging

import (
	"fmt"
	"log/slog"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// With Config.Peers, one member may complete a bootstrap, and lose its volume before the others hear of that. They then
// bootstrap another cluster, with the empty directory that has taken its place. If the volume comes back, its member is a
// stray: its cluster never gets a leader, and it cannot join the other one. Only an operator may give up a directory, so
// this file decides nothing. It lets both sides name the cause.

// occupant is a member of another cluster that has the address of one of ours. at is the tick of its last frame.
type occupant struct{ id, at uint64 }

// otherBootstrap is another cluster that one of our initial members has bootstrapped. It had a leader at the tick `at`.
type otherBootstrap struct {
	cluster wire.ClusterID
	at      uint64
}

// mayBeStray reports whether this member has neither voted nor heard a leader, so that its log holds only the bootstrap.
func (s *State) mayBeStray() bool { return s.peers != nil && s.world.Progress().Term <= 1 }

// askIfStray asks the initial members for their cluster. It is called regularly while there is no leader.
func (s *State) askIfStray() {
	if !s.mayBeStray() {
		return
	}
	for _, id := range ids(s.world.Members().Addresses) {
		s.askBack(id)
	}
}

// noteIfStray is called if one of our members answers for another cluster. If that cluster has no leader, ours may still
// be the one that goes on. The id of a recovered cluster does not follow from its directories, and split.go explains that.
func (s *State) noteIfStray(w *welcome) {
	if !s.mayBeStray() || w.Leader == 0 || bootstrapID(s.world.Group(), w.Founders, w.Dirs) != w.Cluster {
		return
	}
	known := s.Stray() != ""
	s.peers.other = otherBootstrap{cluster: w.Cluster, at: s.world.Now()}
	if !known {
		s.log(slog.LevelError, "this member cannot take part in the cluster", "why", s.Stray())
	}
}

// Stray returns the cause and the remedy if this member is a stray. Otherwise it returns "".
func (s *State) Stray() string {
	if !s.mayBeStray() || s.peers.other.cluster == 0 || s.world.Now() >= s.peers.other.at+answerTicks {
		return ""
	}
	return fmt.Sprintf("other initial members have bootstrapped the cluster %s without this member, probably while its "+
		"server ran with another data directory, and that cluster has a leader. This member has never had one, so its "+
		"directory holds no acknowledged command: stop this member, move its data directory aside, and start it again",
		s.peers.other.cluster)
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

// Trouble returns why a member cannot be reached, if that is known.
func (s *State) Trouble(id uint64) base.Reason {
	contact := s.world.Contact(id)
	trouble := base.Because(contact.Cause, contact.Trouble)
	if s.peers == nil || trouble.Text == "" {
		return trouble
	}
	other, found := s.peers.occupants[s.world.Members().Addresses[id]]
	if !found || s.world.Now() >= other.at+answerTicks {
		return trouble
	}
	return base.Because(base.CauseOtherCluster, fmt.Sprintf("its server runs member %d, whose data directory belongs to another cluster: "+
		"put the right directory back, or follow the advice in the status of that server", other.id))
}
