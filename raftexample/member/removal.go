package member

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/raftnode"
)

// removalTicks is the number of ticks without a leader after which a member asks others whether it
// was removed. The election timeout is 10 to 20 ticks.
const removalTicks = 50

// watchForRemoval finds out whether this member was removed while it was down or cut off. The other
// members send no messages to a removed member, so this member must ask them.
func (m *Member) watchForRemoval(ctx context.Context) {
	wait := removalTicks * m.cfg.TickInterval
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		leader, changed := m.node.Leader()
		select {
		case <-ctx.Done():
			return
		case <-changed:
			timer.Reset(wait)
			continue
		case <-timer.C:
		}
		timer.Reset(wait)
		if leader == raft.None {
			m.askForRemoval(ctx)
		}
	}
}

// askForRemoval asks the other members whether this one was removed. If so, it stops this member.
func (m *Member) askForRemoval(ctx context.Context) {
	peers := m.node.Members()
	if len(peers) == 0 {
		peers = m.cfg.others()
	}
	others := slices.DeleteFunc(peers, func(p api.Member) bool { return p.ID == m.cfg.ID || p.URL == "" })
	members, err := m.peers.anyMembership(ctx, others, m.cfg.ID)
	switch {
	case errors.Is(err, raftnode.ErrRemoved):
		m.node.Remove()
	case err != nil:
		m.log.Debug("no member returned the list of members", "err", err)
	case contains(members, m.cfg.ID):
		m.compareURL(members)
	case m.node.Status().LastIndex == 0:
		// This member is not in the list, and its log is empty: it has not been added yet.
		m.log.Info("waiting to be added to the cluster: POST /members/{id}?learner=true to one of its members",
			"id", m.cfg.ID, "body", m.cfg.self().URL)
	default:
		m.node.Remove()
	}
}
