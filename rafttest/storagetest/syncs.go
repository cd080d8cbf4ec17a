package storagetest

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/raft/raft/raftlog/memfs"
)

// noteDirectory remembers the directory of the file that an error names. That later tells the sync of a
// directory from the sync of a file.
func (sub *subject) noteDirectory(err error) {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path != "" {
		sub.dirs[filepath.Dir(e.Path)] = true
	}
}

// mayHaveFailedSync reports whether the sync of a file may have failed in an interrupted call.
// changed says whether the call has left a visible effect.
//
// FailAfter imitates a crash with errors, but a failed sync is worse than a crash. On Linux and in
// memfs, the data stay readable, yet no later sync makes them durable. A store cannot see that
// after a restart, so a power failure could then take data from a correct store.
func (sub *subject) mayHaveFailedSync(err error, changed bool) bool {
	switch err := err.(type) {
	case nil:
		return true // the error does not say which step has failed
	case *fs.PathError:
		switch memfs.OpKind(err.Op) {
		case memfs.Create, memfs.Rename, memfs.Remove:
			return false
		case memfs.Write:
			return changed // the store may have tried to sync anyway, and returned only the first error
		}
		return !sub.dirs[filepath.Clean(err.Path)]
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(err.Unwrap(), func(err error) bool { return sub.mayHaveFailedSync(err, changed) })
	}
	return sub.mayHaveFailedSync(errors.Unwrap(err), changed)
}
