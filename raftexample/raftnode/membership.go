package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// SetMember adds a member as a voter or a learner, or changes the role or URL of a known member. It
// returns nil when this member has applied the change, or if nothing would change.
//   - An empty peerURL leaves the URL unchanged.
//   - A learner is promoted only after it has caught up.
//   - With Checked, a change that may cost the majority is refused.
//   - Concurrent changes are made one after the other.
//
// Only the leader accepts changes, because only the leader can check them. Other members return
// raft.ErrNotLeader, without effect. Further errors match ErrInvalid, ErrConflict,
// raft.ErrConfChangeRefused, ErrNotServed or ErrUnknownOutcome.
func (n *Node) SetMember(ctx context.Context, id uint64, peerURL string, learner bool, safety api.Safety) error {
	return n.oneByOne(ctx, func() error { return n.setMember(ctx, id, peerURL, learner, safety) })
}

// oneByOne makes one membership change at a time, so that each is checked against the result of the
// earlier ones. If a change that an earlier leader proposed is still pending, the given function
// waits until that change is applied, and returns errChangePending. oneByOne then calls the
// function again. It calls the function only on the leader.
func (n *Node) oneByOne(ctx context.Context, change func() error) error {
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	case <-ctx.Done():
		return fmt.Errorf("%w: another membership change is under way: %w", ErrNotServed, ctx.Err())
	case <-n.running.Done():
		return fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
	}
	for {
		changed := n.leader.now().changed
		if err := n.mustLead(); err != nil {
			return err
		}
		err := change()
		if !errors.Is(err, errChangePending) {
			return err
		}
		// This member has applied the earlier change, but raft may not have processed that yet. So
		// wait before the next attempt.
		if !n.pause(ctx, changed) {
			return fmt.Errorf("%w: %w", ErrNotServed, err)
		}
	}
}

func (n *Node) setMember(ctx context.Context, id uint64, peerURL string, learner bool, safety api.Safety) error {
	if err := n.neverRemoved(id); err != nil {
		return err
	}
	role := api.RoleVoter
	if learner {
		role = api.RoleLearner
	}
	members := n.Members()
	known, isKnown := find(members, id)
	peerURL = cmp.Or(peerURL, known.URL)
	if err := checkURL(members, id, peerURL); err != nil {
		return err
	}
	change := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id}
	switch {
	case isKnown && known.Role == role && known.URL == peerURL:
		return nil
	case isKnown && known.Role == role:
		change.Type = raftpb.ConfChangeUpdateNode
	case learner:
		change.Type = raftpb.ConfChangeAddLearnerNode
	case isKnown:
		if err := n.awaitCaughtUp(ctx, id); err != nil {
			return err
		}
	}
	if err := n.allow(ctx, change, safety); err != nil {
		return err
	}
	return n.changeMembership(ctx, change, kvstore.Member{ID: id, URL: peerURL})
}

// neverRemoved returns an error if id belonged to a removed member. The other members would refuse
// a new member with this id: see package raftexample/member.
func (n *Node) neverRemoved(id uint64) error {
	if n.WasRemoved(id) {
		return conflictf("member %d was removed, and ids are never used again: choose an id that was never used, and an empty data directory", id)
	}
	return nil
}

// checkURL refuses a peer URL that is invalid, that another member has, or whose scheme differs
// from that of the other members.
func checkURL(members []api.Member, id uint64, peerURL string) error {
	if peerURL == "" {
		return fmt.Errorf("%w: member %d is new: the request body must hold its peer URL", ErrInvalid, id)
	}
	if err := CheckPeerURL(peerURL); err != nil {
		return err
	}
	scheme, _, _ := strings.Cut(peerURL, "://")
	for _, m := range members {
		if m.ID != id && m.URL == peerURL {
			return conflictf("%s is the peer URL of member %d: to swap URLs, first move that member to an unused URL", peerURL, m.ID)
		}
		other, err := url.Parse(m.URL)
		if err == nil && m.URL != "" && other.Scheme != scheme {
			return conflictf("peer URL %s: the cluster's members speak %s", peerURL, other.Scheme)
		}
	}
	return nil
}

// awaitCaughtUp waits until the learner has all entries that were committed at the time of the
// call. If a learner became a voter without them, it could delay later commits.
func (n *Node) awaitCaughtUp(ctx context.Context, id uint64) error {
	goal := n.raft.Status().Commit
	for {
		changed := n.leader.now().changed
		st := n.raft.Status()
		if st.RaftState != raft.StateLeader {
			return raft.ErrNotLeader
		}
		match := uint64(0)
		for _, p := range st.Progress {
			if p.ID == id {
				match = p.Match
			}
		}
		if match >= goal {
			return nil
		}
		if !n.pause(ctx, changed) {
			return fmt.Errorf("%w: learner %d cannot be promoted until it has caught up: it has %d of %d entries",
				ErrNotServed, id, match, goal)
		}
	}
}

// RemoveMember removes a member, and returns nil when this member has applied the removal. A leader
// does not remove itself if another voter can lead. Instead, it transfers leadership and returns
// raft.ErrNotLeader, and the caller must send the request to the new leader. The other errors are
// the same as for SetMember.
func (n *Node) RemoveMember(ctx context.Context, id uint64, safety api.Safety) error {
	return n.oneByOne(ctx, func() error { return n.removeMember(ctx, id, safety) })
}

func (n *Node) removeMember(ctx context.Context, id uint64, safety api.Safety) error {
	if _, ok := find(n.Members(), id); !ok {
		return conflictf("%d is not a member", id)
	}
	change := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: id}
	if err := n.allow(ctx, change, safety); err != nil {
		return err
	}
	return n.changeMembership(ctx, change)
}

// allow returns nil if this leader may propose the change now. If the change would take away this
// leader's own vote, and another voter can lead, allow transfers leadership and returns
// raft.ErrNotLeader. The new leader must then make the change.
func (n *Node) allow(ctx context.Context, change *raftpb.ConfChange, safety api.Safety) error {
	voters := n.voters()
	keepsVote := change.Type == raftpb.ConfChangeAddNode || change.Type == raftpb.ConfChangeUpdateNode
	if !keepsVote && slices.Equal(voters, []uint64{change.NodeId}) {
		return conflictf("member %d is the only voter: make another member a voter first", change.NodeId)
	}
	if safety == api.Checked {
		if err := n.requireMajority(ctx, change); err != nil {
			return err
		}
	}
	if keepsVote || change.NodeId != n.cfg.ID {
		return nil
	}
	target := n.successor()
	if target == raft.None {
		return nil
	}
	if err := n.retire(ctx, target); err != nil {
		return err
	}
	return raft.ErrNotLeader
}

func (n *Node) voters() (ids []uint64) {
	for _, m := range n.Members() {
		if m.Role == api.RoleVoter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// errChangePending: an earlier change had to be applied first. The caller must check its own change
// again, against the new configuration.
var errChangePending = errors.New("an earlier membership change was still in progress")

// changeMembership proposes a change, and waits until this member has applied it. If another
// change is pending, it waits for that change instead, and returns errChangePending.
func (n *Node) changeMembership(ctx context.Context, change *raftpb.ConfChange, members ...kvstore.Member) error {
	id := n.ids.Next()
	data, err := kvstore.EncodeMembers(id, members...)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	change.Context = data
	p := proposal{id: id}
	p.handOver = func(ctx context.Context, term uint64) error {
		if err := n.mustLead(); err != nil {
			return err
		}
		err := n.proposeChange(ctx, term, change)
		refused, ok := errors.AsType[*raft.ConfChangeError](err)
		if ok && refused.PendingIndex > 0 && n.waitApplied(ctx, refused.PendingIndex) == nil {
			return fmt.Errorf("%w: %w", errChangePending, err)
		}
		return err
	}
	_, err = n.propose(ctx, p)
	return err
}

// proposeChange proposes a change that is only valid in the given term.
//
// Before this leader proposes a removal, it starts to drop the proposals that the affected member
// forwards. So none of those proposals follows the removal in the log. When that member applies its
// removal, it can conclude that its proposals that are still pending are lost.
func (n *Node) proposeChange(ctx context.Context, term uint64, change *raftpb.ConfChange) error {
	if change.Type != raftpb.ConfChangeRemoveNode {
		// Check the id again: the member may have been removed while this call waited.
		if err := n.neverRemoved(change.NodeId); err != nil {
			return err
		}
		return n.raft.ProposeConfChangeIn(ctx, term, change)
	}
	accept := n.forwarded.refuse(change.NodeId, term)
	err := n.raft.ProposeConfChangeIn(ctx, term, change)
	if err != nil && ctx.Err() == nil {
		accept()
	}
	return err
}

// TransferLeader transfers leadership to the member with this id, and returns nil after that member
// has become leader. Only the leader can transfer leadership; other members return
// raft.ErrNotLeader. Further errors match ErrConflict, raft.ErrTransferFailed, ErrNotServed or
// ErrUnknownOutcome.
func (n *Node) TransferLeader(ctx context.Context, id uint64) error {
	if err := n.mustLead(); err != nil {
		return err
	}
	switch m, ok := find(n.Members(), id); {
	case !ok:
		return conflictf("%d is not a member", id)
	case m.Role != api.RoleVoter:
		return conflictf("member %d is a %s and cannot lead", id, m.Role)
	case id == n.cfg.ID:
		// This member may not have heard of a later election yet. A read index needs a majority.
		if _, err := n.raft.ReadIndex(ctx); err != nil {
			return n.readError(err, "cannot confirm the leadership")
		}
		return n.mustLead()
	}
	return n.transfer(ctx, id)
}

// transfer transfers leadership to the target. Meanwhile, proposals of other members are held
// back. If ctx ends first, the transfer goes on for at most retryTicks, and may still succeed.
func (n *Node) transfer(ctx context.Context, target uint64) error {
	n.forwarded.mu.Lock()
	n.forwarded.handovers++
	n.forwarded.mu.Unlock()
	attempt, giveUp := context.WithCancel(n.running)
	ended := make(chan error, 1)
	go func() {
		defer giveUp()
		err := n.raft.TransferLeadership(attempt, target)
		n.stepHeld()
		ended <- err
	}()
	select {
	case err := <-ended:
		if errors.Is(err, raft.ErrStopped) || err != nil && n.running.Err() != nil {
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, n.stopReason())
		}
		return err
	case <-ctx.Done():
		time.AfterFunc(retryTicks*n.cfg.TickInterval, giveUp)
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	}
}

// Handover transfers leadership from this member to another voter that can lead. It does nothing if
// there is none, or if this member does not lead. Call it before you stop this member.
func (n *Node) Handover(ctx context.Context) error {
	if n.mustLead() != nil {
		return nil
	}
	target := n.successor()
	if target == raft.None {
		return nil
	}
	return n.transfer(ctx, target)
}

// retire transfers leadership, so that the new leader can remove this member. It then waits for
// graceTicks, so that the new leader has time to start replicating to this member. A leader sends
// no more entries to a member that it has removed. So after an immediate removal, this member might
// never learn that it was removed.
func (n *Node) retire(ctx context.Context, target uint64) error {
	if err := n.transfer(ctx, target); err != nil {
		return err
	}
	select {
	case <-time.After(graceTicks * n.cfg.TickInterval):
	case <-ctx.Done():
	case <-n.running.Done():
	}
	return nil
}

// graceTicks is the number of ticks that Node.retire waits after it has transferred leadership.
const graceTicks = 3

// successor returns the active voter with the highest match index, other than this leader. If there
// is none, it returns raft.None.
func (n *Node) successor() uint64 {
	best, match := raft.None, uint64(0)
	for _, p := range n.raft.Status().Progress {
		if p.ID != n.cfg.ID && !p.Learner && p.RecentActive && (best == raft.None || p.Match > match) {
			best, match = p.ID, p.Match
		}
	}
	return best
}

func (n *Node) mustLead() error {
	switch {
	case n.running.Err() != nil:
		return fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
	case n.raft.Status().RaftState != raft.StateLeader:
		return raft.ErrNotLeader
	}
	return nil
}

func find(members []api.Member, id uint64) (api.Member, bool) {
	for _, m := range members {
		if m.ID == id {
			return m, true
		}
	}
	return api.Member{}, false
}
