package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/oldtext"
)

// A member that finds its data wrong halts at once: it takes no frames and no ticks, and its calls wait. It ends
// only when the host has stored the loss, because a program may exit at the first error that it sees.

// losses are the reasons for which members of an engine have halted.
type losses struct {
	host   error            // all members have halted
	stored bool             // the host has tried to store that reason
	groups map[*Group]error // the members whose own loss is being stored
}

// of returns why a member has halted, or nil.
func (l *losses) of(g *Group) error {
	if len(l.groups) == 0 {
		return l.host
	}
	return cmp.Or(l.groups[g], l.host)
}

// mustBeStored reports whether an error is a loss of data that a restart could forget. The log itself stores
// that a group is damaged.
func mustBeStored(g *Group, err error) bool {
	return errors.Is(err, raft.ErrDataLoss) && g.log.Err() == nil
}

// markedError ends package raft without storing its mark, and returns its error. The host stores every loss in
// one place, which Recover clears, and which also keeps the last release from starting.
func (g *Group) markedError() error {
	g.rn.Advance()
	_, err := g.rn.Ready()
	return err
}

func (e *Engine) halt(g *Group, why error) {
	if !g.in(modeHalted) {
		e.losses.groups[g] = why
		e.out.Effects = append(e.out.Effects, StoreLoss{Group: g, Why: why})
	}
}

// WentBack halts all members, because the directory of this host is an older copy.
func (e *Engine) WentBack(proof error) {
	if e.losses.host == nil {
		e.losses.host = fmt.Errorf("%w: %w, so it may have forgotten votes and commands. %s",
			raft.ErrDataLoss, base.WithCause(base.CauseOlderCopy, proof), olderAdvice)
		e.out.Effects = append(e.out.Effects, StoreLoss{Why: e.losses.host})
	}
}

// LossStored handles the end of an effect StoreLoss.
func (e *Engine) LossStored(loss StoreLoss, err error) {
	why, ending := loss.Why, []*Group{loss.Group}
	if err != nil {
		why = fmt.Errorf("%w. Do not restart the member with this data directory, which is unsafe to use. Writing "+
			"the marker that prevents such a restart failed: %w", why, err)
	}
	if loss.Group == nil {
		e.losses.stored = true
		ending = slices.Clone(e.order)
	}
	for _, g := range ending {
		if !g.in(modeEnded) {
			e.end(g, why)
		}
	}
	delete(e.losses.groups, loss.Group)
}

const (
	replaceAdvice = "move the member's data directory aside, and replace the member with a new one"
	olderAdvice   = "If the up-to-date data directory still exists, put it back. Otherwise " + replaceAdvice +
		". If no majority is left without this member, see Recover"
)

// StoredLoss is the error with which a member has ended in an earlier run.
type StoredLoss string

func (l StoredLoss) Error() string {
	return "replica: this data directory cannot be used, because an earlier run stopped with data loss: " + string(l)
}

// Is matches raft.ErrDataLoss, and raft.ErrTwoHistories if the error of the earlier run did.
func (l StoredLoss) Is(target error) bool {
	return target == raft.ErrDataLoss || target == raft.ErrTwoHistories && l.Code() == base.CauseTwoHistories
}

// Code returns the cause of the error of the earlier run.
func (l StoredLoss) Code() base.Cause { return oldtext.Loss(string(l)) }
