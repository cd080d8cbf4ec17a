package runner

import (
	"context"

	"github.com/raft/raft/internal/sys/notify"
)

// Viewer says who sees a state. An operator may see one from which the program gets no answers.
type Viewer bool

// The viewers.
const ForProgram, ForOperator Viewer = true, false

// RLockBefore takes the state lock for reading. It returns false if ctx ends, or the next pulse comes, before that.
func (r *Runner) RLockBefore(ctx context.Context, p *notify.Pulse) bool {
	return r.gate.rLockBefore(ctx, p)
}

// RUnlock undoes RLockBefore.
func (r *Runner) RUnlock() { r.gate.rUnlock() }

// SeeLocked calls f, unless the state gives the viewer no answers. It releases the read lock, which the caller has.
func (r *Runner) SeeLocked(ctx context.Context, who Viewer, f func()) error {
	defer r.gate.rUnlock()
	if err := r.Corruption(); err != nil {
		return err
	}
	if r.readErr != nil {
		return r.readErr
	}
	if err := r.group.Refusal(ctx, r.Index()); err != nil && who == ForProgram {
		return err
	}
	f()
	return nil
}
