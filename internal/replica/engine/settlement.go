package engine

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// A change of the members is settled when a majority of the new voters has stored that it is committed.

// NewSettlement returns a call that settles all earlier changes. It is a change without an effect. A leader
// appends it only after it has applied the earlier ones, so each follower stores their commit index with it.
// Unlike a command, it passes full disks and admission, with leaders of all versions.
func NewSettlement(self uint64) *Call {
	return NewChange(membership.Change(raftpb.ConfChangeUpdateNode, self, membership.ChangeDetails{Force: true}))
}

// areSettled returns Status.AppliedSettled. A leader of an earlier term may lack the last change.
func (g *Group) areSettled(own raft.BasicStatus, answers map[uint64]Status) bool {
	leader := answers[own.Lead]
	return g.applying.settled || own.ConfigSettled || leader.Settled && leader.Term == own.Term
}

// MustSettleAgain reports whether a settlement has only met a snapshot, or the joint configuration of another change.
// If it has met the removal of its member, the next one fails with ErrRemoved.
func MustSettleAgain(err error) bool {
	return errors.Is(err, errSnapshot) || errors.Is(err, refusedIllegal) || errors.Is(err, RefusedSpent)
}

// Unsettled returns the error of a change whose settlement has failed. It never matches ErrNoEffect.
func Unsettled(err error) error {
	if failed, is := errors.AsType[*base.OutcomeError](err); is {
		err = failed.Cause
	}
	return base.UnknownOutcome(fmt.Errorf("the membership change is committed, but a majority may not know that yet, "+
		"so do not stop any member: %w", err))
}

// RemovalIsSettled reports whether this member was removed, and the voters no longer need it.
func (g *Group) RemovalIsSettled() bool { return g.belonging.RemovalIsSettled() }

// settleMembers appends an empty entry, unless an entry is under way that may settle the members as well.
func (g *Group) settleMembers() {
	if s := g.rn.BasicStatus(); s.Commit == s.LastIndex && s.Applied >= s.PendingConfIndex {
		g.wakeAll()
		_ = g.rn.ProposeIn(s.Term, nil) // after a refusal, the removed member asks again
	}
}
