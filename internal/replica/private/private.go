// Package private keeps a state machine's own messages apart from our wording. They may quote commands or stored
// values, so they are only for the log, for the program itself, and for a request that package admin has admitted.
//
// Each error or panic of a state machine becomes an [Error] where it enters. Its text lacks the message. So any
// error or status that is built from it lacks the message too, unless its code asks for that by name.
package private

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
)

// Placeholder stands for the message in the text of an Error.
const Placeholder = "the state machine's message is in the member's logging output"

// MaxMessage limits the bytes of a message, including the note that it was cut.
const MaxMessage = 4096

// Error is an error or a panic of a state machine.
type Error struct {
	text string
	// message takes the place of mask, which is a part of text, for those who may see it.
	message, mask string
	stack         []byte
	cause         error
	// causeHasStack: the program finds the stack in a field of the cause.
	causeHasStack bool
}

// Error returns a text without the message.
func (e *Error) Error() string { return e.text }

// Unwrap returns the state machine's own error, or nil.
func (e *Error) Unwrap() error { return e.cause }

// Is lets an error match the result of Reveal for the same failure.
func (e *Error) Is(target error) bool {
	r, ok := errors.AsType[revealed](target)
	return ok && errors.Is(r.error, e)
}

// Fixed marks a constant error of one of our own state machines. It quotes nothing, so Wrap leaves it as it is, also
// inside an error that adds no text.
func Fixed(err error) error { return fixed{err} }

type fixed struct{ error }

func (f fixed) Unwrap() error { return f.error }

// Wrap takes an error that a state machine has returned or reported. It returns nil for nil.
func Wrap(err error) error { return WrapAfter(nil, err) }

// WrapAfter is like Wrap, for a state machine that has got an error from us, for example from its writer. That is the
// real cause, so its text stays visible. ours may be nil.
func WrapAfter(ours, err error) error {
	switch err.(type) {
	case nil, *Error, syscall.Errno: // the system's text for an error number quotes nothing
		return err
	}
	e := &Error{text: Placeholder, message: MessageOf(err), cause: err}
	if ours != nil {
		e.text = ours.Error()
	}
	if f, is := errors.AsType[fixed](err); e.message == e.text || is && e.message == f.Error() {
		return err
	}
	e.mask = e.text
	return e
}

// FromText returns the Error for a message that was stored, or that another member has sent.
func FromText(message string) error {
	return &Error{text: Placeholder, mask: Placeholder, message: MessageOf(message)}
}

// Panic describes the current panic of a method. Call it in the deferred function.
func Panic(method string, reason any) error {
	cause, _ := reason.(error)
	return &Error{text: method + " panicked: " + Placeholder, mask: Placeholder, message: MessageOf(reason), stack: Stack(), cause: cause}
}

// Around adds the value of a panic to an error that holds the stack, and whose text has the Placeholder.
func Around(err error, reason any, stack []byte) error {
	return &Error{text: err.Error(), mask: Placeholder, message: MessageOf(reason), stack: stack, cause: err, causeHasStack: true}
}

// mostFrames limits a stack trace, as the runtime does.
const mostFrames = 100

// Stack is like debug.Stack, but leaves out the arguments of the calls: a command may be one of them.
func Stack() (trace []byte) {
	var callers [mostFrames]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		trace = fmt.Appendf(trace, "%s(...)\n\t%s:%d\n", f.Function, f.File, f.Line)
	}
	return trace
}
