package coresim

import (
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// callHook performs an action of package hooks. It returns false for any other.
func (c *Cluster) callHook(m *Member, a *Action) bool {
	switch a.Kind {
	case ActStepDown:
		hooks.Of(m.Node).StepDown()
	case ActWithdraw:
		hooks.Of(m.Node).Withdraw()
	case ActPermitAll:
		hooks.Of(m.Node).PermitAll(a.Target)
	case ActExcuseDisk:
		hooks.Of(m.Node).ExcuseDisk()
	case ActProlongTransfer:
		hooks.Of(m.Node).ProlongTransfer(1)
	case ActCommitKnown:
		hooks.Of(m.Node).CommitKnown(c.Truth.completeTo(m.seen.status.Term))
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
	hooks.Of(m.Node).Resume(hs)
	m.Disk.hard = hs // the caller of the hook stores it
	m.Disk.Sync()
	return true
}
