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
	// mu, so it returns only after raft has all proposals that were let through.
	mu sync.RWMutex
	// handovers is the number of leadership transfers in progress.
	handovers int
	// Forwarded proposals wait here during a transfer, because raft would silently drop them.
	held  []*raftpb.Message
	bytes int // the total size of the held proposals
	// leaving counts how often this leader has proposed to remove a member, by member and term. If
	// the count is not 0, the leader drops the proposals that the member forwards in that term.
	leaving map[removal]int
}

type removal struct{ id, term uint64 }

// Limits of the proposals that are held back during a leadership transfer. Further proposals are
// dropped. If the transfer succeeds, their senders propose them again to the new leader. If it
// fails, the senders wait until their requests time out.
const (
	maxHeld      = 4096
	maxHeldBytes = 32 << 20
)

// hold holds m back if a leadership transfer is in progress and m fits within maxHeld and
// maxHeldBytes. It reports whether it did.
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

// stepHeld ends a leadership transfer, and passes the held proposals to raft. After a failed
// transfer, raft accepts them. After a successful one, raft drops them, because they are only valid
// in the old term.
func (n *Node) stepHeld() {
	for _, m := range n.forwarded.endHandover() {
		if err := n.stepForwarded(n.running, m); err != nil {
			n.log.Debug("a proposal was lost with the leadership", "from", m.From, "err", err)
		}
	}
}

// ReportUnreachable reports that messages to the member may have been lost.
func (n *Node) ReportUnreachable(id uint64) {
	if n.isStarted() {
		n.raft.ReportUnreachable(id)
	}
}

// ReportSnapshot reports the outcome of a snapshot transfer to the member.
func (n *Node) ReportSnapshot(id uint64, status raft.SnapshotStatus) {
	if n.isStarted() {
		n.raft.ReportSnapshot(id, status)
	}
}

// IsIDRemoved reports whether the member with this id was removed. It only knows removals since the
// start of this Node. It returns false during RemovalGrace, so that the removed member can still
// connect and learn of its removal.
func (n *Node) IsIDRemoved(id uint64) bool {
	return n.isStarted() && n.peers.wasRemoved(id)
}

// Forget removes a member from the transport, unless the applied configuration contains it.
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
		// This member's state is newer. Read the rest of the body, because only then does the
		// transport pass m to raft. Raft answers m with this member's index.
		if _, err := io.Copy(io.Discard, body); err != nil {
			return fmt.Errorf("snapshot %d: %w", meta.GetIndex(), err)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("snapshot %d: %w", meta.GetIndex(), err)
	}
	return nil
}
