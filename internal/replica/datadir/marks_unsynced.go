package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/raft/raft/internal/sys/oserr"
)

// The marks of a failed Sync or Commit. Package runner explains them.
const (
	// MarkUnsynced: the machine's files may lack commits, although they seem to have them.
	MarkUnsynced = "unsynced"
	// MarkResynced: a Sync may have succeeded since, so not even a reboot shows what those files lack.
	// The file holds the index of a snapshot that can replace them.
	MarkResynced = "unsynced-retried"
	// markSyncing: a Sync has begun, and is not known to have succeeded. It counts only with content, which is never synced.
	// So a power failure usually ends it, together with the cache that could hide a failure.
	markSyncing = "unsynced-pending"
	// markSyncingFull stands in for markSyncing on a full disk. It counts by its name.
	markSyncingFull = "unsynced-pending-full"
)

var errInterrupted = errors.New("a process has ended without recording the result of the state machine's Sync or Commit")

// BeginSync makes Unsynced report a failure to the next process, unless EndSync follows. After an error, Sync must not run.
func (m Marks) BeginSync() error {
	f, err := m.me.fs.Open(m.Path(markSyncing), true)
	if err == nil {
		if _, err = f.WriteAt([]byte("1"), 0); errors.Join(err, f.Close()) != nil {
			err = oserr.RetryInUse(func() error { return m.me.fs.Rename(m.Path(markSyncing), m.Path(markSyncingFull)) })
		}
	} else if oserr.NoRoom(err) && m.me.giveSpare(m.Path(markSyncingFull)) == nil {
		return nil // the Sync may free room
	}
	return err
}

// EndSync undoes BeginSync, also a failed one.
func (m Marks) EndSync() error {
	err := m.Clear(markSyncing)
	if removed, fullErr := m.remove(markSyncingFull); !removed {
		return errors.Join(err, fullErr)
	}
	m.me.renewSpare()
	return errors.Join(err, m.me.fs.SyncDir(m.Dir()))
}

// WriteResynced makes MarkResynced durable.
func (m Marks) WriteResynced(snapshot uint64) error {
	return m.Write(MarkResynced, fmt.Errorf("%d is the index of a whole snapshot", snapshot))
}

// Resynced reads MarkResynced. `snapshot` is the largest uint64 if the disk had no room for it.
func (m Marks) Resynced() (exists bool, snapshot uint64, _ error) {
	line, exists, err := m.firstLine(MarkResynced)
	if _, torn := fmt.Sscanf(string(line), "%d is", &snapshot); torn != nil {
		snapshot = math.MaxUint64
	}
	return exists, snapshot, err
}

// Unsynced returns why the machine's files may lack commits, or nil.
func (m Marks) Unsynced() (cause, err error) {
	if cause, err = m.Read(MarkUnsynced); cause != nil || err != nil {
		return cause, err
	}
	content, _, err := m.firstLine(markSyncing)
	_, full, fullErr := m.firstLine(markSyncingFull)
	committing, commitErr := m.commitBegun()
	if len(content) > 0 || full || committing {
		return errInterrupted, nil
	}
	return nil, cmp.Or(err, fullErr, commitErr)
}

// ClearUnsynced removes all these marks.
func (m Marks) ClearUnsynced() error {
	return errors.Join(m.Clear(MarkResynced), m.EndSync(), m.forgetCommit(), m.Clear(MarkUnsynced))
}
