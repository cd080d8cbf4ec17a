package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// applier is the only goroutine that changes the store.
type applier struct {
	*node

	appliedIndex, appliedTerm uint64
	snapshotIndex             uint64
	logBytes                  int // of the entries since snapshotIndex
}

func (a *applier) run(ctx context.Context) error {
	for {
		select {
		case <-a.toApply.pushed:
		case <-ctx.Done():
			return nil
		}
		for _, rd := range a.toApply.takeAll() {
			if err := a.applyReady(ctx, rd); err != nil {
				return err
			}
		}
		if a.snapshotIsDue() {
			a.takeSnapshot()
		}
	}
}

func (a *applier) applyReady(ctx context.Context, rd raft.Ready) error {
	if mustSaveFirst(rd) {
		if err := a.saver.awaitSaved(ctx, rd.Mark); err != nil {
			return err
		}
	}
	if rd.Snapshot != nil {
		if err := a.restore(rd.Snapshot); err != nil {
			return err
		}
	}
	for _, e := range rd.CommittedEntries {
		// An error stops the member. If it skipped the entry, its state would differ from that of the others.
		if err := a.applyEntry(e); err != nil {
			return fmt.Errorf("applying entry %d: %w", e.Index, err)
		}
		a.logBytes += len(e.Data)
		a.advanceTo(e.Index, e.Term)
	}
	a.raft.AckApply(a.appliedIndex) // wakes the reads in WaitApplied
	return nil
}

// mustSaveFirst reports whether a Ready may change the members. If that took effect before the Ready was synced,
// a crash could bring back the old members, and this one might then need the vote of a member that is gone.
func mustSaveFirst(rd raft.Ready) bool {
	return rd.Snapshot != nil || slices.ContainsFunc(rd.CommittedEntries, isConfChange)
}

func isConfChange(e *raftpb.Entry) bool { return e.Type != raftpb.EntryNormal }

func (a *applier) advanceTo(index, term uint64) {
	a.appliedIndex = index
	if term > a.appliedTerm {
		a.appliedTerm = term
		a.proposals.expireBefore(term)
	}
}

func (a *applier) applyEntry(e *raftpb.Entry) error {
	if isConfChange(e) {
		return a.applyConfChange(e)
	}
	if len(e.Data) == 0 { // such as the first entry of a leader
		return nil
	}
	var c command
	if err := json.Unmarshal(e.Data, &c); err != nil {
		return err
	}
	result := a.store.apply(e.Index, c)
	a.proposals.answer(c.ID, result)
	return nil
}

// applyConfChange passes a membership change to the core, the store and the transport.
func (a *applier) applyConfChange(e *raftpb.Entry) error {
	change, err := raftpb.DecodeConfChange(e) // there are two formats
	if err != nil {
		return err
	}
	conf, err := a.raft.ApplyConfChange(change)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		return nil // all members refuse it
	}
	if err != nil {
		return err
	}
	// The core knows only ids. The Context carries the address of the first member that the change names.
	_, addresses := a.store.members()
	if c := change.AsV2(); len(c.Context) > 0 && len(c.Changes) > 0 {
		addresses[c.Changes[0].NodeId] = string(c.Context)
	}
	a.store.setMembers(e.Index, conf, addresses)
	a.updatePeers()
	return nil
}

// restore replaces the whole state: at start, and if the leader no longer has the entries that this member lacks.
func (a *applier) restore(snap *raftpb.Snapshot) error {
	meta := snap.Metadata
	var restored state
	if err := json.Unmarshal(snap.Data, &restored); err != nil {
		return fmt.Errorf("restoring the snapshot at index %d: %w", meta.Index, err)
	}
	a.store.replace(restored, meta)
	a.updatePeers()
	a.proposals.noteSnapshot(meta.Term)
	a.advanceTo(meta.Index, meta.Term)
	a.snapshotIndex = meta.Index
	a.logBytes = 0
	return nil
}

// maxLogBytes forces a snapshot after few but large entries.
const maxLogBytes = 2 * maxState

// snapshotIsDue waits until the log has outgrown the store. If only entries counted,
// a few small writes would make the member write a large store again and again.
func (a *applier) snapshotIsDue() bool {
	enoughEntries := a.appliedIndex-a.snapshotIndex >= max(1, a.snapshotEvery)
	return enoughEntries && a.logBytes >= a.store.size() || a.logBytes >= maxLogBytes
}

// takeSnapshot copies the store between two entries. Encoding takes much longer, so it runs in the background.
func (a *applier) takeSnapshot() {
	snap := a.store.snapshot()
	snap.index = a.appliedIndex     // empty entries may have followed
	snap.previous = a.snapshotIndex // a follower that lags a little should need no snapshot
	a.snapshotIndex = a.appliedIndex
	a.logBytes = 0
	a.spawn(func(ctx context.Context) error {
		snap.encode()
		select {
		case a.saver.snapshots <- snap:
		case <-ctx.Done():
		}
		return nil
	})
}
