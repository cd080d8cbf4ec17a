package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// A full disk, or a lack of file descriptors, may pass. So it stops no member. Log.Full reports it while there is
// still space for the entries under way. The member then follows docs/core/raftlog.md: it refuses writes, compacts
// its log, and calls MakeRoom until that succeeds.

// retryFull is the time between attempts to get disk space. Each may write a large part of a file.
const retryFull = 4 * tick

// awaitSpace delays a write briefly, because a compaction may be about to free space.
func (n *node) awaitSpace(ctx context.Context) error {
	for deadline := time.Now().Add(time.Second); ; {
		full := n.disk.Full()
		if full == nil {
			return nil
		}
		if time.Now().After(deadline) || sleep(ctx, tick) != nil {
			return fmt.Errorf("%w: the write was not applied, because this member's log cannot grow: %w", raft.ErrProposalDropped, full)
		}
	}
}

// writeBatch waits for disk space if it must. The log takes no later records of the same group before these.
func writeBatch(ctx context.Context, disk *raftlog.Log, batch *raftlog.Batch) error {
	for {
		err := disk.Write(batch)
		if !errors.Is(err, raftlog.ErrFull) || sleep(ctx, retryFull) != nil {
			return err
		}
	}
}

// makeRoom lets the log find out whether it can grow. Log.Full has the answer.
func (s *saver) makeRoom() error {
	if err := s.disk.MakeRoom(); !errors.Is(err, raftlog.ErrFull) {
		return err
	}
	return nil
}

func (s *saver) retryIfFull() error {
	if s.disk.Full() == nil {
		return nil
	}
	return s.makeRoom()
}

// compactIfFull removes the entries that the last snapshot covers. If that is not enough, it takes an early snapshot.
// It must come before new entries are added to the batch: if those do not fit, a compaction cannot overtake them.
func (s *saver) compactIfFull(ctx context.Context) error {
	if s.disk.Full() == nil {
		return nil
	}
	stored, err := lastSnapshot(s.log)
	if err != nil {
		return err
	}
	if err := s.compact(ctx, stored.GetMetadata().GetIndex()); err != nil || s.disk.Full() == nil {
		return err
	}
	if err := s.awaitApplier(ctx); err != nil {
		return err
	}
	snap := s.store.snapshot()
	if snap.index <= s.snapshotTried || snap.written-s.snapshotWritten <= snap.state.Bytes {
		return nil // a snapshot that is larger than the entries it replaces would only use up the last space
	}
	snap.previous = snap.index
	snap.encode()
	return s.saveSnapshot(ctx, snap)
}

// awaitApplier lets the store catch up with the log, above all after a restart, so that a snapshot frees more.
// It stops early if the applier is itself waiting for the saver.
func (s *saver) awaitApplier(ctx context.Context) error {
	stored, _, err := s.log.InitialState()
	for err == nil && s.raft.Status().Applied < stored.GetCommit() && s.awaitedMark.Load() <= s.savedMark.Load() {
		err = sleep(ctx, tick/10)
	}
	return err
}
