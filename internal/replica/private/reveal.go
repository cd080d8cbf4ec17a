package private

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
)

// all returns each Error in the tree of err whose message the text of err lacks.
func all(err error) (found []*Error) {
	switch err := err.(type) {
	case *Error:
		return []*Error{err}
	case revealed:
	case interface{ Unwrap() error }:
		return all(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			found = append(found, all(part)...)
		}
	}
	return found
}

// In returns the first Error in the tree of these errors, or nil.
func In(errs ...error) error {
	for _, err := range errs {
		if found := all(err); len(found) > 0 {
			return found[0]
		}
	}
	return nil
}

// Message returns the message of the first Error in the tree of err, or "".
func Message(err error) string {
	if found := all(err); len(found) > 0 {
		return found[0].message
	}
	return ""
}

// Text returns the text of err, with the messages in their places.
func Text(err error) string {
	var done strings.Builder
	rest := err.Error()
	for _, e := range all(err) {
		before, after, found := strings.Cut(rest, e.mask)
		done.WriteString(before)
		if !found {
			done.WriteString(": ")
		}
		done.WriteString(e.message)
		rest = after
	}
	return done.String() + rest
}

// Reveal returns an error that matches the same errors as err, and has the messages in its text. It is for the program
// itself, which usually logs it and exits.
func Reveal(err error) error {
	if In(err) == nil {
		return err
	}
	return revealed{err}
}

// Conceal undoes Reveal. It drops any wording that was added since, because that quotes the messages.
func Conceal(err error) error {
	if r, is := errors.AsType[revealed](err); is {
		return r.error
	}
	return err
}

type revealed struct{ error }

func (r revealed) Error() string {
	text := Text(r.error)
	for _, e := range all(r.error) {
		if len(e.stack) > 0 && !e.causeHasStack {
			text += "\n" + string(e.stack)
		}
	}
	return text
}

func (r revealed) Unwrap() error { return r.error }

// Logger returns a logger that writes the messages of the errors that it gets, and the stacks of panics.
func Logger(l *slog.Logger) *slog.Logger { return slog.New(handler{l.Handler()}) }

type handler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	shown := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		var err error
		if a.Value.Kind() == slog.KindAny {
			err, _ = a.Value.Any().(error)
		}
		found := all(err)
		if len(found) > 0 {
			a.Value = slog.AnyValue(logged{err})
		}
		shown.AddAttrs(a)
		if at := slices.IndexFunc(found, func(e *Error) bool { return len(e.stack) > 0 }); at >= 0 {
			shown.AddAttrs(slog.String("stack", string(found[at].stack)))
		}
	}
	return h.Handler.Handle(ctx, shown)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler { return handler{h.Handler.WithGroup(name)} }

// logged is still an error, for a handler of the program that looks at its type.
type logged struct{ error }

func (l logged) Error() string { return Text(l.error) }

func (l logged) Unwrap() error { return l.error }
