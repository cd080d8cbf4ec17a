package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// The following methods of Node implement the interfaces Raft and SnapshotSink of package rafthttp.

// Process passes a message from a peer to raft. If the member has not started yet, Process waits.
func (n *Node) Process(ctx context.Context, m *raftpb.Message) error {
	select {
	case <-n.started:
		n.trips.end(m)
		if m.Type == raftpb.MsgProp {
			return n.takeForwarded(ctx, m)
		}
		return n.raft.Step(ctx, m)
	case <-n.running.Done():
		return raft.ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// forwardedProposals decides whether the proposals that other members forward to this leader are
// passed to raft, held back or dropped.
type forwardedProposals struct {
	// mu is read-locked while a forwarded proposal is passed to raft. The method refuse write-locks
	// mu. So when refuse returns, every proposal that was let through earlier has reached raft.
	mu sync.RWMutex
	// handovers is the number of leadership transfers in progress.
	handovers int
	// Forwarded proposals wait here during a transfer, because raft would silently drop them.
	held  []*raftpb.Message
	bytes int // the total size of the held proposals
	// The number of removals that this leader has proposed, by removed member and term. While the
	// number is not 0, the leader drops the proposals that the member forwards in that term.
	leaving map[removal]int
}

type removal struct{ id, term uint64 }

// Limits of the proposals that are held back during a leadership transfer. Proposals beyond a limit
// are dropped. If the transfer succeeds, the members that forwarded the dropped proposals send them
// again, to the new leader. If the transfer fails, these members do not notice the loss, and wait
// for a timeout.
const (
	maxHeld      = 4096
	maxHeldBytes = 32 << 20
)

// hold queues m and returns true if a leadership transfer is in progress, and the queue stays
// within maxHeld and maxHeldBytes.
func (p *forwardedProposals) hold(m *raftpb.Message) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	size := entryBytes(m.Entries)
	if p.handovers == 0 || len(p.held) == maxHeld || p.bytes+size > maxHeldBytes {
		return false
	}
	p.held, p.bytes = append(p.held, m), p.bytes+size
	return true
}

// endHandover ends a leadership transfer. It returns the held proposals, unless another transfer is
// still in progress.
func (p *forwardedProposals) endHandover() []*raftpb.Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.handovers--; p.handovers > 0 {
		return nil
	}
	held := p.held
	p.held, p.bytes = nil, 0
	return held
}

// refuse makes this leader drop the proposals of a member for this term. Call refuse before you
// propose to remove the member, because the member's proposals must not follow its removal in the
// log. If the removal is not proposed after all, call the returned function.
func (p *forwardedProposals) refuse(id, term uint64) (accept func()) {
	key := removal{id: id, term: term}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leaving == nil {
		p.leaving = map[removal]int{}
	}
	p.leaving[key]++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.leaving[key]--; p.leaving[key] == 0 {
			delete(p.leaving, key)
		}
	}
}

// takeForwarded passes another member's proposal to raft. During a leadership transfer, the
// proposal waits until the transfer has ended.
func (n *Node) takeForwarded(ctx context.Context, m *raftpb.Message) error {
	n.forwarded.mu.RLock()
	handover := n.forwarded.handovers > 0
	n.forwarded.mu.RUnlock()
	if handover && n.forwarded.hold(m) {
		return nil
	}
	return n.stepForwarded(ctx, m)
}

func (n *Node) stepForwarded(ctx context.Context, m *raftpb.Message) error {
	n.forwarded.mu.RLock()
	defer n.forwarded.mu.RUnlock()
	if n.forwarded.leaving[removal{id: m.From, term: m.Term}] > 0 {
		return nil
	}
	return n.raft.Step(ctx, m)
}

// stepHeld is called when a leadership transfer has ended. It passes the proposals that were held
// back to raft. If the transfer has failed, raft accepts them. If it has succeeded, raft drops
// them, because they are only valid in the old term.
func (n *Node) stepHeld() {
	for _, m := range n.forwarded.endHandover() {
		if err := n.stepForwarded(n.running, m); err != nil {
			n.log.Debug("dropped a forwarded proposal after a leadership transfer", "from", m.From, "err", err)
		}
	}
}

// ReportUnreachable tells raft that messages to the member with this id may have been lost.
func (n *Node) ReportUnreachable(id uint64) {
	if n.isStarted() {
		n.raft.ReportUnreachable(id)
	}
}

// ReportSnapshot tells raft whether sending a snapshot to the member with this id has succeeded.
func (n *Node) ReportSnapshot(id uint64, status raft.SnapshotStatus) {
	if n.isStarted() {
		n.raft.ReportSnapshot(id, status)
	}
}

// IsIDRemoved reports whether the member with this id was removed. It only knows removals since the
// start of this Node. For RemovalGrace after a removal, it still returns false, so that the removed
// member can connect and learn of its removal.
func (n *Node) IsIDRemoved(id uint64) bool {
	return n.isStarted() && n.peers.wasRemoved(id)
}

// Forget removes a member from the transport, unless that member is in the applied configuration.
func (n *Node) Forget(id uint64) {
	if n.isStarted() {
		n.peers.forget(id)
	}
}

// ReceiveSnapshot reads a state from body and stores it. m is the MsgSnap that announced the state.
// The state is installed later, when the Ready with the snapshot is saved.
func (n *Node) ReceiveSnapshot(_ context.Context, m *raftpb.Message, body io.Reader) error {
	meta := m.GetSnapshot().GetMetadata()
	err := n.cfg.Machine.ReceiveSnapshot(meta, body)
	if errors.Is(err, raft.ErrSnapOutOfDate) {
		// The snapshot is not newer than this member's state, so discard the body. Return nil, so
		// that the transport still passes m to raft. Raft then tells the leader this member's index.
		_, err = io.Copy(io.Discard, body)
	}
	if err != nil {
		return fmt.Errorf("snapshot %d: %w", meta.GetIndex(), err)
	}
	return nil
}
