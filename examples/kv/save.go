package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// maxBatch ends a batch early, so that it fits into the space that a nearly full log has left.
const maxBatch = 4 << 20

// saver is the only goroutine that writes the Raft log.
type saver struct {
	raft  *raft.Node
	disk  *raftlog.Log
	log   *raftlog.Group
	store *store

	readys    *queue
	snapshots chan snapshot

	batch raftlog.Batch // the records for the next sync

	snapshotTried   uint64 // the index of the last snapshot, even if it did not fit
	snapshotWritten int    // store.written of the last snapshot that was stored

	savedMark   atomic.Uint64 // of the last saved Ready
	awaitedMark atomic.Uint64 // of the last call of awaitSaved
	saved       chan struct{} // wakes awaitSaved
}

func newSaver(core *raft.Node, disk *raftlog.Log, store *store) *saver {
	return &saver{
		raft:      core,
		disk:      disk,
		log:       disk.Group(raftGroup),
		store:     store,
		readys:    newQueue(),
		snapshots: make(chan snapshot),
		saved:     make(chan struct{}, 1),
	}
}

func (s *saver) run(ctx context.Context) error {
	retries := time.Tick(retryFull)
	err := s.makeRoom() // the disk may be full from the start
	for err == nil {
		if err := s.compactIfFull(ctx); err != nil {
			return err
		}
		select {
		case <-s.readys.pushed:
			err = s.saveReadys(ctx)
		case snap := <-s.snapshots:
			err = s.saveSnapshot(ctx, snap)
		case <-retries:
			err = s.retryIfFull()
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// saveReadys saves the waiting Readys with one sync. So the batches grow with the load.
func (s *saver) saveReadys(ctx context.Context) error {
	var mark uint64
	mustSync := false
	for s.batch.Size() < maxBatch {
		rd, found := s.readys.pop()
		if !found {
			break
		}
		if err := s.batch.Save(s.log, rd.Snapshot, rd.Entries, s.coverSnapshot(rd.HardState)); err != nil {
			return err
		}
		mark = rd.Mark
		mustSync = mustSync || rd.MustSync
	}
	// A new commit index alone may be lost in a crash, so it stays in the batch. Otherwise each write would cost two syncs.
	if mustSync || s.batch.Size() >= maxBatch {
		if err := s.sync(ctx); err != nil {
			return err
		}
	}
	if mark > 0 {
		s.raft.AckAppend(mark)
		s.savedMark.Store(mark)
		wake(s.saved)
	}
	return nil
}

// awaitSaved lets the applier wait until the Ready with this mark is saved.
func (s *saver) awaitSaved(ctx context.Context, mark uint64) error {
	s.awaitedMark.Store(mark)
	for s.savedMark.Load() < mark {
		select {
		case <-s.saved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// saveSnapshot stores a snapshot of this member's own state, and compacts the log.
// The snapshot has a batch of its own. So if it does not fit, it can be dropped, and holds up no vote.
func (s *saver) saveSnapshot(ctx context.Context, snap snapshot) error {
	s.snapshotTried = max(s.snapshotTried, snap.index)
	if err := s.saveCommitIndex(ctx); err != nil {
		return err
	}
	var batch raftlog.Batch
	err := batch.CreateSnapshot(s.log, snap.index, snap.conf, snap.data)
	if err == nil {
		err = s.disk.Write(&batch)
	}
	if errors.Is(err, raft.ErrSnapOutOfDate) || errors.Is(err, raftlog.ErrFull) {
		return nil // a later snapshot came first, such as the leader's, or will follow
	}
	if err != nil {
		return err
	}
	s.snapshotWritten = snap.written
	return s.compact(ctx, snap.previous)
}

// saveCommitIndex makes the stored commit index reach the snapshot, as the rule WriteOrder demands.
// The Ready with that index may still be queued, behind entries that will fit only after the compaction.
func (s *saver) saveCommitIndex(ctx context.Context) error {
	if err := s.sync(ctx); err != nil { // usually, the index is in the batch
		return err
	}
	stored, _, err := s.log.InitialState()
	if err != nil || stored.GetCommit() >= s.snapshotTried {
		return err
	}
	if err := s.batch.Save(s.log, nil, nil, s.coverSnapshot(stored)); err != nil {
		return err
	}
	return s.sync(ctx)
}

// coverSnapshot raises a commit index to that of the last snapshot, which holds only committed entries.
func (s *saver) coverSnapshot(hard *raftpb.HardState) *raftpb.HardState {
	if hard == nil || hard.Commit >= s.snapshotTried {
		return hard
	}
	raised := proto.CloneOf(hard)
	raised.Commit = s.snapshotTried
	return raised
}

// compact removes the entries up to index.
func (s *saver) compact(ctx context.Context, index uint64) error {
	err := s.batch.Compact(s.log, index)
	if errors.Is(err, raft.ErrCompacted) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.sync(ctx); err != nil {
		return err
	}
	return s.retryIfFull()
}

func (s *saver) sync(ctx context.Context) error {
	defer s.batch.Reset()
	return writeBatch(ctx, s.disk, &s.batch)
}
