package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// tickLoop advances the clock of raft. It never waits for the storage. It computes the number of
// ticks from the time, so that after a pause of the process, one call covers all missed ticks.
func (n *Node) tickLoop(ctx context.Context) {
	interval := n.cfg.TickInterval
	last := time.Now()
	notify.Every(ctx.Done(), interval, func() {
		// The ticker may fire early or late, so round to the nearest number of ticks.
		ticks := (time.Since(last) + interval/2) / interval
		if ticks < 1 {
			return
		}
		last = last.Add(ticks * interval)
		n.raft.TickN(int(ticks))
		n.waiting.tick(int(ticks))
	})
}

// effectLoop receives each Ready, and sends its messages before anything is saved. This is safe,
// because raft holds back messages that must wait for a write.
func (n *Node) effectLoop(ctx context.Context) error {
	// applyingIndex is the index of the last entry that was passed to the state machine.
	applyingIndex := n.cfg.Machine.Applied()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.raft.Done():
			return n.raftEnded(ctx)
		case rd, ok := <-n.raft.Ready():
			if !ok {
				return n.raftEnded(ctx)
			}
			applyingIndex = n.dispatch(rd, applyingIndex)
		}
	}
}

// raftEnded returns the reason why raft has stopped, or nil if a stop was requested.
func (n *Node) raftEnded(ctx context.Context) error {
	<-n.raft.Done()
	if ctx.Err() != nil {
		return nil
	}
	if err := n.raft.Err(); err != nil {
		return fmt.Errorf("consensus: %w", err)
	}
	return errors.New("the Raft node stopped unexpectedly, without a request to stop")
}

// dispatch passes the parts of a Ready to the other loops. applyingIndex is the index of the last
// entry that was passed to the state machine so far. dispatch returns its new value.
func (n *Node) dispatch(rd raft.Ready, applyingIndex uint64) uint64 {
	n.noteLeader(rd)
	n.trips.begin(rd.Messages)
	n.send(rd.Messages)
	// Committed entries are durable on this member already, so they can be applied before this
	// Ready is saved. Applying must wait for the save in two cases:
	//   - The Ready has a snapshot.
	//   - A configuration change is committed. Its commit index must be durable first.
	var saved chan struct{}
	w := write{applyingIndex: applyingIndex, Ready: raft.Ready{
		HardState: rd.HardState, Entries: rd.Entries, Snapshot: rd.Snapshot, MustSync: rd.MustSync, Mark: rd.Mark,
	}}
	if rd.Snapshot != nil || slices.ContainsFunc(rd.CommittedEntries, isConfChange) {
		saved = make(chan struct{})
		w.saved = []chan<- struct{}{saved}
	}
	if saved != nil || rd.MustSync {
		n.toSave.add(w)
	}
	if rd.Snapshot == nil && len(rd.CommittedEntries) == 0 {
		return applyingIndex
	}
	n.toApply.add(applyItem{snapshot: rd.Snapshot.GetMetadata(), entries: rd.CommittedEntries, saved: saved})
	if k := len(rd.CommittedEntries); k > 0 {
		return rd.CommittedEntries[k-1].Index
	}
	return rd.Snapshot.GetMetadata().GetIndex()
}

func isConfChange(e *raftpb.Entry) bool { return e.Type != raftpb.EntryNormal }

// noteLeader stores the leader and the term if the Ready has new ones. Only effectLoop may call it.
func (n *Node) noteLeader(rd raft.Ready) {
	now := n.leader.now()
	if rd.SoftState != nil {
		now.id = rd.SoftState.Lead
		n.trips.reset()
	}
	if rd.HardState != nil {
		now.term = rd.HardState.Term
	}
	n.leader.set(now.id, now.term)
}

// saveLoop saves Readys in order. If several are waiting, it merges them into fewer writes.
func (n *Node) saveLoop(ctx context.Context) error {
	for {
		writes := n.toSave.take(ctx)
		if len(writes) == 0 {
			return nil
		}
		for _, w := range mergeWrites(writes) {
			if err := n.save(ctx, w); err != nil {
				return err
			}
		}
	}
}

func (n *Node) save(ctx context.Context, w write) error {
	// The snapshot replaces the state, so the state machine must first apply all earlier entries.
	if w.Snapshot != nil {
		if err := n.cfg.Machine.WaitApplied(ctx, w.applyingIndex); err != nil {
			return n.unlessStopped(ctx, "state machine", err)
		}
	}
	start := time.Now()
	if err := n.cfg.Log.Save(w.Ready); err != nil {
		return fmt.Errorf("save: %w", err)
	}
	n.cfg.Observer.Saved(time.Since(start), w.MustSync)
	n.raft.AckAppend(w.Mark)
	for _, c := range w.saved {
		close(c)
	}
	return nil
}

// compactLoop compacts the log when applyLoop requests it.
func (n *Node) compactLoop(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-n.toCompact:
			index := c.within(n.raft.Status())
			if index == 0 {
				continue
			}
			err := n.cfg.Log.Compact(index)
			if err != nil && !errors.Is(err, raft.ErrCompacted) {
				return n.unlessStopped(ctx, "compact", err)
			}
			n.log.Debug("log compacted", "index", index)
		}
	}
}

// compact requests a compaction. The request replaces an earlier one that still waits. Only one
// goroutine may call compact at a time.
func (n *Node) compact(c cut) {
	select {
	case <-n.toCompact:
	default:
	}
	n.toCompact <- c
}

// unlessStopped returns err with the name of the failed operation, or nil if a stop was requested.
func (n *Node) unlessStopped(ctx context.Context, what string, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// send passes messages to the transport. For a MsgSnap, it also sends the state.
func (n *Node) send(msgs []*raftpb.Message) {
	isSnapshot := func(m *raftpb.Message) bool { return m.Type == raftpb.MsgSnap }
	if slices.ContainsFunc(msgs, isSnapshot) {
		for _, m := range msgs {
			if isSnapshot(m) {
				n.sendSnapshot(m)
			}
		}
		// Other goroutines may read the slice, so it must not change.
		msgs = slices.DeleteFunc(slices.Clone(msgs), isSnapshot)
	}
	if len(msgs) > 0 {
		n.transport.Send(msgs)
	}
}

// sendSnapshot sends the current state, which may be newer than the snapshot in m.
func (n *Node) sendSnapshot(m *raftpb.Message) {
	state, err := n.cfg.Machine.OpenSnapshot()
	if err != nil {
		n.log.Warn("cannot open a snapshot to send to a follower", "to", m.To, "err", err)
		n.raft.ReportSnapshot(m.To, raft.SnapshotFailure)
		return
	}
	sent := proto.CloneOf(m)
	sent.Snapshot = &raftpb.Snapshot{Metadata: state.Metadata()}
	n.log.Info("sending a snapshot", "to", m.To, "index", state.Metadata().GetIndex())
	n.transport.SendSnapshot(sent, state, -1)
}
