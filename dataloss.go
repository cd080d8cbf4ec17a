package raft

import (
	"errors"
	"fmt"

	"github.com/raft/raft/raftpb"
)

// A member must not start again after a message has shown a loss of data, because that evidence does not last:
//   - If the loss is its own, the next leader does not know what it had acknowledged. It would vote for a log
//     that lacks committed entries.
//   - If two histories exist, it may hold the only copy of acknowledged writes. The other side compacts its log,
//     and its snapshot would overwrite them.
//
// So the member stops in two steps:
//  1. It fails at once, and takes no further part in the protocol. But it hands out a last Ready,
//     whose HardState has the mark DataLoss or TwoHistories. The calls of the caller's loop still
//     succeed, so that the loop saves this Ready like any other.
//  2. Once that write is acknowledged, they return the error too. No member starts with a mark.
//
// A program may exit at the first fatal error that it sees. So until step 2, a Node keeps its
// waiting calls waiting, and only drops proposals.

func (r *raft) stopWithMark(reason string) error {
	r.storingMark = true
	r.out.version++
	return r.fail(&DataLossError{Reason: reason})
}

// ended reports whether this member has failed, and waits for no write.
func (r *raft) ended() bool { return r.failed != nil && !r.storingMark }

// markIsDue reports whether the last Ready is still to be handed out.
func (r *raft) markIsDue() bool { return r.storingMark && r.out.handedVersion < r.out.version }

// lastReady is nextReady for a member that has failed.
func (r *raft) lastReady(rd *Ready) error {
	if r.ended() {
		return r.failed
	}
	rd.Mark = r.out.mark
	if r.markIsDue() {
		twoHistories := errors.Is(r.failed, ErrTwoHistories)
		// No further entry is handed out, so the commit index must not advance either.
		rd.HardState = &raftpb.HardState{
			Term: r.term, Vote: r.vote, Commit: r.out.handedCommit, Incarnation: r.incarnation, CatchUp: r.catchUp,
			TwoHistories: twoHistories, DataLoss: !twoHistories,
		}
		rd.MustSync = true
		rd.Mark++
	}
	if r.observer != nil {
		r.observeOffer(rd)
	}
	return nil
}

// unmarkedError returns the error of a member that is stopped before its mark is known to be stored.
func (r *raft) unmarkedError() error {
	return fmt.Errorf("%w; do not restart this member: it was stopped before the mark that prevents a restart was acknowledged as stored", r.failed)
}

// checkUnmarked refuses the start of a member that has stopped with a mark.
func checkUnmarked(hs *raftpb.HardState) error {
	switch {
	case hs.GetTwoHistories():
		return &DataLossError{Reason: "this member does not start until its mark is cleared (raft.ClearTwoHistories): " +
			"an earlier run found that a leader may have an entry " + contradicted}
	case hs.GetDataLoss():
		return &DataLossError{Reason: "an earlier run found that this member lacks entries that it had acknowledged"}
	}
	return nil
}
