package replica

import (
	"errors"
	"fmt"

	"github.com/raft/raft/raftlog"
)

// Check for these with errors.Is. Each error of Member.Do matches ErrNoEffect or ErrUnknownOutcome.
var (
	// ErrNoEffect: the command was not applied and never will be.
	ErrNoEffect = errors.New("replica: the command has no effect")
	// ErrUnknownOutcome: the command may have been applied, or may be applied later.
	ErrUnknownOutcome = errors.New("replica: the outcome of the command is unknown")
	// ErrRemoved: the cluster removed this member. Its id cannot be used again.
	ErrRemoved = errors.New("replica: this member was removed from the cluster")
	// ErrIdentity: the other members know this member's id with another directory, and may rely on
	// the data in that directory. If the directory was only moved, move it back. Otherwise replace
	// this member by one with a new id. Never use a backup: it lacks later votes and commands.
	ErrIdentity = errors.New("replica: the cluster knows this member by the data of another directory: if that was only moved, move it back; otherwise replace this member by one with a new id; never use a backup")
	// ErrFull: a disk is full; the message says which. Commands are refused until there is room.
	ErrFull = raftlog.ErrFull
	// ErrClosed: Member.Close or Host.Close was called.
	ErrClosed = errors.New("replica: closed")
	// ErrConfig: the Config or the state machine cannot be used. The message says why.
	ErrConfig = errors.New("replica: invalid config")
)

// If err says that data in the log are damaged, explainLoss adds advice on what to do. `who` is the
// word for the owner of the data: "member" or "host".
func explainLoss(who string, err error) error {
	if !errors.Is(err, raftlog.ErrDamaged) {
		return err
	}
	return fmt.Errorf("replica: this %s has lost data and must be replaced: %w", who, err)
}

// outcomeError says whether a command may have had an effect, and why its result is missing.
type outcomeError struct{ outcome, cause error }

func (e *outcomeError) Error() string { return fmt.Sprintf("%v: %v", e.outcome, e.cause) }

func (e *outcomeError) Unwrap() []error { return []error{e.outcome, e.cause} }

// ApplyError says that the state machine failed to apply a command. This stops the member. The
// command stays in the log, so a corrected machine can apply it after a restart.
type ApplyError struct {
	// Index is the place of the command in the log.
	Index uint64
	// Command is the encoded command.
	Command []byte
	// Reason is the value with which Apply panicked, or the error from decoding the command.
	Reason any
	// Stack is where Apply panicked; empty if the command could not be decoded.
	Stack []byte
}

// maxShownCommand limits the bytes of a command in the message of an ApplyError.
const maxShownCommand = 200

func (e *ApplyError) Error() string {
	shown, more := e.Command, ""
	if len(shown) > maxShownCommand {
		shown, more = shown[:maxShownCommand], "..."
	}
	return fmt.Sprintf("replica: applying command %q%s at index %d: %v", shown, more, e.Index, e.Reason)
}

// Unwrap returns the Reason if it is an error.
func (e *ApplyError) Unwrap() error {
	err, _ := e.Reason.(error)
	return err
}
