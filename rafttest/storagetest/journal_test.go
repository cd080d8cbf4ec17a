//go:build slow

package storagetest

import (
	"errors"
	"io/fs"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// quirk is a journal's deviation from the usual. Some are bugs.
type quirk string

const (
	usual                quirk = "usual"
	threeWrites          quirk = "three writes in order"
	voteFirst            quirk = "term and vote first"
	lazyCompaction       quirk = "compaction is synced by the next Save"
	dataElsewhere        quirk = "snapshot data are kept elsewhere"
	parsesData           quirk = "unknown snapshot data are refused"
	panics               quirk = "a disk error panics"
	ignoresLoneVote      quirk = "a vote in the same term is ignored"
	hardStateFirst       quirk = "hard state first"
	wipesFirst           quirk = "log wiped before the snapshot"
	ignoresErrors        quirk = "disk errors are ignored"
	ignoresSnapshotError quirk = "the error of a created snapshot is ignored"
	losesData            quirk = "received snapshot data are not written"
	losesCreatedData     quirk = "created snapshot data are not written"
	losesLearners        quirk = "learners are not written"
	losesCreatedSnapshot quirk = "a created snapshot is not written"
	unsyncedRewrite      quirk = "compaction rewrites without a sync"
	unsyncedRepair       quirk = "a torn tail is cut by an unsynced rewrite"
	keepsTornTail        quirk = "torn tail kept"
	refusesTornTail      quirk = "torn tail refused"
	cutsBeforeRemoval    quirk = "a segment is cut before later ones are removed"
	unsyncedRemoval      quirk = "segments are removed without a sync"
	keepsOffset          quirk = "an emptied segment keeps its write offset"
	keepsOldSuffix       quirk = "entries beyond a received snapshot stay on disk"
)

// record replays one write. A nil record is torn.
type record func(*journal) error

// journal is a store that appends records to an imitated file.
type journal struct {
	sound
	quirk   quirk
	records []record
	synced  int // the number of durable records
	// stuck is set after a failed sync. As on Linux, later syncs cannot make up for it.
	stuck           bool
	stepsLeft       int // negative if there is no limit
	failsOnce       bool
	snapshotLost    bool
	gap             bool // between the segments on disk
	removalUnsynced bool
}

func newJournal(q quirk) *journal { return &journal{sound: newSound(), quirk: q, stepsLeft: -1} }

func (j *journal) FailAfter(n int) { j.stepsLeft = n }

func (j *journal) FailOnly(n int) {
	j.stepsLeft = n
	j.failsOnce = true
}

func (j *journal) step(op memfs.OpKind) error {
	if j.stepsLeft != 0 {
		j.stepsLeft--
		return nil
	}
	if j.failsOnce {
		j.stepsLeft = -1
	}
	if j.quirk == panics {
		panic("disk error")
	}
	return &fs.PathError{Op: string(op), Err: fs.ErrClosed}
}

func (j *journal) append(records ...record) error {
	for _, r := range records {
		if err := j.step(memfs.Write); err != nil {
			j.records = append(j.records, nil)
			return err
		}
		j.records = append(j.records, r)
	}
	return nil
}

func (j *journal) sync() error {
	err := j.step(memfs.Sync)
	j.stuck = j.stuck || err != nil
	if !j.stuck {
		j.synced = len(j.records)
	}
	return err
}

func saving(w write) record { return func(j *journal) error { return w.invoke(j.sound) } }

// wiping returns a record that leaves only a hard state.
func wiping(hs *raftpb.HardState) record {
	return func(j *journal) error {
		j.sound = newSound()
		return j.sound.Save(nil, nil, hs)
	}
}

func withoutData(snap *raftpb.Snapshot) *raftpb.Snapshot {
	if snap == nil {
		return nil
	}
	return &raftpb.Snapshot{Metadata: snap.Metadata}
}

func (j *journal) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	old, _, _ := j.InitialState()
	last, _ := j.LastIndex()
	w := write{snap: snap, entries: entries, hs: hs}
	switch {
	case j.quirk == dataElsewhere:
		w.snap = withoutData(snap)
	case j.quirk == parsesData && len(snap.GetData()) > 0:
		return errors.New("unknown format")
	case j.quirk == ignoresLoneVote && hs.GetTerm() == old.GetTerm() && hs.GetVote() != old.GetVote():
		w.hs = nil
	}
	if err := w.invoke(j.sound); err != nil {
		return err
	}
	if snap == nil && len(entries) > 0 && entries[0].Index <= last {
		if records := j.encodeOverwrite(w, last); records != nil {
			return j.append(records...)
		}
	}
	return j.append(j.encode(w, old)...)
}

func (j *journal) encode(w write, old *raftpb.HardState) []record {
	switch {
	case j.quirk == threeWrites:
		return []record{saving(write{snap: w.snap}), saving(write{entries: w.entries}), saving(write{hs: w.hs})}
	case j.quirk == hardStateFirst:
		return []record{saving(write{hs: w.hs}), saving(w)}
	case j.quirk == voteFirst && w.hs != nil:
		vote := proto.CloneOf(w.hs)
		vote.Commit = old.GetCommit()
		return []record{saving(write{hs: vote}), saving(w)}
	case j.quirk == wipesFirst && w.snap != nil:
		return []record{wiping(old), saving(w)}
	case j.quirk == keepsOldSuffix:
		return []record{func(j *journal) error { return w.invoke(keepsLogBehindSnapshot{j.sound}) }}
	case j.quirk == losesData:
		w.snap = withoutData(w.snap)
	case j.quirk == losesLearners && w.snap != nil:
		w.snap = proto.CloneOf(w.snap)
		w.snap.Metadata.ConfState.Learners = nil
	}
	return []record{saving(w)}
}

func (j *journal) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	err := j.SaveUnsynced(snap, entries, hs)
	if err == nil {
		err = j.sync()
	}
	if j.quirk == ignoresErrors {
		return nil
	}
	return err
}

func (j *journal) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	data := []byte("state")
	if _, err := j.MemoryStorage.CreateSnapshot(i, cs, data); err != nil {
		return err
	}
	if j.quirk == losesCreatedData {
		data = nil
	}
	err := j.append(func(j *journal) error {
		j.snapshotLost = j.quirk == losesCreatedSnapshot
		_, err := j.MemoryStorage.CreateSnapshot(i, cs, data)
		return err
	})
	if j.quirk == ignoresSnapshotError {
		return nil
	}
	return err
}

func (j *journal) Snapshot() (*raftpb.Snapshot, error) {
	if first, _ := j.FirstIndex(); j.snapshotLost && first > 1 {
		return newSound().Snapshot()
	}
	return j.sound.Snapshot()
}

func (j *journal) Compact(i uint64) error {
	if err := j.sound.Compact(i); err != nil {
		return err
	}
	err := j.append(func(j *journal) error { return j.sound.Compact(i) })
	if err != nil || j.quirk == lazyCompaction {
		return err
	}
	if j.quirk == unsyncedRewrite {
		j.synced = 0
		return nil
	}
	return j.sync()
}

func (j *journal) Reopen() (Store, error) {
	j.sound = newSound()
	j.stepsLeft = -1
	for _, replay := range j.records {
		if replay == nil {
			return j, j.repair()
		}
		if err := replay(j); err != nil {
			return nil, err
		}
	}
	return j, j.sync()
}

func (j *journal) repair() error {
	if j.gap {
		return errSegmentGap
	}
	if j.quirk != keepsTornTail {
		j.records = slices.DeleteFunc(j.records, func(r record) bool { return r == nil })
	}
	switch j.quirk {
	case refusesTornTail:
		return errors.New("corrupt record")
	case unsyncedRepair:
		j.synced = 0
		return nil
	}
	return j.sync()
}

func (j *journal) Restart() (Store, error) { return j.Reopen() }

func (j *journal) LosePower() (Store, error) {
	if j.removalUnsynced {
		return nil, errSegmentGap
	}
	j.records = j.records[:j.synced]
	j.stuck = false
	return j.Reopen()
}
