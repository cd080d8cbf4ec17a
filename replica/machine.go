package replica

import (
	"io"

	"github.com/raft/raft/internal/replica/host"
)

// Machine is a state machine. C is the type of its commands, R the type of their results; Open
// infers both from the methods. A Machine keeps its state in memory, unless it is also Persistent.
//
// Every member applies the same commands in the same order, and must come to the same state. So
// Apply may depend only on the state and the command, not on the time, random numbers or the
// order of a map. To refuse a command, return a result that says so, such as an error in R. Do
// not panic: a panic stops the member.
//
// While Apply, Restore or Persistent.Commit runs, nothing else uses the machine, except for
// Persistent.Sync. Functions given to Member.Read only read, so several of them may run at the same
// time, and together with Snapshot.
type Machine[C, R any] interface {
	// Apply executes a command. It must not change the command's data: if the command is a []byte, it
	// shares its memory with the log.
	Apply(C) R

	// Snapshot returns a function that writes the current state. Apply may be called while that
	// function runs. So Snapshot must copy everything that Apply may change.
	Snapshot() (func(io.Writer) error, error)

	// Restore replaces the whole state. Its input was written by a function that Snapshot returned.
	// Clear a map before you decode into it, because package json adds to what is there.
	Restore(io.Reader) error
}

// Persistent is implemented by a Machine that keeps its state on disk, for example in a database.
// After a restart, it continues with that state. Snapshots are taken only for members that lag.
//
// Commit makes the changes of Apply visible on disk, all at once. A crash may undo the latest
// commits, but none that a Sync has made durable. If a crash undoes a commit, it also undoes all
// later ones.
type Persistent interface {
	// Applied returns the index of the last Commit on disk, or 0 for none. Open calls it once.
	Applied() (uint64, error)

	// Commit stores everything that was applied since the last Commit, together with the index, in
	// one transaction. Callers get the results of their commands only after that.
	//
	// Restore is called between two commits: first Commit(0), then Restore, then Commit with
	// the index of the snapshot. So if a crash interrupts Restore, Applied must return 0.
	Commit(index uint64) error

	// Sync makes everything durable that was committed before the call. It is called before old
	// entries are removed from the log. Other methods may run at the same time.
	Sync() error
}

// typed is the state machine of a member, and the encoding of its commands.
type typed[M Machine[C, R], C, R any] struct{ host.Typed[M, C, R] }

// Failed implements host.AnyMachine.
func (*typed[M, C, R]) Failed(f host.Failure) error { return (*ApplyError)(&f) }
