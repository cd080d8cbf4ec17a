package member

import (
	"sync"
	"time"

	"github.com/raft/raft/raftexample/api"
)

const (
	// maxStrangers limits how many unknown members may connect. A member is unknown if it is not in
	// the configuration that was last applied here.
	maxStrangers = 16
	// strangerMemory is how long an unknown member is remembered after it has disconnected.
	strangerMemory = 5 * time.Minute
	// strangerPause is the time between checks for disconnected unknown members.
	strangerPause = time.Minute
)

// strangers records the peers that connect to this member but are not in its list of members. Each
// stranger costs connections, memory and metrics. Without TLS, one client can pretend to be many
// strangers. So their number is limited.
type strangers struct {
	mu sync.Mutex
	// seen has the unknown members, with the last time at which each was connected.
	seen map[uint64]time.Time
}

// admit reports whether the member with this id may connect. Up to maxStrangers unknown members may
// connect: a newly added member may need our vote before we learn that it was added.
func (s *strangers) admit(id uint64, members []api.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meet(members)
	if contains(members, id) {
		return true
	}
	if _, known := s.seen[id]; !known && len(s.seen) >= maxStrangers {
		return false
	}
	if s.seen == nil {
		s.seen = map[uint64]time.Time{}
	}
	s.seen[id] = time.Now()
	return true
}

// meet forgets the strangers that have since joined the configuration. The caller holds mu.
func (s *strangers) meet(members []api.Member) {
	for _, m := range members {
		delete(s.seen, m.ID)
	}
}

// forget removes unknown members that have been disconnected for strangerMemory, and calls drop for
// each.
func (s *strangers) forget(members []api.Member, connected map[uint64]bool, drop func(id uint64)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meet(members)
	now := time.Now()
	for id, seen := range s.seen {
		switch {
		case connected[id]:
			s.seen[id] = now
		case now.Sub(seen) >= strangerMemory:
			delete(s.seen, id)
			drop(id)
		}
	}
}

// forgetStrangers removes unknown members that have been disconnected for a long time. It also
// removes them from the transport.
func (m *Member) forgetStrangers() {
	connected := map[uint64]bool{}
	for _, p := range m.transport.Stats().Peers {
		connected[p.ID] = p.Control.ReceiveActive || p.Bulk.ReceiveActive || p.Snapshots.Receiving
	}
	m.security.strangers.forget(m.node.Members(), connected, m.node.Forget)
}
