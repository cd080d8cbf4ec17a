package history

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/raft/raft"
)

// Flaw says that an object is missing, damaged or unreadable.
type Flaw struct {
	Object Object
	Cause  error
	// Unreadable says that the store has failed. That may pass, and may concern all objects.
	Unreadable bool
}

func (f *Flaw) Error() string {
	switch {
	case f.Unreadable:
		return fmt.Sprintf("reading %s: %v", f.Object.Name(), f.Cause)
	case errors.Is(f.Cause, fs.ErrNotExist):
		return f.Object.Name() + " is missing"
	}
	return fmt.Sprintf("%s is corrupt: %v", f.Object.Name(), f.Cause)
}

// Unwrap returns raft.ErrDataLoss, or the error of the store.
func (f *Flaw) Unwrap() error {
	if f.Unreadable {
		return f.Cause
	}
	return raft.ErrDataLoss
}

// bearing lets a reader go around unreadable objects, but not through all objects of a store that is down.
type bearing struct {
	// These count the reads since the last success.
	failures, hangs int
}

// bear takes the outcome of a read. It returns the flaw, if that is one to go around.
func (b *bearing) bear(err error) *Flaw {
	const mostFailures = 16
	flaw, _ := errors.AsType[*Flaw](err)
	switch {
	case err == nil:
		*b = bearing{}
	case errors.Is(err, errHangs):
		b.hangs++
	case flaw != nil && flaw.Unreadable:
		b.failures++
	}
	if b.failures > mostFailures || b.hangs > 1 {
		return nil
	}
	return flaw
}
