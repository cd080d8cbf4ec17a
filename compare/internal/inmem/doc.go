// Package inmem measures only consensus, with this library and go.etcd.io/raft/v3. The members are
// in one process. Messages are not encoded, and each member is a RawNode.
// Each library keeps its logs in its own MemoryStorage. Times and allocations are totals for all
// members.
package inmem

import "fmt"

// The names of the libraries in the tables.
const (
	Ours = "this library"
	Etcd = "etcd raft"
	// EtcdBatched is etcd's raft with a caller that combines several proposals in one message.
	EtcdBatched = "etcd raft, batched by its caller"
)

// Settings describes the settings of the libraries.
func Settings() string {
	return fmt.Sprintf("In memory: both with pre-vote and check-quorum, appends of at most %d MiB, %d of them under way",
		maxSizePerMsg>>20, maxInflightMsgs)
}

const (
	maxSizePerMsg   = 1 << 20
	maxInflightMsgs = 256
)
