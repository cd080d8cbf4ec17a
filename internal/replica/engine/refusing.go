package engine

import (
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/comparison"
)

// A member whose state is known to be wrong, or whose cluster a recovery has split, gives its program no answers. It goes
// on voting and applying, and serves operators. The engine fails the commands and reads that it holds. The runner asks
// Group.Refusal before it shows the state or a result, which covers local reads and the calls that have left the engine.

const repairAdvice = "see https://github.com/raft/raft/blob/main/docs/operate/backups.md#repair-a-diverged-member"

var (
	errOverruled = fmt.Errorf("%w: this member has diverged from the majority, so it refuses reads and commands: "+
		"use another member, and %s", base.ErrDiverged, repairAdvice)
	errTied = fmt.Errorf("%w: this member may have diverged, and no majority agrees on one state, so it refuses reads and "+
		"commands: %s", base.ErrDiverged, repairAdvice)
	errNotReplaced = fmt.Errorf("%w: this member had diverged, and has not reached its repaired state yet: try again", base.ErrDiverged)
)

// ErrDivergedBackup refuses a marked backup.
var ErrDivergedBackup = fmt.Errorf("%w: this backup is from a member that may have diverged: if you have checked that its state is "+
	"the right one, restore it with raftctl restore --diverged, or with a context of replica.AllowDiverged", base.ErrDiverged)

// AllowDivergedKey marks a context of replica.AllowDiverged.
type AllowDivergedKey struct{}

// AllowsDiverged reports whether a caller's context has that mark. It may be nil.
func AllowsDiverged(ctx any) bool {
	values, has := ctx.(interface{ Value(key any) any })
	return has && values.Value(AllowDivergedKey{}) != nil
}

// refusal returns why this member gives no answers, or nil. Each cause must always be the same value.
func (g *Group) refusal() error {
	if g.belonging.IsSplit() {
		return errFormerSide
	}
	switch g.verifying.own().Verdict {
	case comparison.Undecided:
		return nil
	case comparison.Overruled:
		return errOverruled
	}
	return errTied
}

// refusalFor returns why, unless the caller with this context is exempt from it.
func refusalFor(ctx any, why error) error {
	if why != nil && AllowsDiverged(ctx) {
		return nil
	}
	return why
}

// isRefused reports whether a call fails for the present refusal.
func (g *Group) isRefused(c *Call) bool {
	if (c.Kind == CallCommand || c.Kind == CallPiece) && g.belonging.IsSplit() {
		return true // no write helps to choose a history, and each may be lost with this one
	}
	return !isOfOperator(c) && refusalFor(c.Context, g.refusal()) != nil
}

// enforceRefusal is called in each step, before calls are proposed.
func (g *Group) enforceRefusal() {
	why := g.refusal()
	if changed := g.publishAnswers(); changed {
		g.viewChanged() // ends the contexts of Leading, and wakes the callers of Wait
	}
	if why != nil {
		g.reads.deposed()
		g.reads.remove(failing(why, g.isRefused))
		g.calls.refuseSome(why, g.isRefused)
	}
}

// answers says which states of a member may be shown. The zero value permits all.
type answers struct {
	refusal     error
	wrongBefore uint64 // see comparison.Memory
	marked      bool   // the own finding has the mark Diverged
}

func (g *Group) answers() answers {
	return answers{refusal: g.refusal(), wrongBefore: g.verifying.wrongBefore(), marked: g.verifying.own().Mark == comparison.Diverged}
}

// Refusal returns why the caller with this context must not see the state at an index, or nil. Any goroutine may call it.
// A runner without a group has no refusal.
func (g *Group) Refusal(ctx any, index uint64) error {
	if g == nil {
		return nil
	}
	switch a := g.published.answers.Load(); {
	case a == nil:
		return nil
	case a.refusal == nil && index < a.wrongBefore:
		return refusalFor(ctx, errNotReplaced)
	default:
		return refusalFor(ctx, a.refusal)
	}
}

// MayBeWrong reports whether a comparison has marked the state at an index, even if this member still serves. Any
// goroutine may call it.
func (g *Group) MayBeWrong(index uint64) bool {
	a := g.published.answers.Load()
	return a != nil && (a.marked || index < a.wrongBefore)
}
