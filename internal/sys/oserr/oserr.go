// Package oserr recognizes kinds of system errors, whose codes and texts differ between systems.
// It does not say whether an operation is safe to repeat: a failed sync never is.
package oserr

import (
	"errors"
	"io/fs"
	"slices"
)

// NoRoom reports whether the disk is full, or a quota is used up.
func NoRoom(err error) bool { return isAny(err, noRoom) }

// NoDescriptors reports whether the process or the system cannot open another file. Only an open
// fails like this. So a sync of a directory with this error has not begun.
func NoDescriptors(err error) bool { return isAny(err, noDescriptors) }

// InUse reports whether a file may have been refused because it is open elsewhere. Windows neither
// renames, replaces nor deletes such a file, and for some of these cases only says "access denied".
func InUse(err error) bool { return isAny(err, inUse) || errors.Is(err, fs.ErrPermission) }

// Refused reports whether nothing listens at a dialed address.
func Refused(err error) bool { return isAny(err, refused) }

// BadSocket reports whether a socket is closed or of the wrong kind, so that it will never work.
func BadSocket(err error) bool { return isAny(err, badSocket) }

func isAny(err error, kinds []error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}

// Obstruction is an error that matches raftlog.ErrFull, although its cause is no lack of disk space.
type Obstruction struct {
	Text    string
	Matches []error
}

func (e *Obstruction) Error() string { return e.Text }

func (e *Obstruction) Unwrap() []error { return e.Matches }
