package simhost

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/engine"
)

// batchChecker checks that a Commit takes all entries that have waited for the former one. Each further Commit would
// delay their callers. The runner may end a batch early only for a deadline, or for other work at its last index.
type batchChecker struct {
	// The runner may end a batch early until it has committed the index mayEndUntil.
	committed, mayEndUntil uint64
	// given is the last entry that has arrived at any other time. The next Commit must include the entry due.
	given, due uint64
	err        error
}

// give notes a task. handed is the last index of all tasks so far.
func (b *batchChecker) give(t *engine.Task, handed uint64) {
	hasDeadline := slices.ContainsFunc(t.Calls, func(c *engine.Call) bool { return c != nil && c.Context != nil })
	if hasDeadline || t.Save != nil || t.Restore != nil || t.Reserve != nil || t.Digest != nil || t.Assemble != nil || t.Resume != nil {
		b.mayEndUntil = handed + 1
	}
	if n := len(t.Entries); n > 0 && b.committed >= b.mayEndUntil {
		b.given = t.Entries[n-1].Index
	}
}

// commit notes a Commit that has returned.
func (b *batchChecker) commit(index uint64) {
	if index < b.due && b.err == nil {
		b.err = fmt.Errorf("a Commit ends at index %d, although the entries up to %d have waited for the former one", index, b.due)
	}
	b.committed, b.due = index, b.given
}

// NeedlessCommit describes the first batch that has ended early without a reason, or returns nil. It needs TakeTime.
func (m *Member) NeedlessCommit() error { return m.observed.batches.err }
