package replica

import (
	"fmt"
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/raftlog"
)

// Check for these with errors.Is. Each error of Member.Do matches ErrNoEffect or ErrUnknownOutcome.
var (
	// ErrNoEffect: the command was not applied and never will be.
	ErrNoEffect = base.ErrNoEffect
	// ErrUnknownOutcome: the command may have been applied, or may be applied later.
	ErrUnknownOutcome = base.ErrUnknownOutcome
	// ErrRemoved: the cluster removed this member. Its id cannot be used again, except that a multi-group [Host] can
	// rejoin a group that it was removed from.
	ErrRemoved = base.ErrRemoved
	// ErrIdentity: the cluster associates this member's id with a different data directory, and may rely on the
	// data in it. If that directory was only moved, move it back. Otherwise replace this member with one that has a
	// new id. Never start from an older copy of the directory: it lacks later votes and commands.
	ErrIdentity = base.ErrIdentity
	// ErrFull: a disk is full, or a member's log cannot grow for another reason; the message says which.
	// Commands are refused until that is fixed, and so are reads on a member that cannot catch up.
	ErrFull = raftlog.ErrFull
	// ErrOverloaded: the command was rejected because commands arrive faster than the state machine can apply them,
	// and it would have risked missing its deadline.
	ErrOverloaded = base.ErrOverloaded
	// ErrDeposed: the call used a context from [Member.Leading], which is valid for only one period of leadership.
	// The member has since lost leadership, or a backup was restored.
	ErrDeposed = base.ErrDeposed
	// ErrDiverged: the members' states differ (see [Member.Verify]). A member that has diverged fails all reads and
	// commands with it: use another member, and keep this one running, or its mark cannot end. Add returns it for a
	// new member whose state differs, and Restore for a backup of a diverged member.
	ErrDiverged = base.ErrDiverged
	// ErrSplit: [Recover] was called on a member of this cluster, which has then run as a cluster of its own. This one
	// refuses commands, reads and restores until that member is removed. See Status.Split.
	ErrSplit = base.ErrSplit
	// ErrLastCopy: [Member.Remove] or [Host.Remove] has refused to give up what may be the last intact copy of the
	// state. [Force] overrides that.
	ErrLastCopy = base.ErrLastCopy
	// ErrGap: [Member.Commands] cannot resume from the given token, because that part of the log was compacted, a
	// backup was restored, or the cluster was recovered.
	ErrGap = base.ErrGap
	// ErrClosed: Member.Close or Host.Close was called.
	ErrClosed = base.ErrClosed
	// ErrConfig: the Config or the state machine cannot be used. The message says why.
	ErrConfig = base.ErrConfig
)

// ErrSafeToRetry is for a [Persistent] state machine. Let an error of Sync or Commit match it only if the failure
// has dropped no write: if a later Sync succeeds, also in another process, all earlier commits must be durable.
// A failed fsync gives no such promise, unless the state machine writes that data again.
var ErrSafeToRetry = base.ErrSafeToRetry

// ApplyError reports that the state machine failed to apply a command. This stops the member. The command stays in
// the log, so it is applied again when you restart with fixed code. To drop the command instead, use
// [RecoverBefore].
//
// All calls on this member then fail with it, so its text has neither the command nor the value of a panic. Use
// errors.As to get the fields. Only the result of [Member.Err] and Close also shows that value in its text.
type ApplyError struct {
	// Index is the log index of the command.
	Index uint64
	// Command is the encoded command.
	Command []byte
	// Reason is the value with which Apply panicked, or the error from decoding the command. That quotes nothing
	// either, but wraps the decoder's own error.
	Reason any
	// Stack is the stack trace of the panic in Apply, without the arguments of the calls. It is empty
	// if the command could not be decoded.
	Stack []byte

	full *fullApplyError
}

// fullApplyError is the copy of an ApplyError that Member.Err returns. Its text is that of revealed, which wraps the original.
type fullApplyError struct {
	copy     ApplyError
	once     sync.Once
	revealed error
}

func newApplyError(f runner.Failure) *ApplyError {
	e := &ApplyError{Index: f.Index, Command: f.Command, Reason: f.Reason, Stack: f.Stack, full: &fullApplyError{}}
	e.full.copy = *e
	return e
}

// reveal takes the error that wraps e, and knows the message of the panic.
func (e *ApplyError) reveal(wrapper error) *ApplyError {
	e.full.once.Do(func() { e.full.revealed = private.Reveal(wrapper) })
	return &e.full.copy
}

func (e *ApplyError) isRevealed() bool { return e.full != nil && e == &e.full.copy }

func (e *ApplyError) Error() string {
	if e.isRevealed() {
		return e.full.revealed.Error()
	}
	text := fmt.Sprintf("replica: applying command at index %d: %s", e.Index, runner.Failure{Reason: e.Reason}.Why())
	if len(e.Stack) > 0 {
		text += fmt.Sprintf(" (fix the state machine's code and restart; or, if all members fail at this index, "+
			"drop the command on one of them only: "+
			"RecoverBefore or raftctl recover --before %d; on a Host, use RecoverGroupBefore or add --group)", e.Index)
	}
	return text
}

// Unwrap lets errors.Is and errors.As find the Reason, if that is an error.
func (e *ApplyError) Unwrap() error {
	if e.isRevealed() {
		return e.full.revealed
	}
	err, _ := e.Reason.(error)
	return err
}
