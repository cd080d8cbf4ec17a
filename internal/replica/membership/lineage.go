package membership

import (
	"maps"

	"github.com/raft/raft/internal/replica/wire"
)

// Lineage identifies a cluster.
type Lineage struct {
	Founders map[uint64]string
	Cluster  wire.ClusterID `json:",omitempty"`
	// Key comes with the id. Any host may learn the id, but only members get the key. So it proves that
	// a host is a member, even to one that has missed all changes since.
	Key uint64 `json:",omitempty"`
	// Since is the last entry of the recovery that has begun this cluster, or 0.
	Since uint64 `json:",omitempty"`
	// Formers are the ids before all recoveries. Version 0.4 leaves them out, and those before 0.8 tell them to no new member.
	Formers []wire.ClusterID `json:",omitempty"`
}

// Same reports whether both describe one cluster. Without an id, only the founders can tell.
func (l Lineage) Same(other Lineage) bool {
	if l.Cluster != 0 && other.Cluster != 0 {
		return l.Cluster == other.Cluster
	}
	return maps.Equal(l.Founders, other.Founders)
}
