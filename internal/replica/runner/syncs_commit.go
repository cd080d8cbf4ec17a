package runner

import (
	"fmt"
	"time"

	"github.com/raft/raft/internal/sys/oserr"
)

// This file marks each Commit in advance. syncs.go says why.

// openMarks is called at a start, before any Commit.
func (r *Runner) openMarks() error {
	if r.disk == nil || has[rewriter](r.disk.Persistent) {
		return nil
	}
	err := r.marks.OpenCommits()
	r.disk.isMarked = err == nil
	return err
}

// markPause is the time between two attempts to mark a Commit.
const markPause = 100 * time.Millisecond

// beginCommit waits for room, until `stopped` returns an error. A file system that copies on write may have none even for the mark.
func (r *Runner) beginCommit(stopped func() error) error {
	for r.disk.isMarked {
		err := r.marks.BeginCommit()
		if err == nil {
			break
		}
		if !oserr.NoRoom(err) || stopped() != nil {
			return fmt.Errorf("the data directory cannot record that the state machine's Commit begins: %w", err)
		}
		time.Sleep(markPause)
	}
	return nil
}

// endCommit is called with the result of the Commit after beginCommit, and returns it.
func (r *Runner) endCommit(err error) error {
	recorded := !isLoss(r.noteFailedWrite(err)) && r.markUnsynced() == nil // otherwise only this mark remembers the failure
	if recorded && r.disk.isMarked {
		r.marks.EndCommit()
	}
	return err
}

// closeMarks is called when the member has ended. `recorded` says whether each failure and damage has its own mark.
func (r *Runner) closeMarks(recorded bool) {
	if r.disk == nil {
		return
	}
	if recorded {
		_ = r.marks.EndSync() // if it stays, a start errs on the safe side
	}
	if r.disk.isMarked {
		if recorded {
			r.marks.EndCommit()
		}
		r.marks.CloseCommits()
		r.disk.isMarked = false
	}
}
