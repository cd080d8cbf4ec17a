package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path/filepath"

	"github.com/raft/raft/raftlog"
)

// The newest log holds all that the other members have committed, unless a member has run from an older copy of its
// directory. For example, members 1 and 3 commit index 5. Member 1 goes back to a disk image, and commits another
// index 5 with member 2, in a later term. Now member 2 has the newest log, but only member 3 has the first command.
// This file finds such logs. Only the operator can choose between them.

// fingerprint identifies the entry at a known index.
type fingerprint struct {
	Term uint64 `json:"term"`
	// Sum is the checksum of the entry's data. It is nil if only the term is known, as at the start of a compacted log.
	Sum *uint32 `json:"sum,omitempty"`
}

// differs reports whether both are known, and stand for different entries.
func (f *fingerprint) differs(other *fingerprint) bool {
	if f == nil || other == nil {
		return false
	}
	return f.Term != other.Term || f.Sum != nil && other.Sum != nil && *f.Sum != *other.Sum
}

// addFingerprints reads the entries by which the logs of each group are compared. It opens each directory once.
func addFingerprints(all []rivals) (err error) {
	byDir := map[string]*raftlog.Log{}
	defer func() {
		for _, log := range byDir {
			err = errors.Join(err, log.Close())
		}
	}()
	for _, r := range all {
		for _, l := range r {
			if l.report || l.Unusable != "" {
				continue
			}
			if byDir[l.Dir] == nil {
				log, err := raftlog.Open(filepath.Join(l.Dir, "log"), raftlog.Options{
					ReadOnly: true,
					Logger:   slog.New(slog.DiscardHandler),
					OnDamage: func(*raftlog.Group) {}, // such a group is unusable
				})
				if err != nil {
					return fmt.Errorf("%s: %w", l.Dir, err)
				}
				byDir[l.Dir] = log
			}
			if err := l.readFingerprints(byDir[l.Dir].Group(uint64(l.Group)), r); err != nil {
				return fmt.Errorf("%s: %w", l.Dir, err)
			}
		}
	}
	return nil
}

// readFingerprints reads the term before the first entry, and the entries at the rivals' committed and last indexes.
func (l *stored) readFingerprints(log *raftlog.Group, r rivals) error {
	term, err := log.Term(l.compacted())
	if err != nil {
		return err
	}
	l.entries = map[uint64]*fingerprint{l.compacted(): {Term: term}}
	for _, rival := range r {
		for _, index := range []uint64{rival.Log.Committed, rival.Log.LastIndex} {
			if index <= l.compacted() || index > l.Log.LastIndex {
				continue
			}
			entries, err := log.Entries(index, index+1, 0)
			if err != nil {
				return err
			}
			l.entries[index] = &fingerprint{Term: entries[0].Term, Sum: new(crc32.ChecksumIEEE(entries[0].Data))}
		}
	}
	l.CommittedEntry = l.entries[l.Log.Committed]
	return nil
}

// compacted returns the index before the first entry.
func (l *stored) compacted() uint64 { return max(l.Log.FirstIndex, 1) - 1 }

// entryAt returns the fingerprint at an index, or nil if that is unknown. A report knows at most two.
func (l *stored) entryAt(index uint64) *fingerprint {
	switch {
	case index == l.Log.Committed && l.CommittedEntry != nil:
		return l.CommittedEntry
	case index == l.Log.LastIndex && l.report:
		return &fingerprint{Term: l.Log.LastTerm}
	}
	return l.entries[index]
}

// lacksCommitted reports whether this log is known to lack an entry that the other has committed.
func (l *stored) lacksCommitted(other *stored) bool {
	index := other.Log.Committed
	shared := min(index, l.Log.Committed)
	ours, theirs := l.entryAt(index), other.entryAt(index)
	switch {
	case index > l.Log.LastIndex:
		return true
	case ours.differs(theirs) || l.entryAt(shared).differs(other.entryAt(shared)):
		return true
	case index < l.compacted():
		// Terms never fall along a log, so a later entry bounds the term of a compacted one.
		later := l.entryAt(l.compacted())
		return later != nil && theirs != nil && theirs.Term > later.Term
	}
	return false
}

const chooseHistory = "raftctl does not choose between histories: keep a copy of each directory, " +
	"and recover with only the directory whose commands you want to keep"

// checkOneHistory returns an error if the logs show two histories. The first log must be usable.
func (r rivals) checkOneHistory() error {
	for _, l := range r {
		if l.Contradicted && len(r) > 1 {
			return fmt.Errorf("%s has found that %s, and each may hold acknowledged commands. %s",
				l.place(), twoHistoriesExist, chooseHistory)
		}
	}
	for _, l := range r[1:] {
		if l.Unusable == "" && r[0].lacksCommitted(l) {
			return fmt.Errorf("%s: %s has the newest log, but lacks entries that %s has committed. %s",
				twoHistoriesExist, r[0].place(), l.place(), chooseHistory)
		}
	}
	return nil
}

// mayHideHistory reports whether a report says too little for checkOneHistory, as those of raftctl 0.11 do.
// A report of 0.14 lacks the committed entry only if the log is unusable, or its snapshot is ahead of it.
func (l *stored) mayHideHistory() bool {
	if l.Format >= reportFormat || l.Unusable != "" || l.CommittedEntry != nil {
		return false
	}
	return l.Log.Committed <= l.Log.LastIndex || l.Incomplete && !l.Contradicted
}
