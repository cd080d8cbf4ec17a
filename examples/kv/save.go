package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// saver is the only goroutine that writes to the disk while the member runs.
type saver struct {
	raft *raft.Node
	disk *raftlog.Log
	log  *raftlog.Group

	readys    *queue
	snapshots chan snapshot
	notes     chan []byte // see identity

	batch raftlog.Batch // the records for the next sync

	savedMark atomic.Uint64 // of the last saved Ready
	saved     chan struct{} // wakes awaitSaved
}

func newSaver(core *raft.Node, disk *raftlog.Log) *saver {
	return &saver{
		raft:      core,
		disk:      disk,
		log:       disk.Group(raftGroup),
		readys:    newQueue(),
		snapshots: make(chan snapshot),
		notes:     make(chan []byte),
		saved:     make(chan struct{}, 1),
	}
}

func (s *saver) run(ctx context.Context) (err error) {
	for err == nil {
		select {
		case <-s.readys.pushed:
			err = s.saveReadys()
		case snap := <-s.snapshots:
			err = s.saveSnapshot(snap)
		case note := <-s.notes:
			err = s.saveNote(note)
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// saveReadys saves all waiting Readys with one sync. So the batches grow with the load.
func (s *saver) saveReadys() error {
	readys := s.readys.takeAll()
	if len(readys) == 0 {
		return nil
	}
	mustSync := false
	for _, rd := range readys {
		if err := s.batch.Save(s.log, rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
		mustSync = mustSync || rd.MustSync
	}
	// A new commit index alone may be lost in a crash, so it stays in the batch. Otherwise each write would cost two syncs.
	if mustSync {
		if err := s.sync(); err != nil {
			return err
		}
	}
	mark := readys[len(readys)-1].Mark
	s.raft.AckAppend(mark)
	s.savedMark.Store(mark)
	wake(s.saved)
	return nil
}

// awaitSaved lets the applier wait until the Ready with this mark is saved.
func (s *saver) awaitSaved(ctx context.Context, mark uint64) error {
	for s.savedMark.Load() < mark {
		select {
		case <-s.saved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// saveSnapshot stores a snapshot of this member's own state, and compacts the log in the same atomic write.
func (s *saver) saveSnapshot(snap snapshot) error {
	// A member cannot start from a snapshot beyond its stored commit index, and that index may still be queued.
	if err := s.saveReadys(); err != nil {
		return err
	}
	err := s.batch.CreateSnapshot(s.log, snap.index, snap.conf, snap.data)
	if errors.Is(err, raft.ErrSnapOutOfDate) {
		return nil // a later one came first, such as the leader's
	}
	if err != nil {
		return err
	}
	// Keep the entries since the previous snapshot, so that a follower that lags a little needs no snapshot.
	if err := s.batch.Compact(s.log, snap.previous); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return s.sync()
}

func (s *saver) saveNote(note []byte) error {
	if err := s.batch.SetNote(s.disk.Group(identityGroup), note); err != nil {
		return err
	}
	return s.sync()
}

func (s *saver) sync() error {
	defer s.batch.Reset()
	return s.disk.Write(&s.batch)
}
