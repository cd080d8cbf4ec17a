package runner

import (
	"slices"

	"github.com/raft/raft/internal/replica/engine"
)

// DropAbandoned implements engine.Runner. While a state machine hangs, such calls would take all slots.
func (r *Runner) DropAbandoned() {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.tasks[:0]
	for _, t := range r.tasks {
		clearAbandoned(t.Calls)
		clearAbandoned(t.Reads)
		isRead := len(t.Reads) > 0 && onlyReads(&t)
		t.Reads = slices.DeleteFunc(t.Reads, func(c *engine.Call) bool { return c == nil })
		if !isRead || len(t.Reads) > 0 {
			kept = append(kept, t)
		}
	}
	clear(r.tasks[len(kept):])
	r.tasks = kept
}

// clearAbandoned finishes the calls whose callers have given up, and puts nil in their places.
func clearAbandoned(calls []*engine.Call) {
	for i, c := range calls {
		if c != nil && c.IsAbandoned() {
			calls[i] = nil
			c.Finish(engine.ErrAbandoned)
		}
	}
}
