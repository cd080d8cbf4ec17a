package replica

import (
	"io"

	"github.com/raft/raft/internal/replica/offline"
)

// Stored gives read access to the data directory of a stopped member, for tools that export its state. See
// [ReadStored].
type Stored struct{ stored *offline.Stored }

// ReadStored opens the data directory of a stopped member, calls f with it, and returns the error of f. The member
// cannot start during the call. ReadStored writes nothing to dir, so the disk may be full or read-only. It opens no
// network connection.
//
// The error matches raftlog.ErrLocked if the member runs, raft.ErrDataLoss if nothing is left of its log, and
// [ErrConfig] if dir is not the directory of a member. Any other corruption is reported by [Stored.Replay], if it
// affects the replay.
func ReadStored(dir string, f func(*Stored) error) error {
	return offline.ReadStored(dir, func(s *offline.Stored) error { return f(&Stored{s}) })
}

// Replay brings the caller's copy of the state up to date from the stored snapshots and log. applied is the last
// log index that the copy already includes, or 0 if it is empty. In log order, Replay calls restore with each
// snapshot to load, as for Machine.Restore, and apply with each encoded command. It stops at the first error from
// either function.
//
// Only entries that are known to be committed are replayed. If the member was the only voter, that is all entries.
// Otherwise the last commands may be omitted, because a member stores its commit index only with its next log
// write. If you know a higher commit index, pass it as committed.
//
// If the log is corrupt, Replay stops at the first lost entry after applied. If the corruption may have affected
// the result, the error matches raft.ErrDataLoss, and the last replayed commands may be uncommitted.
func (s *Stored) Replay(applied, committed uint64, restore func(io.Reader) error, apply func(command []byte) error) error {
	return s.stored.Replay(offline.Replay{Applied: applied, Committed: committed, Restore: restore, Apply: apply})
}

// Diverged reports whether the member's state differed from that of others at its last comparison (see
// [Member.Verify]). An export of that state may be wrong.
func (s *Stored) Diverged() (bool, error) { return s.stored.Diverged() }

// Reached returns the log index that the most recent call of Replay has reached so far, even if that call failed.
func (s *Stored) Reached() uint64 { return s.stored.Reached() }
