package base

import (
	"github.com/raft/raft/internal/replica/membership"
)

// SnapshotInfo describes a snapshot: the state after the entry at Index. It is never changed.
type SnapshotInfo struct {
	Index, Term uint64
	Members     *membership.Membership
	// Size is the size of the file in bytes.
	Size int64
	// Stateless: the file holds only the members, because the state machine has the state on disk.
	Stateless bool
	// Pinned: the file is stateless, but the machine holds the state for a transfer. Size is that of the transfer.
	Pinned bool
	// State is about the size of the state of a replica.Pinner, or 0.
	State int64
	// LogBytes is retention.total at Index, if this member has taken the snapshot since its start.
	LogBytes int64
}
