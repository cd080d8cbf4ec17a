package replica

import (
	"io"

	"github.com/raft/raft/internal/replica/runner"
)

// Machine is a state machine. C is the type of its commands, R the type of their results; Open
// infers both from the methods. A Machine keeps its state in memory, unless it is also Persistent.
//
// Every member applies the same commands in the same order, and must reach the same state. So Apply may depend only
// on the state and the command, not on the time, random numbers or map iteration order. To refuse a command, return
// a result that says so, such as an error in R. Do not panic: a panic stops the member.
//
// Restore never runs concurrently with other methods. Only Persistent.Sync and the functions returned by Snapshot
// and Digest may run concurrently with Apply and Persistent.Commit. Functions given to [Member.Read] only read, so
// several of them may run at the same time, and together with Snapshot.
// https://github.com/raft/raft/blob/main/docs/program/state-machine.md has the table of all calls.
//
// Open refuses a Machine that has only a part of an optional interface, such as Persistent or Digester, or one of its
// methods with another signature.
//
// The member never closes its state machine. Do that when [Member.Close] has returned, or Open has failed.
type Machine[C, R any] interface {
	// Apply executes a command. It may keep the command's data, but must not modify it: a []byte may share its
	// memory with the log.
	Apply(C) R

	// Snapshot captures the current state, and returns a function that writes it out. Apply may be called while
	// that function runs, so Snapshot must copy everything that Apply may change.
	//
	// The returned function is always called exactly once. So Snapshot may take a lock or begin a transaction, and
	// rely on the returned function to release it, even if other methods block on it meanwhile. During Member.Backup
	// or Member.Verify, several such functions may run concurrently. Before calling Restore, the member waits for them
	// to return, and may make their writes fail.
	Snapshot() (func(io.Writer) error, error)

	// Restore replaces the whole state. Its input was written by a function that Snapshot returned.
	// Clear a map before you decode into it, because package json adds to what is there.
	Restore(io.Reader) error
}

// Persistent is implemented by a Machine that keeps its state on disk, for example in a database. After a restart,
// it continues with that state. Machine.Snapshot is called only to send the state to other members, for
// [Member.Backup], for [Member.Verify], and after a failed Sync.
//
// Commit makes the changes of Apply visible on disk, all at once. A crash may undo the latest
// commits, but none that a Sync has made durable. If a crash undoes a commit, it also undoes all
// later ones. It must never undo only a part of a commit, as a power failure does to bbolt with NoSync.
//
// No read or Snapshot runs between Apply and the following Commit. If the database fails in Apply, save the error
// and return it from Commit. That stops the member, unless the error reports corruption: see [Member.ReportDamage].
// The database may be stored in Config.Dir.
type Persistent interface {
	// Applied returns the log index that the last Commit stored on disk, or 0 if there is none. Open calls it once.
	Applied() (uint64, error)

	// Commit stores everything that was applied since the last Commit, together with the index, in one transaction.
	// Callers get the results of their commands only after that. Commit may also be called with no Apply since the
	// last one.
	//
	// Restore is called between two commits: first Commit(0), then Restore, then Commit with the index of the
	// snapshot. So after a crash between them, Applied must return 0, unless the old state is still intact. If the
	// snapshot's data contains an applied index, Restore must not store it: only Commit may set that index.
	Commit(index uint64) error

	// Sync makes all earlier calls of Commit durable, as fsync does. It is called before old entries are removed
	// from the log. Other methods may run at the same time, except for Restore and the Commit calls just before and
	// after it.
	//
	// After an error of Sync or Commit, the system may have dropped data, and still let the next fsync succeed. So the
	// member then stores the whole state in its snapshots, until a restart has restored one. It does so, too, if its
	// process was killed during one of them. See [ErrSafeToRetry] and [Rewriter].
	Sync() error
}

// Rewriter is implemented by a [Persistent] state machine that needs no help after its process was killed during Sync
// or Commit. An fsync may then have failed unseen. So at each start, the state machine must discard, or write again, all
// data that no successful fsync has covered.
type Rewriter interface {
	// RewritesUnsynced only declares that. It is never called.
	RewritesUnsynced()
}

// Pinner is implemented by a Persistent state machine that can cheaply keep a point-in-time view of its state. This
// saves disk space: the member sends snapshots without first copying them to disk, and deletes a received snapshot
// as soon as it is restored. When the disk is nearly full, the member also leaves space for the state machine.
type Pinner interface {
	// Pin returns a reader for the bytes that Machine.Snapshot would write now, and their approximate size. It may
	// be called whenever Snapshot may be, and must return quickly. The reader is used concurrently with all other
	// methods. The member calls release exactly once; a read that is still in progress may then fail. If snapshot
	// is nil, the member does not call release, and falls back to Machine.Snapshot.
	Pin() (snapshot io.ReaderAt, size int64, release func())
}

// Previewer is implemented by a Machine that prepares for commands before they are committed.
type Previewer[C any] interface {
	// Preview is called when a command is appended to this member's log. It is only a hint, so the state must not
	// depend on it: some commands are never previewed, and a previewed command may be overwritten before it
	// commits. Preview runs concurrently with all other methods, and the member waits for it to return. It must not
	// block, panic or modify the command.
	Preview(index uint64, command C)
}

// Position identifies a log entry. Each command has a higher Index than the one before, but not every index belongs
// to a command. Term is the term of the leader that has accepted the command.
type Position struct{ Index, Term uint64 }

// Positioned is implemented by a Machine that needs the log index and term of its commands, for example as a
// version or a fencing token. Positions may repeat after [Recover], and after a restore into another cluster: see
// https://github.com/raft/raft/blob/main/docs/program/calls.md#positions.
type Positioned interface {
	// At tells the state machine the log index and term of the next command. It is called before each Apply, with
	// the same position on all members. It is also called before each Restore, with the position of that snapshot.
	// Members take their snapshots at different positions, so the state must not depend on the position of a
	// snapshot.
	At(Position)
}

// Digester is implemented by a Machine that can write its state in a canonical form, so that members can compare
// their states reliably. Snapshots are not reliable for this: map order, compression and database page layout can
// give equal states different bytes. With a Digester, [Member.Verify] compares digests instead of snapshots, and
// a member that has diverged gives no answers. Digests are also compared daily (see Config.VerifyEvery), and before a
// new member becomes a voter, unless it has started from a snapshot.
type Digester interface {
	// Digest is like Machine.Snapshot, but the returned function must write the same bytes for equal states, even
	// across versions of the application. So leave a new field out while it is zero: see
	// https://github.com/raft/raft/blob/main/docs/program/changing.md#keep-the-digest.
	Digest() (func(DigestWriter) error, error)
}

// DigestWriter computes a hash of the bytes written to it.
type DigestWriter interface{ io.Writer }

func findExtras(machine any) *runner.Extras { return runner.ExtrasOf[Position, DigestWriter](machine) }

// typed is the state machine of a member, and the encoding of its commands.
type typed[M Machine[C, R], C, R any] struct{ runner.Typed[M, C, R] }

// Failed implements runner.AnyMachine.
func (*typed[M, C, R]) Failed(f runner.Failure) error { return newApplyError(f) }
