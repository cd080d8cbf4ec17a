package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftpb"
)

// electionTicks is the number of ticks of the shortest election timeout.
const electionTicks = 10

// requireMajority returns nil if this leader will still hear from a majority of the voters after
// the change. Healthy voters can look silent for a while: a new leader has not heard from them yet,
// and every leader regularly resets its record of active voters. So requireMajority repeats the
// check for up to electionTicks before it returns an error.
func (n *Node) requireMajority(ctx context.Context, change *raftpb.ConfChange) error {
	for start := time.Now(); ; {
		changed := n.leader.now().changed
		if err := n.mustLead(); err != nil {
			return err
		}
		err := n.checkMajority(change)
		if err == nil || time.Since(start) > electionTicks*n.cfg.TickInterval || !n.pause(ctx, changed) {
			return err
		}
	}
}

// checkMajority returns an error if the change may cost the cluster its majority. It assumes that
// voters that do not answer now will stay silent.
func (n *Node) checkMajority(change *raftpb.ConfChange) error {
	before := n.voters()
	after := slices.DeleteFunc(slices.Clone(before), func(id uint64) bool { return id == change.NodeId })
	moved := change.Type == raftpb.ConfChangeUpdateNode && len(after) < len(before)
	if change.Type == raftpb.ConfChangeAddNode || moved {
		after = append(after, change.NodeId)
	}
	silent := n.silentOf(before)
	_, isKnown := find(n.Members(), change.NodeId)
	if change.Type == raftpb.ConfChangeAddNode && !isKnown && len(silent) > 0 {
		return conflictf("member %d is new, and cannot be added as a voter while voters %s are unreachable: "+
			"bring them back or remove them first, or add the member as a learner, start it, and then promote it; "+
			"force=true (--force) overrides this check",
			change.NodeId, list(silent))
	}
	lost := n.silentOf(after)
	switch {
	case moved && len(after) > 1 && !slices.Contains(lost, change.NodeId):
		lost = append(lost, change.NodeId) // assume that this voter will not answer: its new URL may be wrong
	case !moved && len(after) == len(before):
		return nil
	}
	if 2*len(lost) < len(after) {
		return nil
	}
	return conflictf("the cluster would lose its majority: its voters would be %s, of which %s would be unreachable; "+
		"bring members back first, and add new ones as learners, promoting them once they have caught up; "+
		"force=true (--force) overrides this check",
		list(after), list(lost))
}

// silentOf returns those of the given voters that have not answered recently, or have no
// connection.
func (n *Node) silentOf(voters []uint64) []uint64 {
	active := map[uint64]bool{n.cfg.ID: true}
	for _, p := range n.raft.Status().Progress {
		active[p.ID] = active[p.ID] || p.RecentActive && p.Match > 0 && n.transport.Connected(p.ID)
	}
	return slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return active[id] })
}

func list(ids []uint64) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ", "), "[]")
}
