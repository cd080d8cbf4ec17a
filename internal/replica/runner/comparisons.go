package runner

import (
	"sync/atomic"

	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/sys/notify"
)

func (r *Runner) storeAttempt(unixNano int64) {
	if err := r.marks.SetAttempt(unixNano); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has started", "err", err)
	}
}

// ClearAttempt records that a comparison has its result.
func (r *Runner) ClearAttempt() {
	if err := r.marks.Clear(datadir.MarkComparing); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has finished", "err", err)
	}
}

// findingsWriter stores the newest findings, in whatever order the driver runs the writes.
type findingsWriter struct {
	newest atomic.Pointer[comparison.Memory]
	mu     notify.Mutex // held while the file changes
}

// NoteFindings takes the newest findings, and returns a function that stores them. Only the worker may call it.
func (r *Runner) NoteFindings(memory *comparison.Memory) (store func() error) {
	if r.findings == nil {
		r.findings = &findingsWriter{}
	}
	f := r.findings
	f.newest.Store(memory)
	return func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if memory := f.newest.Swap(nil); memory != nil {
			return r.marks.SetFindings(memory)
		}
		return nil
	}
}
