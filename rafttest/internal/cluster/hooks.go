package cluster

import (
	"github.com/raft/raft/internal/corehooks"
	"github.com/raft/raft/raftpb"
)

// callHook performs an action of package corehooks. It returns false for any other.
func (c *Cluster) callHook(m *Member, a *Action) bool {
	switch a.Kind {
	case ActStepDown:
		corehooks.StepDown(m.Node)
	case ActWithdraw:
		corehooks.Withdraw(m.Node)
	case ActPermitAll:
		corehooks.PermitAll(m.Node, a.Target)
	case ActExcuseDisk:
		corehooks.ExcuseDisk(m.Node)
	case ActProlongTransfer:
		corehooks.ProlongTransfer(m.Node, 1)
	case ActCommitKnown:
		corehooks.CommitKnown(m.Node, c.Truth.completeTo(m.seen.status.Term))
	case ActRemember:
		return c.remember(m)
	default:
		return false
	}
	return true
}

func (c *Cluster) remember(m *Member) bool {
	if m.erased == nil || m.seen.status.Term != 0 {
		return false
	}
	hs := &raftpb.HardState{Term: m.erased.Term, Vote: m.erased.Vote, Incarnation: m.erased.Incarnation, CatchUp: uint64(len(c.Truth.committed))}
	corehooks.Resume(m.Node, hs)
	m.Disk.hard = hs // the caller of the hook stores it
	m.Disk.Sync()
	return true
}
