package engine

import (
	"cmp"
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/admission"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// applying follows the committed entries until the state machine has applied them.
type applying struct {
	// index and term identify the last entry that was given to the state machine.
	index, term uint64
	// applied is the state machine's last applied index. Group.acknowledge passes it to AckApply, and
	// then resets it to 0.
	applied uint64
	// owesApplied is the index in an unanswered FrameAskApplied, or 0.
	owesApplied uint64
	// deferred holds committed entries and received snapshots, in order, that wait until a write is
	// durable, or for the file of a restore.
	deferred []deferred
	replayed replay
	steps    uint64 // Runner.Progress at the last tick without a leader
	// settled says that the last change of the members has had no effect, and so has settled the earlier ones.
	settled bool
}

func (a *applying) busy() bool { return len(a.deferred) > 0 }

// Handed returns the index of the last entry that was given to the state machine.
func (g *Group) Handed() uint64 { return g.applying.index }

// reached is called when the state machine has applied the log up to an index.
func (g *Group) reached(index uint64) {
	g.applying.applied = index
	g.health.Applied(index, g.applying.index, g.engine.now)
	if index >= g.applying.index && !g.applying.busy() {
		g.share.use(&g.engine.budget, 0) // package raft may not learn of it for many ticks
	}
}

func (g *Group) acknowledgeApplied() error {
	index := g.applying.applied
	if index == 0 {
		return nil
	}
	g.applying.applied = 0
	if g.may(useState) { // otherwise the runner has only discarded the entries
		g.snapshots.restored(index)
	}
	return g.rn.AckApply(index)
}

// excuseSlowApply keeps package raft from reporting a stall while the state machine makes progress, or waits for the
// budget. A voter may not campaign before it has applied all membership changes, and package raft only learns of whole tasks.
func (g *Group) excuseSlowApply() {
	if g.leader.id != raft.None {
		return
	}
	if steps, _ := g.runner.Progress(); steps != g.applying.steps || g.share.waits {
		g.applying.steps = steps
		hooks.Of(g.rn).ExcuseApply()
	}
}

func (a *applying) releaseMemory() { a.deferred = unlessEmpty(a.deferred) }

// deferred is work for the state machine that must wait until the write with this mark is durable.
// All later work waits, too. There are two cases:
//   - A change of the members waits until the commit index is durable. Otherwise this member could
//     forget the change in a crash, and then need the vote of a removed member (docs/core/storage.md).
//   - A received snapshot waits until it has replaced the log. Otherwise, after a crash, the
//     machine's database could have the new state while the log is still the old one.
type deferred struct {
	mark     uint64
	snapshot *base.SnapshotInfo
	entries  []*raftpb.Entry
}

// waitsFor returns the mark of the write that must be durable before the Ready's committed entries
// are applied, or 0 for none.
func waitsFor(rd *raft.Ready) uint64 {
	changes := slices.ContainsFunc(rd.CommittedEntries, func(e *raftpb.Entry) bool { return e.Type != raftpb.EntryNormal })
	if changes {
		return rd.Mark
	}
	return 0
}

// commitAfter gives committed entries to the state machine, as soon as the write with this mark is
// durable and no earlier work is deferred.
func (g *Group) commitAfter(mark uint64, entries []*raftpb.Entry) error {
	if len(g.applying.deferred) == 0 && mark <= g.writes.durableMark {
		return g.commit(entries)
	}
	g.applying.deferred = append(g.applying.deferred, deferred{mark: mark, entries: entries})
	return nil
}

// deferSnapshot makes a received snapshot wait for the write with this mark. The snapshot includes the
// entries that were deferred before.
func (a *applying) deferSnapshot(mark uint64, info *base.SnapshotInfo) {
	a.deferred = []deferred{{mark: mark, snapshot: info}}
}

// commitDeferred gives the state machine the deferred work whose write is durable.
func (g *Group) commitDeferred() error {
	for len(g.applying.deferred) > 0 && g.applying.deferred[0].mark <= g.writes.durableMark {
		next := g.applying.deferred[0]
		entriesMustWait := next.snapshot == nil && (g.restores.assembling() || len(g.repairing.passable(next.entries)) == 0)
		if entriesMustWait {
			break
		}
		g.applying.deferred = slices.Delete(g.applying.deferred, 0, 1)
		if next.snapshot != nil {
			g.install(next.snapshot)
		} else if err := g.commit(next.entries); err != nil {
			return err
		}
	}
	return nil
}

// commit gives committed entries to the state machine. It defers those that must wait for the file of a restore, or for a good state.
func (g *Group) commit(entries []*raftpb.Entry) error {
	for len(entries) > 0 && !g.in(modeEnded) {
		if g.restores.needsAssembly(entries[0]) {
			g.restores.beginAssembly(&g.node, entries[0], g.retention.total)
			g.applying.deferred = slices.Insert(g.applying.deferred, 0, deferred{entries: entries})
			break
		}
		n := inOneTask(g.repairing.passable(entries))
		if n == 0 {
			g.applying.deferred = slices.Insert(g.applying.deferred, 0, deferred{entries: entries})
			break
		}
		if err := g.hand(entries[:n:n]); err != nil {
			return err
		}
		entries = entries[n:]
	}
	return nil
}

// inOneTask returns how many of the entries make the next task. The last piece of a restore begins a task, and a
// marker ends one. Of several markers, only the last one counts: the rounds of the others are over.
func inOneTask(entries []*raftpb.Entry) int {
	n, marked := len(entries), 0
	for i, e := range entries {
		if i > 0 && restore.IsLast(e) {
			n = i
			break
		} else if wire.MarkerOf(e) != 0 {
			marked = i + 1
		}
	}
	return cmp.Or(marked, n)
}

// hand makes a task of committed entries.
func (g *Group) hand(entries []*raftpb.Entry) error {
	t := Task{Group: g, Entries: entries}
	handed := admission.Task{Index: entries[len(entries)-1].Index, Entries: len(entries)}
	for i, e := range entries {
		var c *Call
		if g.repairing.discards() {
			g.repairing.discarded(&g.node, e)
		} else if g.restores.busy() || wire.IsPiece(e) {
			c = g.followRestore(e, &t)
		}
		if e.Term > g.applying.term {
			g.applying.term = e.Term
			g.calls.lost(g.calls.next(), e.Term)
		}
		g.snapshots.logGrew(len(e.Data))
		g.retention.grow(len(e.Data))
		if e.Type != raftpb.EntryNormal {
			change, err := g.applyChange(e)
			if err != nil {
				for _, c := range t.Calls {
					if c != nil {
						c.Fail(err)
					}
				}
				return err
			}
			c = g.calls.take(wire.ReadTag(change.GetContext()))
		} else if c == nil {
			c = g.calls.take(wire.ReadTag(e.Data))
		}
		if c != nil {
			if t.Calls == nil {
				t.Calls = make([]*Call, len(entries))
			}
			t.Calls[i] = c
			if c.Timeline != nil {
				c.Timeline.noteCommitted(e.Index, g.runner.Pace().Now)
			}
			g.published.answersAt(e.Index)
			if c.Kind == CallCommand {
				handed.Own = handed.Own + 1
				handed.First = cmp.Or(handed.First, c.times)
			}
		}
	}
	g.noteTask(handed)
	g.applying.index = handed.Index
	g.health.Handed(g.applying.index, g.engine.now)
	g.snapshots.failure.advanced()
	if !g.in(modeRepairing) {
		g.snapshots.forgetFailedFetches()
	}
	g.applying.noteReplay(&g.node, entries)
	g.belong(belonging.Applied{})
	g.calls.retry()
	g.calls.checkFence(g.applying.index)
	if t.Restore != nil {
		g.verifying.stateRestored(&g.node, t.Restore.Index, g.promote)
	}
	t.Digest = g.verifying.beginDigest(&g.node, entries[len(entries)-1], g.promote)
	t.Save = g.saveSnapshot()
	g.engine.out.Tasks = append(g.engine.out.Tasks, t)
	g.freeBroken()
	return nil
}

// applyChange makes a committed change of the members take effect.
func (g *Group) applyChange(e *raftpb.Entry) (*raftpb.ConfChangeV2, error) {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return nil, err
	}
	change := cc.AsV2()
	conf, err := g.rn.ApplyConfChange(cc)
	switch {
	case errors.Is(err, raft.ErrConfChangeRefused):
		g.logger.Warn("skipping a committed membership change that is invalid for the current configuration", "index", e.Index, "err", err)
		return change, nil
	case err != nil:
		return nil, err
	}
	step, err := g.engine.memberships.after(g.members, e, change, conf)
	if err != nil {
		return nil, err
	}
	g.noteReplacements(step.to, e.Index)
	g.applying.settled = step.to.Equal(g.members)
	g.setMembers(step.to)
	g.viewChanged()
	applied := belonging.Applied{Changed: true, Named: step.named}
	if e.Index > g.applying.replayed.last {
		applied.Moved = step.moved
	}
	g.belong(applied)
	g.wake() // the change may have removed this member, or added one that needs the log
	return change, nil
}

// install replaces the members and the state machine's state by those of a received snapshot.
func (g *Group) install(info *base.SnapshotInfo) {
	g.counts.Received++
	g.applying.index, g.applying.term = info.Index, info.Term
	g.health.Handed(info.Index, g.engine.now)
	g.calls.replaced(info.Term)
	g.restores.drop(&g.node)
	g.noteReplacements(info.Members, info.Index)
	g.applying.settled = false
	g.setMembers(info.Members)
	g.viewChanged()
	g.belong(belonging.Applied{Changed: true})
	g.repairing.restore(&g.node, info)
	g.snapshots.keepInstalled(&g.node, info)
	g.verifying.stateReceived(&g.node, info.Index, g.promote)
}

// askedFor handles a FrameAskApplied. The first index counts: a slow machine would never reach an index
// that moves on.
func (a *applying) askedFor(index uint64) { a.owesApplied = cmp.Or(a.owesApplied, index) }

// reportApplied answers the leader's FrameAskApplied, once the state machine has got that far.
func (g *Group) reportApplied() {
	if g.applying.owesApplied == 0 || g.leader.id == 0 || !g.may(useState) {
		return
	}
	s := &g.snapshots
	restores := s.fetching != nil || len(g.applying.deferred) > 0 || len(s.restoring) > 0
	if !restores && g.rn.BasicStatus().Applied >= g.applying.owesApplied {
		g.applying.owesApplied = 0
		g.sendNumbers(g.leader.id, wire.FrameApplied, wire.Numbers{g.rn.BasicStatus().Applied, oneIf(g.counts.Received == 0)})
	}
}

// replay counts how much of the log a restarted member has applied.
type replay struct {
	last  uint64 // the last entry that the log has kept since the member started
	bytes int64  // the bytes applied since the progress was last logged
}

// appended takes new entries. They may replace an uncommitted tail, and are no part of the replay then.
func (r *replay) appended(entries []*raftpb.Entry) {
	if len(entries) > 0 && entries[0].Index <= r.last {
		r.last = max(1, entries[0].Index-1) // 0 would mean a member that has started empty
	}
}

// A restarted member logs its progress after every replayLogBytes applied bytes.
const replayLogBytes = 256 << 20

func (a *applying) noteReplay(n *node, entries []*raftpb.Entry) {
	r := &a.replayed
	if a.index >= r.last {
		return
	}
	for _, e := range entries {
		r.bytes += int64(len(e.Data))
	}
	if r.bytes >= replayLogBytes {
		r.bytes = 0
		n.logger.Info("replaying the Raft log", "done", a.index, "of", r.last)
	}
}
