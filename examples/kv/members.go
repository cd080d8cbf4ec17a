package main

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// add gives a new member its vote only when it has caught up, so a wrong address costs no majority. Only a leader can add.
func (n *node) add(ctx context.Context, id uint64, address string) error {
	return n.change(ctx, func(s raft.Status) (next *raftpb.ConfChange, done bool) {
		if !isMember(s.Config, id) {
			return &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: id, Context: []byte(address)}, false
		}
		if slices.ContainsFunc(s.Progress, func(p raft.PeerStatus) bool { return p.ID == id && p.Match > 0 && p.Match+100 >= s.Commit }) {
			next = &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id}
		}
		return next, slices.Contains(s.Config.Voters, id)
	})
}

// remove returns nil when the member may be stopped. It waits while the other voters would have no majority.
func (n *node) remove(ctx context.Context, id uint64) error {
	return n.change(ctx, func(s raft.Status) (next *raftpb.ConfChange, done bool) {
		left := slices.DeleteFunc(s.Progress, func(p raft.PeerStatus) bool { return p.Learner || p.ID == id })
		down := slices.DeleteFunc(slices.Clone(left), func(p raft.PeerStatus) bool { return p.ID == n.id || p.RecentActive && p.Match > 0 })
		if 2*len(down) < len(left) {
			next = &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: id}
		}
		return next, !isMember(s.Config, id)
	})
}

// change proposes what plan returns, until that is done, and a majority knows it.
func (n *node) change(ctx context.Context, plan func(raft.Status) (next *raftpb.ConfChange, done bool)) (err error) {
	for pause(ctx) == nil {
		s := n.raft.Status()
		switch next, done := plan(s); {
		case s.Lead != n.id:
			return errors.New("this member no longer leads: repeat the request")
		case done && s.ConfigSettled:
			return nil
		case done:
			err = n.raft.Propose(ctx, nil) // a change settles when a later entry commits
		case next != nil:
			err = n.raft.ProposeConfChangeIn(ctx, s.Term, next) // refused while another change is under way
		}
	}
	return errors.Join(errors.New("the change is not complete: check that the members run, and repeat the request"), err)
}

func (n *node) applyChange(s *state, e *raftpb.Entry) error {
	change := &raftpb.ConfChange{}
	if err := proto.Unmarshal(e.Data, change); err != nil {
		return err
	}
	conf, err := n.raft.ApplyConfChange(change)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		return nil // all members refuse it
	} else if err != nil {
		return err
	}
	if len(change.Context) > 0 {
		s.Addresses[change.NodeId] = string(change.Context)
	}
	n.setMembers(s, conf)
	return nil
}

func (n *node) setMembers(s *state, conf *raftpb.ConfState) {
	n.conf = conf
	n.adapter.SetMembers(conf)
	for id, address := range s.Addresses {
		if isMember(conf, id) {
			n.connect(id, address)
		} else {
			n.adapter.MarkRemoved(id)
			n.transport.RemovePeer(id)
		}
	}
}

func (n *node) connect(id uint64, address string) {
	_ = n.transport.AddPeer(id, "http://"+address) // the address is valid, so only the own id is refused
}

func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id)
}
