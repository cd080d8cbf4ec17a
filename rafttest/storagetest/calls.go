package storagetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// call is a call of Save, CreateSnapshot or Compact.
type call interface {
	fmt.Stringer
	invoke(Store) error
	// record adds the call's effect to the trial's expectations.
	record(*trial)
}

// write is a call of Save.
type write struct {
	snap    *raftpb.Snapshot
	entries []*raftpb.Entry
	hs      *raftpb.HardState
}

func (w write) invoke(s Store) error { return s.Save(w.snap, w.entries, w.hs) }

func (w write) record(tr *trial) {
	tr.saved = tr.saved.with(w)
	if w.snap != nil {
		tr.snapIndex = tr.saved.start
		tr.compacted = tr.saved.start
	}
}

func (w write) String() string {
	return fmt.Sprintf("Save(%s, %s, %s)", describeSnapshot(w.snap), describeEntries(w.entries), describeHardState(w.hs))
}

// unsyncedWrite is a call of SaveUnsynced.
type unsyncedWrite struct{ write }

func (w unsyncedWrite) invoke(s Store) error {
	return s.(PowerLoser).SaveUnsynced(w.snap, w.entries, w.hs)
}

func (w unsyncedWrite) String() string {
	return "SaveUnsynced" + strings.TrimPrefix(w.write.String(), "Save")
}

// createSnapshot may have another configuration than the snapshot before it only if the entry at its index is a
// configuration change. Otherwise a store may refuse it.
type createSnapshot struct {
	index uint64
	conf  *raftpb.ConfState
}

// createSnapshotAt always has the same configuration.
func createSnapshotAt(index uint64) createSnapshot { return createSnapshot{index, confAt(5)} }

// invoke accepts a refusal from a store that has made a snapshot at this index or later by itself.
func (c createSnapshot) invoke(s Store) error {
	err := s.CreateSnapshot(c.index, c.conf)
	if errors.Is(err, raft.ErrSnapOutOfDate) || errors.Is(err, raft.ErrCompacted) {
		if snap, _ := askSnapshot(s); indexOf(snap) >= c.index {
			return nil
		}
	}
	return err
}

func (c createSnapshot) record(tr *trial) {
	meta := &raftpb.SnapshotMetadata{Index: c.index, Term: tr.saved.term(c.index), ConfState: c.conf}
	tr.saved.given = append(slices.Clip(tr.saved.given), meta)
	tr.snapIndex = c.index
}

func (c createSnapshot) String() string { return fmt.Sprintf("CreateSnapshot(%d)", c.index) }

type compact struct{ index uint64 }

// invoke makes no call if the store has removed the entry by itself. It may still do so at any moment.
func (c compact) invoke(s Store) error {
	if first, err := s.FirstIndex(); err != nil || c.index < first {
		return err
	}
	if err := s.Compact(c.index); !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return nil
}

func (c compact) record(tr *trial) { tr.compacted = c.index }

func (c compact) String() string { return fmt.Sprintf("Compact(%d)", c.index) }

// An action returns one kind of call. First it makes any calls that must precede that one.
//
// No action changes only the commit index. Such a Ready rarely has MustSync, so a store may postpone it.
type action func(*trial) call

var actions = []action{
	committedEntries,
	entriesAlone,
	replacingEntries,
	replacingEntriesAlone,
	termAndVote,
	termAlone,
	voteAlone,
	incarnationAlone,
	snapshotBeyondLog,
	snapshotInsideLog,
	snapshotAndEntries,
	newSnapshot,
	compactPrefix,
	compactAll,
}

// nextTerm returns a hard state with a new term and another vote. It also fits a log that a crash
// has left ahead of its hard state.
func (s saved) nextTerm() *raftpb.HardState {
	term := max(s.hard.GetTerm(), s.term(s.last())) + 1
	return &raftpb.HardState{
		Term:        term,
		Vote:        1 + term%3,
		Commit:      max(s.hard.GetCommit(), s.start),
		Incarnation: max(s.hard.GetIncarnation(), 1),
		CatchUp:     s.hard.GetCatchUp(),
	}
}

// committedEntries ends with a configuration change, so that a snapshot with another configuration may follow.
func committedEntries(tr *trial) call {
	hs := tr.saved.nextTerm()
	hs.Commit = tr.saved.last() + 3
	entries := run(tr.saved.last()+1, hs.Term, hs.Term, hs.Term)
	entries[2] = confChange(hs.Commit, hs.Term, entries[2].Data)
	return write{entries: entries, hs: hs}
}

// growLog commits enough entries for a store to fill several segments, or to exceed the number that it keeps.
func growLog(tr *trial) {
	for range 5 {
		hs := tr.saved.nextTerm()
		hs.Commit = tr.saved.last() + 9
		tr.do(write{entries: batch(tr.saved.last()+1, hs.Term, 9, 400), hs: hs})
	}
}

func entryOfNewTerm(tr *trial) call {
	hs := tr.saved.nextTerm()
	return write{entries: run(tr.saved.last()+1, hs.Term), hs: hs}
}

func entriesAlone(tr *trial) call {
	term := tr.saved.hard.GetTerm()
	return write{entries: run(tr.saved.last()+1, term, term)}
}

// needUncommitted makes sure that the log ends with at least four uncommitted entries.
func needUncommitted(tr *trial) {
	for tr.saved.last() < tr.saved.hard.GetCommit()+4 {
		tr.do(entriesAlone(tr))
	}
}

func replacingEntries(tr *trial) call {
	needUncommitted(tr)
	hs := tr.saved.nextTerm()
	hs.Commit += 2
	return write{entries: run(hs.Commit, hs.Term, hs.Term), hs: hs}
}

// replacingEntriesAlone follows the vote for the new leader, so a store that cuts its file may lose that vote.
func replacingEntriesAlone(tr *trial) call {
	needUncommitted(tr)
	tr.do(termAndVote(tr))
	return write{entries: run(tr.saved.last()-1, tr.saved.hard.Term)}
}

func termAndVote(tr *trial) call {
	hs := tr.saved.nextTerm()
	hs.CatchUp = tr.saved.last() + 9
	return write{hs: hs}
}

func termAlone(tr *trial) call {
	hs := tr.saved.nextTerm()
	hs.Vote = raft.None
	if tr.saved.hard.GetVote() != raft.None {
		tr.do(write{hs: proto.CloneOf(hs)})
		hs.Term++
	}
	return write{hs: hs}
}

func voteAlone(tr *trial) call {
	tr.do(termAlone(tr))
	hs := proto.CloneOf(tr.saved.hard)
	hs.Vote = 2
	return write{hs: hs}
}

func incarnationAlone(tr *trial) call {
	hs := proto.CloneOf(tr.saved.hard)
	hs.Incarnation++
	return write{hs: hs}
}

// receivedSnapshot returns the Save of a new leader's snapshot.
func receivedSnapshot(tr *trial, index uint64) write {
	hs := tr.saved.nextTerm()
	hs.Commit = index
	snap := snapshot(index, hs.Term)
	snap.Metadata.ConfState = confAt(index)
	if tr.keepsData {
		snap.Data = snapshotData(index, smallData)
	}
	return write{snap: snap, hs: hs}
}

// snapshotBeyondLog changes neither the term nor the vote, so only the snapshot calls for a sync.
func snapshotBeyondLog(tr *trial) call {
	w := receivedSnapshot(tr, tr.saved.last()+5)
	if old := tr.saved.hard; old != nil {
		w.snap.Metadata.Term = old.Term
		w.hs.Term = old.Term
		w.hs.Vote = old.Vote
	}
	return w
}

func snapshotInsideLog(tr *trial) call {
	needUncommitted(tr)
	return receivedSnapshot(tr, tr.saved.last()-2)
}

func snapshotAndEntries(tr *trial) call {
	w := receivedSnapshot(tr, tr.saved.last()+5)
	w.hs.Commit++
	w.entries = run(w.hs.Commit, slices.Repeat([]uint64{w.hs.Term}, 5)...)
	return w
}

func newSnapshot(tr *trial) call {
	commit := tr.saved.hard.GetCommit()
	if commit <= tr.snapIndex || len(tr.saved.given) > 0 && tr.saved.entry(commit).Type == raftpb.EntryNormal {
		tr.do(committedEntries(tr))
	}
	return createSnapshot{tr.saved.hard.Commit, confAt(tr.saved.hard.Commit)}
}

func compactPrefix(tr *trial) call {
	tr.do(newSnapshot(tr))
	return compact{max(tr.compacted+1, tr.snapIndex-1)}
}

func compactAll(tr *trial) call {
	tr.do(committedEntries(tr))
	tr.do(newSnapshot(tr))
	return compact{tr.snapIndex}
}

// remainder returns the parts of an interrupted Save that are missing, as the next leader would send them.
func (s saved) remainder(w write) write {
	if w.snap == s.received {
		w.snap = nil
	}
	w.entries = slices.DeleteFunc(slices.Clone(w.entries), func(e *raftpb.Entry) bool {
		return w.snap == nil && e.Index <= s.last() && s.term(e.Index) == e.Term
	})
	w.hs = s.with(w).nextTerm()
	return w
}
