package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// applyItem is the part of a Ready for the state machine: a snapshot, entries, or a snapshot and
// later entries.
type applyItem struct {
	snapshot *raftpb.SnapshotMetadata
	entries  []*raftpb.Entry
	// This channel is closed when the Ready is durable. It is nil if the entries may be applied
	// without waiting for the write.
	saved <-chan struct{}
}

// applyLoop applies committed entries in order. For an installed snapshot, it calls adoptSnapshot.
func (n *Node) applyLoop(ctx context.Context, trim *trimmer) error {
	for {
		items := n.toApply.take(ctx)
		if len(items) == 0 {
			return nil
		}
		for _, item := range mergeItems(items) {
			if item.saved != nil {
				select {
				case <-item.saved:
				case <-ctx.Done():
					return nil
				}
			}
			if item.snapshot != nil {
				if err := n.adoptSnapshot(item.snapshot, trim); err != nil {
					return n.unlessStopped(ctx, "state machine", err)
				}
			}
			if len(item.entries) == 0 {
				continue
			}
			if err := n.apply(item.entries, trim); err != nil {
				if errors.Is(err, ErrRemoved) {
					return err
				}
				return n.unlessStopped(ctx, "apply", err)
			}
		}
	}
}

// mergeItems combines the entries of several items, so that the state machine applies them in one
// batch. An item that must wait until its Ready is saved begins a new batch.
func mergeItems(items []applyItem) []applyItem {
	merged := items[:0]
	for i, item := range items {
		if i == 0 || item.saved != nil {
			// Other goroutines may read the array behind item.entries. Clip makes a later append
			// allocate a new array, instead of writing to the shared one.
			item.entries = slices.Clip(item.entries)
			merged = append(merged, item)
			continue
		}
		last := &merged[len(merged)-1]
		last.entries = append(last.entries, item.entries...)
	}
	return merged
}

// adoptSnapshot is called after Save has installed a snapshot. It updates the parts of this member
// that depend on the state machine, and acknowledges the snapshot to raft.
func (n *Node) adoptSnapshot(meta *raftpb.SnapshotMetadata, trim *trimmer) error {
	n.log.Info("installed a snapshot from the leader", "index", meta.GetIndex(), "term", meta.GetTerm())
	if err := n.updatePeers(); err != nil {
		return err
	}
	n.waiting.snapshotInstalled(meta.GetTerm())
	trim.reset(meta.GetIndex())
	n.raft.AckApply(meta.GetIndex())
	return nil
}

func (n *Node) apply(entries []*raftpb.Entry, trim *trimmer) error {
	changes := confChanges{raft: n.raft, conf: n.cfg.Machine.ConfState()}
	before := changes.conf
	start := time.Now()
	results, err := n.cfg.Machine.Apply(entries, changes.apply)
	if err != nil {
		return err
	}
	n.cfg.Observer.Applied(time.Since(start), len(entries))
	changes.markRefused(results)
	last := entries[len(entries)-1]
	n.raft.AckApply(last.Index)
	if changes.conf != before {
		if err := n.updatePeers(); err != nil {
			return err
		}
	}
	n.waiting.resolve(results, last.Term)
	n.trim(entries, trim)
	if inConfiguration(before, n.cfg.ID) && !inConfiguration(changes.conf, n.cfg.ID) {
		n.leave(entries)
		return ErrRemoved
	}
	return nil
}

// leave is called after one of the entries has removed this member. It tells the waiting requests
// that their proposals are lost. These proposals do not precede the removal in the log, or they
// would have been applied. They cannot follow it either, because the leader drops a member's
// proposals once it proposes to remove the member: see proposeChange.
//
// A leader does not drop its own proposals, though. So leave does nothing if this member was the
// leader in the term of the removal or a later term.
func (n *Node) leave(entries []*raftpb.Entry) {
	// Use the term of the first configuration change. The removal has this term or a later one.
	term := entries[slices.IndexFunc(entries, isConfChange)].Term
	if n.leader.now().lastLedTerm < term {
		n.waiting.leave(term)
	}
}

// confChanges applies the configuration changes of one batch of entries.
type confChanges struct {
	raft consensus
	conf *raftpb.ConfState
	// refused has the reason for each change that raft refused, by request id. No member applies
	// these changes.
	refused map[kvstore.RequestID]error
}

func (c *confChanges) apply(cc raftpb.ConfChangeI) (*raftpb.ConfState, error) {
	conf, err := c.raft.ApplyConfChange(cc)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		id, _, decodeErr := kvstore.DecodeMembers(cc.AsV2().GetContext())
		if decodeErr == nil && id != (kvstore.RequestID{}) {
			if c.refused == nil {
				c.refused = map[kvstore.RequestID]error{}
			}
			c.refused[id] = err
		}
		return c.conf, nil
	}
	if err != nil {
		return nil, err
	}
	c.conf = conf
	return conf, nil
}

func (c *confChanges) markRefused(results []kvstore.Result) {
	for i := range results {
		if err, ok := c.refused[results[i].ID]; ok {
			results[i].Err = err
		}
	}
}

func inConfiguration(cs *raftpb.ConfState, id uint64) bool {
	return slices.Contains(cs.GetVoters(), id) || slices.Contains(cs.GetLearners(), id) ||
		slices.Contains(cs.GetVotersOutgoing(), id) || slices.Contains(cs.GetLearnersNext(), id)
}

func (n *Node) updatePeers() error {
	members, err := n.cfg.Machine.Members()
	if err != nil {
		return fmt.Errorf("members: %w", err)
	}
	n.peers.update(members)
	return nil
}

// trim passes the applied entries to the trimmer, and requests a log compaction if one is due.
func (n *Node) trim(entries []*raftpb.Entry, trim *trimmer) {
	for _, e := range entries {
		if c, due := trim.add(e.Index, uint64(len(e.Data))); due {
			n.compact(c)
		}
	}
}

// introducePeers gives the transport the URLs of all members that are known at the start.
func (n *Node) introducePeers() error {
	for _, m := range slices.Concat(n.cfg.Bootstrap, n.cfg.Contacts) {
		if err := n.peers.contact(m.ID, m.URL); err != nil {
			return fmt.Errorf("member %d: %w", m.ID, err)
		}
	}
	return n.updatePeers()
}

// measureLog returns a trimmer that has counted the applied entries already in the log. If the
// count began at zero after each start, a member that restarts often might never reach the limit at
// which it compacts its log.
func (n *Node) measureLog() (*trimmer, error) {
	trim := &trimmer{maxEntries: n.cfg.SnapshotEntries, maxBytes: n.cfg.SnapshotBytes}
	first, err := n.cfg.Log.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("compute the size of the Raft log: %w", err)
	}
	applied := n.cfg.Machine.Applied()
	for next := first; next <= applied; {
		entries, err := n.cfg.Log.Entries(next, applied+1, 1<<20)
		if err != nil {
			return nil, fmt.Errorf("compute the size of the Raft log: %w", err)
		}
		n.trim(entries, trim)
		next += uint64(len(entries))
	}
	return trim, nil
}
