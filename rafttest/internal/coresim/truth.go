package coresim

import (
	"bytes"
	"slices"

	"github.com/raft/raft/raftpb"
)

// Truth holds all entries that were ever in a log, all committed entries, and all leaders. Nothing
// is removed from it.
type Truth struct {
	// known[i] holds all different entries that were ever written at index i.
	known [][]knownEntry
	// committed are the entries known to be committed, by index. Index 0 is unused.
	committed []committedEntry
	// changes are the indexes of committed configuration changes, in ascending order.
	changes []uint64
	// Configs are the configurations that members have applied, ordered by the index of the change
	// that led to them.
	Configs []config
	// leaders are all leaders, in the order of their elections.
	leaders []leaderOf
	// bootstrapped is the last index of the log with which the cluster began.
	bootstrapped uint64
	// bound holds the term of each command that was proposed with RawNode.ProposeIn.
	bound map[Request]uint64
	// lost holds the commands from ProposeIn that were reported to their clients as lost.
	lost map[Request]bool
	// boundChanges holds the term of each change that was proposed with ProposeConfChangeIn.
	// boundChanges[i] belongs to the change whose Context is i+1.
	boundChanges []uint64
	// largest is the size of the largest entry in bytes.
	largest uint64
}

type knownEntry struct {
	entry    *raftpb.Entry
	prevTerm uint64
}

// committedEntry has the term of a committed entry, and the term of the leader that committed it.
type committedEntry struct{ term, by uint64 }

type config struct {
	Index uint64
	text  string
	State *raftpb.ConfState
}

type leaderOf struct{ term, id uint64 }

// Commit returns the highest index that is known to be committed.
func (t *Truth) Commit() uint64 {
	if len(t.committed) == 0 {
		return 0
	}
	return uint64(len(t.committed)) - 1
}

// note records an entry. All entries with the same index and term must have the same contents and
// the same prevTerm. If e contradicts an entry that was recorded earlier, note returns that entry.
func (t *Truth) note(e *raftpb.Entry, prevTerm uint64) (other knownEntry, contradicts bool) {
	known := at(&t.known, e.GetIndex())
	for _, k := range *known {
		if k.entry.GetTerm() == e.GetTerm() {
			sameContents := k.entry == e || k.entry.GetType() == e.GetType() && bytes.Equal(k.entry.GetData(), e.GetData())
			return k, !sameContents || k.prevTerm != prevTerm
		}
	}
	*known = append(*known, knownEntry{entry: e, prevTerm: prevTerm})
	t.largest = max(t.largest, uint64(raftpb.EntrySize(e)))
	return knownEntry{}, false
}

// at returns a pointer to element i of a slice. It first extends the slice if that is too short.
func at[T any](s *[]T, i uint64) *T {
	for uint64(len(*s)) <= i {
		*s = append(*s, *new(T))
	}
	return &(*s)[i]
}

func (t *Truth) changesConfig(index, term uint64) bool {
	if index >= uint64(len(t.known)) {
		return false
	}
	return slices.ContainsFunc(t.known[index], func(k knownEntry) bool {
		return k.entry.GetTerm() == term && k.entry.GetType() != raftpb.EntryNormal
	})
}

// LastChange returns the index of the last committed configuration change at or before the given
// index, or 0.
func (t *Truth) LastChange(index uint64) uint64 {
	for i := len(t.changes) - 1; i >= 0; i-- {
		if t.changes[i] <= index {
			return t.changes[i]
		}
	}
	return 0
}

// configAt returns the configuration that is in force at an index, or nil if it is unknown.
func (t *Truth) configAt(index uint64) *config {
	for i := len(t.Configs) - 1; i >= 0; i-- {
		if t.Configs[i].Index <= index {
			return &t.Configs[i]
		}
	}
	return nil
}

// completeTo returns the index up to which the leader of the given term must have all entries. This
// is the last index that a leader of an earlier term has committed.
func (t *Truth) completeTo(term uint64) uint64 {
	i := t.Commit()
	for i > 0 && t.committed[i].by >= term {
		i--
	}
	return i
}
