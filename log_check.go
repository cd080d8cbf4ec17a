package raft

import (
	"errors"
	"fmt"
)

// checkTail looks for stored entries of a lower term than a committed entry before them. No leader
// has such a log. The entries were replaced, and have come back: etcd's wal does that if a snapshot
// covers their replacement.
//
// For example, a snapshot ends with entry 8 of term 3, and entry 9 has term 2. This member would
// vote for a log of term 2, which lacks the committed entry 8. So it ignores entry 9 and all later
// ones. They stay in the storage until the next write replaces them.
func (l *raftLog) checkTail(cfg *Config, storedTerm uint64) error {
	start, last := l.first-1, l.last()
	at := l.committed
	startTerm, falls, err := l.termFalls(start, at)
	if err == nil && !falls && at > l.first {
		at = l.first // a forced cluster may have committed a higher term after the replaced entries
		startTerm, falls, err = l.termFalls(start, at)
	}
	if err != nil {
		return err
	}
	if falls {
		cfg.logger().Error("the stored commit index covers entries of a lower term than the snapshot",
			"first", l.first, "commit", l.committed)
	}
	// A member reaches the snapshot's term before it commits later entries. So with a lower stored
	// term, a program has made up this log, and no entry was replaced.
	if falls && storedTerm >= startTerm {
		return &DataLossError{Reason: fmt.Sprintf(
			"the committed entry %d has a lower term than the snapshot at %d", at, start)}
	}
	term, falls, err := l.termFalls(l.committed, min(l.committed+1, last))
	if err != nil || !falls {
		return err
	}
	cfg.logger().Error("ignoring stored entries of a lower term than the snapshot or committed entry before them",
		"first", l.committed+1, "last", last,
		"remedy", "check that the Storage never returns entries that were replaced")
	l.unstable.truncate(l.committed)
	l.terms.reset(entryID{term: term, index: l.committed})
	l.confBound = l.committed
	return nil
}

// termFalls reports whether the later entry is known to have a lower term than the earlier one. If
// so, it also returns the term of the earlier one.
func (l *raftLog) termFalls(earlier, later uint64) (from uint64, falls bool, err error) {
	if earlier == 0 || earlier == later {
		return 0, false, nil
	}
	from, err = l.term(earlier)
	if errors.Is(err, ErrCompacted) || errors.Is(err, ErrUnavailable) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	to, err := l.term(later)
	return from, to < from, err
}
