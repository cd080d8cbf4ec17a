package coresim

import (
	"github.com/raft/raft/internal/core/corehooks"
	"github.com/raft/raft/raftpb"
)

// callHook performs an action of package corehooks. It returns false for any other.
func (c *Cluster) callHook(m *Member, a *Action) bool {
	switch a.Kind {
	case ActStepDown:
		corehooks.Of(m.Node).StepDown()
	case ActWithdraw:
		corehooks.Of(m.Node).Withdraw()
	case ActPermitAll:
		corehooks.Of(m.Node).PermitAll(a.Target)
	case ActExcuseDisk:
		corehooks.Of(m.Node).ExcuseDisk()
	case ActProlongTransfer:
		corehooks.Of(m.Node).ProlongTransfer(1)
	case ActCommitKnown:
		corehooks.Of(m.Node).CommitKnown(c.Truth.completeTo(m.seen.status.Term))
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
	corehooks.Of(m.Node).Resume(hs)
	m.Disk.hard = hs // the caller of the hook stores it
	m.Disk.Sync()
	return true
}
