package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
)

// Members returns the configuration that this member has applied, sorted by id.
func (n *Node) Members() []api.Member {
	conf := n.cfg.Machine.ConfState()
	urls := map[uint64]string{}
	if stored, err := n.cfg.Machine.Members(); err == nil {
		for _, m := range stored {
			urls[m.ID] = m.URL
		}
	} else {
		n.log.Warn("cannot read the members' peer URLs", "err", err)
	}
	members := []api.Member{}
	add := func(ids []uint64, role api.Role) {
		for _, id := range ids {
			if _, ok := find(members, id); !ok {
				members = append(members, api.Member{ID: id, URL: urls[id], Role: role})
			}
		}
	}
	add(conf.GetVoters(), api.RoleVoter)
	add(conf.GetLearners(), api.RoleLearner)
	add(conf.GetVotersOutgoing(), api.RoleLeaving)
	slices.SortFunc(members, func(a, b api.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

// IsMember reports whether this member is in the configuration that it has applied.
func (n *Node) IsMember() bool { return inConfiguration(n.cfg.Machine.ConfState(), n.cfg.ID) }

// WasRemoved reports whether this member has applied the removal of the member with this id.
func (n *Node) WasRemoved(id uint64) bool {
	removed, err := n.cfg.Machine.WasRemoved(id)
	if err != nil {
		n.log.Warn("cannot read the list of removed members", "err", err)
	}
	return removed
}

// Leader returns the known leader or raft.None, and a channel that is closed when the leader or the
// term changes.
func (n *Node) Leader() (id uint64, changed <-chan struct{}) {
	now := n.leader.now()
	return now.id, now.changed
}

// WaitLeader waits until this member knows a leader, and returns it. If ctx ends or this member
// stops first, it returns an error.
func (n *Node) WaitLeader(ctx context.Context) (uint64, error) {
	for {
		id, changed := n.Leader()
		if id != raft.None {
			return id, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return raft.None, ctx.Err()
		case <-n.running.Done():
			return raft.None, n.stopReason()
		}
	}
}

// Health returns nil if this member can serve requests, otherwise the reason.
func (n *Node) Health() error {
	switch {
	case n.running.Err() != nil:
		return n.stopReason()
	case !n.IsMember():
		return fmt.Errorf("member %d is not in its own copy of the cluster configuration", n.cfg.ID)
	case n.leader.now().id == raft.None:
		return errors.New("no leader is known")
	}
	return nil
}

// Status returns this member's own state.
func (n *Node) Status() api.Status {
	st := n.raft.Status()
	s := api.Status{
		ID:         n.cfg.ID,
		Role:       st.RaftState.String(),
		Term:       st.Term,
		Leader:     st.Lead,
		Commit:     st.Commit,
		Applied:    n.cfg.Machine.Applied(),
		FirstIndex: st.FirstIndex,
		LastIndex:  st.LastIndex,
		Members:    n.Members(),
	}
	if first, err := n.cfg.Log.FirstIndex(); err == nil {
		s.FirstIndex = max(s.FirstIndex, first) // raft's value may be outdated
	}
	for _, p := range st.Progress {
		if p.ID == n.cfg.ID {
			continue
		}
		s.Peers = append(s.Peers, api.PeerProgress{
			ID: p.ID, Match: p.Match, Next: p.Next, State: p.State.String(), Active: p.RecentActive,
			Inflight: p.Inflight, InflightBytes: p.InflightBytes, RoundTrip: n.trips.roundTrip(p.ID).Seconds(),
		})
	}
	return s
}

// Remove stops this member with ErrRemoved. Call it if other members report that this member was
// removed. This member's own log may never get the entry with the removal.
func (n *Node) Remove() { n.stop(ErrRemoved) }
