package engine

import (
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

// flaw is damage that a member can serve with, because its machine fails only the calls that meet it. The member asks
// the others for a snapshot, but fetches none. An offer proves that the sender could read its whole state.
type flaw struct {
	cause error
	// asked is the member that has time until the tick `until` to offer a snapshot that includes the index `least`.
	asked, until, least uint64
	turn                int
}

// BeginRepair is an effect: report the cause to the runner as damage, because another member can repair it.
type BeginRepair struct {
	Group *Group
	Cause error
}

func (BeginRepair) isEffect() {}

// StateFlawed implements replica.Member.ReportFlaw.
func (e *Engine) StateFlawed(g *Group, cause error) {
	m := &g.repairing
	switch {
	case g.in(modeRepairing | modeEnded):
	case cause != nil && m.flaw != nil:
		m.flaw.cause = cause
	case cause != nil:
		g.logger.Error("part of the state machine's data cannot be read, so requests that need it fail: check the disk", "err", cause)
		m.flaw = &flaw{cause: cause}
		g.announceHealth()
	case m.flaw != nil:
		g.logger.Info("the state machine's data is readable again")
		m.flaw = nil
		g.forgetFailedReads()
		g.announceHealth()
	}
}

func (f *flaw) lasts() bool { return errors.Is(f.cause, raft.ErrDataLoss) }

// seek asks the other members in turn. It is called at each tick.
func (f *flaw) seek(n *node) {
	e, others := n.engine, n.others()
	if !f.lasts() || e.full != nil || len(others) == 0 {
		return
	}
	if e.now >= f.until {
		f.asked = others[f.turn%len(others)]
		f.turn++
		if !e.isUp(f.asked) {
			return
		}
		f.until = e.now + donorTicks
		f.least = max(1, n.rn.BasicStatus().Commit)
	}
	if f.asked != raft.None && e.now%askTicks == 0 {
		n.sendNumbers(f.asked, wire.FrameAskState, wire.Numbers{f.least})
	}
}

func (f *flaw) awaits(from uint64) bool { return f != nil && f.asked == from }

// answered handles a FrameNoState.
func (f *flaw) answered(answer prospect, now uint64) {
	switch answer {
	case willing:
		f.until = now + fetchTicks
	case behind: // it may catch up in a moment
	default:
		f.asked = raft.None
		f.until = now + askTicks
	}
}

// offered handles a FrameState.
func (f *flaw) offered(n *node) {
	f.asked = raft.None
	n.engine.out.Effects = append(n.engine.out.Effects, BeginRepair{Group: n.group, Cause: f.cause})
}
