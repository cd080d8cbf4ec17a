package main

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

var (
	errUsedID     = errors.New("that member id has been used before: give each new member a new id")
	errNoMember   = errors.New("no such member")
	errRemoveSelf = errors.New("a member cannot remove itself: send the request to another voter")
	errNotLeader  = errors.New("this member is no longer the leader: repeat the request")
	errIncomplete = errors.New("the membership change is not complete: check that the members are running, and repeat the request")
)

// maxLag is the number of entries that a learner may lack when it becomes a voter.
const maxLag = 100

// change is a request to add or remove a member. Each of its steps follows from the present state,
// so a request that has failed halfway can be repeated on any voter.
type change struct {
	id      uint64
	address string
	remove  bool
	// began is the leader's last index when the request began.
	began uint64
}

// addMember returns nil when the member is a voter.
func (n *node) addMember(ctx context.Context, id uint64, address string) error {
	return n.changeMembers(ctx, change{id: id, address: address})
}

// removeMember returns nil when the member may be stopped.
func (n *node) removeMember(ctx context.Context, id uint64) error {
	return n.changeMembers(ctx, change{id: id, remove: true})
}

func (n *node) changeMembers(ctx context.Context, c change) error {
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if err := n.checkChange(c); err != nil {
		return err
	}
	// Only a leader knows how far the others are, and when a change has settled.
	if err := n.raft.TransferLeadership(ctx, n.id); err != nil {
		return err
	}
	c.began = n.raft.Status().LastIndex
	for {
		done, err := n.stepChange(ctx, c)
		mayRetry := err == nil || errors.Is(err, raft.ErrProposalDropped) || errors.Is(err, raft.ErrConfChangeRefused)
		if done || !mayRetry {
			return err
		}
		if sleep(ctx, tick) != nil {
			return errors.Join(errIncomplete, err)
		}
	}
}

func (n *node) checkChange(c change) error {
	conf, addresses := n.store.members()
	stored, used := addresses[c.id]
	isSameMember := isMember(conf, c.id) && (c.address == stored || c.address == n.members[c.id])
	switch {
	case c.remove && !used:
		return errNoMember
	case c.remove && c.id == n.id:
		return errRemoveSelf
	case !c.remove && used && !isSameMember:
		return errUsedID
	}
	return nil
}

// stepChange makes at most one proposal. No other change may come between its checks and that proposal, or it could
// bring back a member that was just removed. The lock keeps out other requests, and the term other leaders.
func (n *node) stepChange(ctx context.Context, c change) (done bool, err error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	s := n.raft.Status()
	if s.Lead != n.id {
		return false, errNotLeader
	}
	if s.Applied < s.PendingConfIndex {
		return false, nil // an earlier change is under way
	}
	if err := n.checkChange(c); err != nil {
		return false, err
	}
	if c.isApplied(s.Config) && s.ConfigSettled {
		return true, nil
	}
	if c.isApplied(s.Config) || s.LastIndex == c.began {
		// An idle cluster needs an empty entry: to settle the change, or to show which members are alive.
		return false, n.raft.ProposeIn(ctx, s.Term, nil)
	}
	if next := c.next(s); next != nil {
		return false, n.raft.ProposeConfChangeIn(ctx, s.Term, next)
	}
	return false, nil
}

func (c change) isApplied(conf *raftpb.ConfState) bool {
	if c.remove {
		return !isMember(conf, c.id)
	}
	return slices.Contains(conf.Voters, c.id)
}

// next returns the next step, or nil if that is not safe yet.
// A new member begins as a learner, without a vote, so that a wrong address cannot cost the majority.
func (c change) next(s raft.Status) *raftpb.ConfChange {
	switch {
	case c.remove && c.leavesMajority(s):
		return &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: c.id}
	case !c.remove && !isMember(s.Config, c.id):
		return &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: c.id, Context: []byte(c.address)}
	case !c.remove && c.hasCaughtUp(s):
		return &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: c.id}
	}
	return nil
}

func (c change) hasCaughtUp(s raft.Status) bool {
	for _, p := range s.Progress {
		if p.ID == c.id {
			return c.isAlive(p) && p.Match+maxLag >= s.Commit
		}
	}
	return false
}

// leavesMajority reports whether most of the remaining voters are alive.
func (c change) leavesMajority(s raft.Status) bool {
	var voters, alive int
	for _, p := range s.Progress {
		if p.Learner || p.ID == c.id {
			continue
		}
		voters++
		if c.isAlive(p) {
			alive++
		}
	}
	return 2*alive > voters
}

// isAlive requires that a member has stored an entry since the request began, and still answers.
// A dead member keeps its Match, and RecentActive for up to an election timeout.
// Status.PeerSilence would not do: a member whose disk hangs or is full still responds to heartbeats.
func (c change) isAlive(p raft.PeerStatus) bool {
	return p.Match > c.began && p.RecentActive
}

// updatePeers makes the transport agree with the store.
func (n *node) updatePeers() {
	conf, addresses := n.store.members()
	n.adapter.SetMembers(conf)
	for id, stored := range addresses {
		if isMember(conf, id) {
			n.connect(id, n.addressOf(id, stored))
		} else {
			n.adapter.MarkRemoved(id) // tells the member if it connects again
			n.transport.RemovePeer(id)
		}
	}
}

// addressOf prefers -members to the stored address, so that members can move.
func (n *node) addressOf(id uint64, stored string) string {
	return cmp.Or(n.members[id], stored)
}

func (n *node) connect(id uint64, address string) {
	_ = n.transport.AddPeer(id, n.scheme()+address) // the address is valid, so this fails only for the own id, or at shutdown
}

func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetVotersOutgoing(), id) || slices.Contains(conf.GetLearners(), id)
}
