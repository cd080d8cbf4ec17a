package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Step 8: add, replace and remove members.

// maxSilence is the number of ticks for which a live member may not have responded.
const maxSilence = 5

// change adds a voter, removes a member, or does both at once. An id of 0 means none.
// Adding a present member changes its address.
type change struct {
	add, remove uint64
	address     string // of add
}

// changeMembers works only on the leader. Once it returns nil, a removed member may be stopped.
// Each step follows from the present state, so the call may be repeated after any error.
func (m *member) changeMembers(ctx context.Context, c change) error {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began := m.node.Status().LastIndex
	for {
		var done bool
		var err error
		switch s := m.node.Status(); {
		case s.Lead == raft.None:
			return fmt.Errorf("%w: no leader is known; retry later", raft.ErrNotLeader)
		case s.Lead != m.id:
			return fmt.Errorf("%w: send the change to the leader, member %d", raft.ErrNotLeader, s.Lead)
		case s.Applied < s.PendingConfIndex:
			// An earlier change is under way.
		case !s.ConfigSettled || s.LastIndex <= began:
			// An empty entry settles the last change, and shows which members can still write.
			err = m.node.ProposeIn(ctx, s.Term, nil)
		default:
			done, err = m.stepChange(ctx, c, s, liveMembers(s, began+1))
		}
		if done || err != nil {
			return err
		}
		if err := m.pause(ctx, nil); err != nil {
			return fmt.Errorf("the membership change is incomplete: check that the members are running, and repeat it: %w", err)
		}
	}
}

// stepChange makes at most one proposal. No other change can come between its checks and that
// proposal: m.changing keeps out other requests, and s.Term other leaders.
func (m *member) stepChange(ctx context.Context, c change, s raft.Status, live []uint64) (done bool, err error) {
	if err := m.checkChange(c, s.Config); err != nil {
		return false, err
	}
	voters := without(s.Config.Voters, c.remove) // after the change
	var steps []*raftpb.ConfChangeSingle
	if c.add != 0 && !slices.Contains(voters, c.add) {
		voters = append(voters, c.add)
		steps = append(steps, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeId: c.add})
	}
	if isMember(s.Config, c.remove) {
		steps = append(steps, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: c.remove})
	}

	var next raftpb.ConfChangeI
	switch {
	case c.add != 0 && !isMember(s.Config, c.add):
		// A learner has no vote, so a wrong address cannot cost the majority.
		next = &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: c.add, Context: []byte(c.address)}
	case c.add != 0 && m.addressOf(c.add) != c.address:
		next = &raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode, NodeId: c.add, Context: []byte(c.address)}
	case len(steps) == 0:
		return true, nil
	case c.add != 0 && !slices.Contains(live, c.add):
		return false, nil // the learner has not caught up
	case 2*len(without(voters, live...)) >= len(voters):
		return false, nil // the live voters would be no majority
	case c.remove == m.id && len(s.Config.Voters) > 1:
		return false, m.handOver(ctx)
	default:
		next = &raftpb.ConfChangeV2{Changes: steps} // two steps take a joint configuration
	}
	return false, m.node.ProposeConfChangeIn(ctx, s.Term, next)
}

func (m *member) checkChange(c change, conf *raftpb.ConfState) error {
	switch {
	case c.add == c.remove:
		return errors.New("pass add=ID, remove=ID, or both with different ids")
	case c.add == 0 && c.address != "":
		return errors.New("address=HOST:PORT needs add=ID")
	case c.remove != 0 && m.addressOf(c.remove) == "":
		return fmt.Errorf("cannot remove member %d: the cluster has no such member", c.remove)
	case c.add == 0 && len(without(conf.Voters, c.remove)) == 0:
		return errors.New("the last voter cannot be removed")
	case c.add == 0:
		return nil
	case m.addressOf(c.add) != "" && !isMember(conf, c.add):
		return fmt.Errorf("member %d was removed: choose a new id", c.add)
	}
	return checkAddress(c.address)
}

func (m *member) applyConfChange(e *raftpb.Entry) error {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	conf, err := m.node.ApplyConfChange(cc)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		return nil // it has no effect on any member
	}
	if err != nil {
		return err
	}
	m.conf = conf
	if v2 := cc.AsV2(); len(v2.Context) > 0 {
		m.setAddress(v2.Changes[0].NodeId, string(v2.Context))
	}
	m.updatePeers()
	// A state on disk may restart from this index, so store its ConfState before the next Commit.
	if err := m.batch.SetConfState(m.group, e.Index, conf); err != nil {
		return err
	}
	return m.writeBatch()
}

func (m *member) addressOf(id uint64) string { return (*m.addresses.Load())[id] }

func (m *member) setAddress(id uint64, address string) {
	addresses := map[uint64]string{} // a copy, because others may still use the old map
	maps.Copy(addresses, m.applied.Addresses)
	addresses[id] = address
	m.applied.Addresses = addresses
}

// liveMembers returns the members that respond to this leader, and have stored the entry at index.
func liveMembers(s raft.Status, index uint64) (ids []uint64) {
	for _, p := range s.Progress {
		if p.Match >= index && s.PeerSilence[p.ID] <= maxSilence {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners()), id)
}

func without(ids []uint64, unwanted ...uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return slices.Contains(unwanted, id) })
}
