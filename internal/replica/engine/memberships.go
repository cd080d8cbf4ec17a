package engine

import "github.com/raft/raft/internal/replica/belonging"

// memberships caches recent membership values, so that groups with equal members can share one.
type memberships struct {
	newest [16]*belonging.Membership
	next   int
}

// share returns a cached membership that is equal to m. If there is none, it caches and returns m.
func (s *memberships) share(m *belonging.Membership) *belonging.Membership {
	for _, known := range s.newest {
		if known != nil && known.Equal(m) {
			return known
		}
	}
	s.newest[s.next] = m
	s.next = (s.next + 1) % len(s.newest)
	return m
}
