package replica

import (
	"io"

	"github.com/raft/raft/internal/replica/host"
)

// Stored reads the directory of a member that is not running, for a tool that gets its state out.
type Stored struct{ stored *host.Stored }

// ReadStored calls f, and returns its error. The member cannot start meanwhile. ReadStored changes nothing in dir, so the
// disk may be full or read-only, and it opens no connection.
//
// The error matches raftlog.ErrLocked if the member runs, raft.ErrDataLoss if nothing is left of its log, and [ErrConfig] if dir is
// not the directory of a member. Other damage is an error of [Stored.Replay], if it matters there.
func ReadStored(dir string, f func(*Stored) error) error {
	return host.ReadStored(dir, func(s *host.Stored) error { return f(&Stored{s}) })
}

// Replay brings a state up to date that includes the log up to the index `applied`, or is empty for 0. In the order of
// the log, it calls restore with the input of Machine.Restore, and apply with each encoded command. It stops at their first error.
//
// It passes only entries that are known to be committed. For a lone voter, these are all. Any other member stores its commit
// index with its next write, so the last commands may be left out. Entries up to `committed` count as committed, too.
//
// In a damaged log, it goes on up to the first lost entry after `applied`. If the damage may have changed the result, the
// error matches raft.ErrDataLoss. The last commands that it has passed may then be uncommitted.
func (s *Stored) Replay(applied, committed uint64, restore func(io.Reader) error, apply func(command []byte) error) error {
	return s.stored.Replay(host.Replay{Applied: applied, Committed: committed, Restore: restore, Apply: apply})
}

// Reached returns the index up to which the latest Replay has brought the state so far, even if it has failed.
func (s *Stored) Reached() uint64 { return s.stored.Reached() }
