package engine

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A member whose state is damaged goes on with Raft. It follows the changes of the members, but its runner discards the
// commands. Meanwhile it asks the others for a snapshot (repairing_search.go), and holds back the entries after that one.
// docs/develop/proofs-replica.md says why this is safe.

// Corruption says why the state of a member cannot be used. It matches raft.ErrDataLoss.
type Corruption struct {
	Cause error
	// Mark is the file that remembers the damage. It is empty if each start finds the damage again.
	Mark string
	// Resumable: the machine is a replica.Resumer, and no restore has touched its state.
	Resumable bool
	// Unrestored is a good snapshot that the machine has yet to restore, or nil (repairing_unrestored.go).
	Unrestored *base.SnapshotInfo
	// Rejected: the machine has reported corruption while it restored that snapshot.
	Rejected bool
}

func (d *Corruption) Error() string {
	return fmt.Sprintf("replica: the state of this member is corrupt: %v", d.Cause)
}

// Unwrap returns the cause and raft.ErrDataLoss.
func (d *Corruption) Unwrap() []error { return []error{d.Cause, raft.ErrDataLoss} }

// StoreCorruption is an effect: let the runner store its damage, then call Engine.CorruptionStored.
type StoreCorruption struct{ Group *Group }

func (StoreCorruption) isEffect() {}

// repairing is the part of a group that replaces a damaged state.
type repairing struct {
	corruptions uint32      // see Leadership
	work        *repairWork // nil unless the state is damaged
	flaw        *flaw       // nil unless the member serves with a flaw (repairing_flaws.go)
	// attempts counts the recent transfers and repeated restores. Each doubles the pause before the next one.
	attempts failure
	// membersAt is the index of the members that the log holds (repairing_members.go).
	membersAt uint64
}

type repairWork struct {
	search
	corruption *Corruption
	// The next attempt to store the damage is at the tick storeAt. triedStoring is set once one has ended.
	storeAt      uint64
	triedStoring bool
	// taken are the bytes of entries that have arrived since the damage. replayed are those from before the start.
	taken, replayed int64
	// restoring: the runner has got a good snapshot.
	restoring bool
	// resuming: the runner has got a Resumption. The next one waits until the tick resumeAt.
	resuming bool
	resumeAt uint64
	// unrestored and rejected begin as in the Damage.
	unrestored *base.SnapshotInfo
	rejected   bool
	// tooLarge describes the last transfer, if that has failed for lack of disk space.
	tooLarge *base.NoRoomError
	// triedWhileFull: the last offer came while the log was full. So that attempt says nothing about the next one.
	triedWhileFull bool
	// outOfReach holds the members that lacked entries from before this log, each with the tick until which that counts.
	outOfReach map[uint64]uint64
}

const (
	// mostTaken limits how much the log of a damaged member grows. It cannot be cut, and must leave room for the snapshot.
	// See repairing.mayRefuse for the exceptions.
	mostTaken = 16 << 20
	// After so many attempts that have repaired nothing, a member no longer counts on the next one.
	mostAttempts = 3
	// The other members have headStartTicks to elect one of them.
	headStartTicks = 3 * ElectionTicks
	// A damaged leader that cannot help leaves the others giveWayTicks to try.
	giveWayTicks = 10 * headStartTicks
	never        = math.MaxUint64
)

func newRepairWork(d *Corruption) *repairWork {
	if d == nil {
		return nil
	}
	return &repairWork{
		corruption: d,
		unrestored: d.Unrestored,
		rejected:   d.Rejected,
		outOfReach: map[uint64]uint64{},
		search:     search{upTo: never, answers: map[uint64]prospect{}},
	}
}

// discards reports whether the runner will discard the next entries.
func (m *repairing) discards() bool { return m.work != nil && !m.work.restoring }

func (m *repairing) sign() health.Signs {
	if m.work == nil {
		return 0
	}
	return health.Damaged | health.NoState
}

// passable returns the first of these committed entries, as far as they need not wait for the good state.
func (m *repairing) passable(entries []*raftpb.Entry) []*raftpb.Entry {
	if m.discards() {
		if i := slices.IndexFunc(entries, func(e *raftpb.Entry) bool { return e.Index > m.work.upTo || m.work.cannotReplay(e) }); i >= 0 {
			return entries[:i]
		}
	}
	return entries
}

// DamageContext marks the log record of StateCorrupt, so that a handler can recognize it.
type DamageContext struct{ context.Context }

// StateCorrupt is called when the runner has begun to discard its tasks, or has failed to restore a good state.
func (e *Engine) StateCorrupt(g *Group, d *Corruption) {
	if g.in(modeEnded) {
		return
	}
	former := g.repairing.work
	g.repairing.work = newRepairWork(d)
	g.repairing.corruptions++
	if d.Unrestored != nil && !d.Rejected {
		g.logAttempt(uint32(g.repairing.attempts.count), slog.LevelError, "the repair of this member's corrupt state has failed; "+
			"it keeps the snapshot, and tries again: check the disk and its free space", "err", d.Cause)
		g.repairing.work.triedWhileFull = e.full != nil
	} else {
		g.logger.ErrorContext(DamageContext{context.Background()},
			"the state of this member is corrupt; it serves no requests until it is repaired with a snapshot from another "+
				"member: check the disk", "err", d.Cause)
	}
	g.repairing.flaw = nil
	if former != nil {
		g.repairing.work.taken = former.taken
	}
	g.repairing.store(&g.node)
	why := g.repairing.refusal()
	g.restores.drop(&g.node)
	g.restores.end(why)
	g.calls.refuseSome(base.ErrDeposed, isBound)
	g.calls.refuseSome(why, isOfOperator)
	g.reads.deposed()
	g.reads.remove(failing(why, isOfOperator))
	g.verifying.answer(never, why)
	g.snapshots.answer(never, why)
	g.announceHealth()
}

// isOfOperator reports whether a call fails on a damaged member. Commands and reads wait for the repair.
func isOfOperator(c *Call) bool { return c.Managing || c.Kind != CallCommand && c.Kind != CallRead }

func (g *Group) announceHealth() {
	g.viewChanged()
	g.wakeAll()
	g.engine.touch(g)
	if !g.in(modeEnrolling) {
		g.observe()
	}
}

func (m *repairing) store(n *node) {
	if w := m.work; n.engine.now >= w.storeAt {
		w.storeAt = never
		n.engine.out.Effects = append(n.engine.out.Effects, StoreCorruption{Group: n.group})
	}
}

// CorruptionStored handles the end of an effect StoreCorruption.
func (e *Engine) CorruptionStored(g *Group, err error) {
	w := g.repairing.work
	if g.in(modeEnded) || w == nil {
		return
	}
	if err != nil {
		w.storeAt = e.now + ElectionTicks
		if !w.triedStoring {
			g.logger.Error("failed to record on disk that this member's state is corrupt; retrying (until that succeeds, "+
				"a restart would lose track of the corruption)", "err", err)
		}
	}
	w.triedStoring = true
}

// tickRepair is called at each tick of a damaged member. It may end the group.
func (g *Group) tickRepair() {
	e, m := g.engine, &g.repairing
	m.store(&g.node)
	if !g.health.Busy(e.now) {
		g.observe() // the others must learn of the damage
	}
	g.noteOutOfReach()
	switch {
	case !m.discards() || m.work.resuming:
	case g.isAlone() && m.work.triedStoring && (m.work.rejected || !m.work.countsOnUnrestored(&g.node, &g.snapshots)):
		e.end(g, m.work.corruption.Alone())
	case g.leader.isSelf && !m.mayLead(&g.node):
		hooks.Of(g.rn).StepDown()
	case m.work.isIdle(&g.snapshots) && m.work.countsOnUnrestored(&g.node, &g.snapshots):
		g.restoreAgain()
	case m.work.mayResume(&g.node, &g.snapshots):
		m.work.resume(&g.node, nil)
	default:
		m.seek(&g.node, &g.snapshots)
	}
}

func (n *node) isAlone() bool {
	all := n.members.Addresses
	return len(all) == 1 && all[n.engine.self] != "" && !hooks.Of(n.rn).MayChangeAfter(n.applying.index)
}

// noteOutOfReach finds the followers that need a snapshot, which a damaged leader cannot give.
func (g *Group) noteOutOfReach() {
	now := g.engine.now
	if !g.leader.isSelf || now < g.leader.since+ElectionTicks { // the next leader may need the entries of this one first
		return
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.Next <= g.retention.begin.index {
			g.repairing.work.outOfReach[p.ID] = now + giveWayTicks
		}
	})
}

// mayLead reports whether a member with a good state may need entries that only this one can give it.
func (m *repairing) mayLead(n *node) bool {
	w := m.work
	mayHelp := func(id uint64) bool {
		return w.answers[id] != alsoDamaged && w.answers[id] != unheard && n.engine.now >= w.outOfReach[id]
	}
	return len(n.members.Conf.GetVoters()) == 1 ||
		slices.ContainsFunc(n.others(), mayHelp) ||
		hooks.Of(n.rn).MayChangeAfter(n.applying.index)
}

// admit decides whether a damaged member takes a message, and counts its entries.
func (m *repairing) admit(n *node, s *snapshots, message *raftpb.Message, isNeeded neededFunc) (admitted bool) {
	switch message.Type {
	case raftpb.MsgTimeoutNow:
		return false
	case raftpb.MsgPreVoteResp:
		headStartOver := n.engine.now >= n.leader.since+headStartTicks
		return message.Reject || headStartOver && m.mayLead(n)
	case raftpb.MsgApp:
		w, size := m.work, int64(0)
		for _, e := range message.Entries {
			size += int64(len(e.Data))
		}
		grown := w.taken
		if s.persistent { // otherwise the log may be as large as the state
			grown += max(0, w.replayed-s.interval)
		}
		overLimit := size > 0 && grown+size > n.engine.snapshotInterval(n.engine.cfg.MostTaken)
		if overLimit && m.mayRefuse(n, message.From, isNeeded) {
			return false
		}
		w.taken += size
	}
	return true
}

// mayRefuse reports whether a member whose log has reached mostTaken may refuse further entries of a leader.
//
// The invariant: refusals block a majority that runs only while a repair is in sight that needs no commit. Suppose
// that the leader has a flaw, and both followers are damaged. Only a restore can give any of them an intact state, and
// it commits only if a follower stores all of it. A refusal would block that restore and each later command for good.
//
// The price is that only the disk limits such a log. If the others are a majority, there is no need to pay it.
func (m *repairing) mayRefuse(n *node, leader uint64, isNeeded neededFunc) bool {
	switch w := m.work; {
	case w.answers[leader] == behind: // it may need this member to commit the entries that its snapshot must include
		return false
	case w.restoring, w.offeredIn != 0, w.answers[w.donor] == willing: // a snapshot is on its way, and needs the disk space
		return true
	case !w.mayFindDonor(n):
		return !isNeeded(health.Signs.Unfit)
	case w.triedWhileFull: // the log must not take the disk space that was freed for the snapshot
		return true
	case m.attempts.count >= mostAttempts: // the next one may work, so the restart of another member is no reason to grow
		return !isNeeded(func(s health.Signs) bool { return s.Has(health.Damaged) })
	}
	return true
}

// neededFunc reports whether the leader needs this member for a majority, if followers with certain signs do not count.
type neededFunc func(isOut func(health.Signs) bool) bool

func (g *Group) isNeeded(isOut func(health.Signs) bool) bool {
	return g.health.IsNeeded(g.facts(), isOut)
}

// discarded is called for each entry that the runner will discard.
func (m *repairing) discarded(n *node, e *raftpb.Entry) {
	if e.Index <= n.applying.replayed.last {
		m.work.replayed += int64(len(e.Data))
	}
}

// installGood gives the runner the good snapshot, once it has got all entries up to there.
func (g *Group) installGood() (installed bool) {
	w := g.repairing.work
	if !g.repairing.discards() || w.file == nil || w.file != g.snapshots.received || w.file.Index != g.applying.index {
		return false
	}
	info := *w.file
	info.LogBytes = g.retention.total
	g.counts.Received++
	g.repairing.restore(&g.node, &info)
	g.snapshots.keepGood(&g.node, &info)
	g.retention.saved(&info)
	if g.engine.full != nil {
		g.compact() // the machine may need that disk space for its restore
	}
	g.verifying.stateReceived(&g.node, info.Index, g.promote)
	return true
}

// restore lets the runner restore the snapshot of another member. That ends any damage.
func (m *repairing) restore(n *node, info *base.SnapshotInfo) {
	var mends *Corruption
	if m.discards() {
		mends = m.work.corruption
		m.work.restoring = true
		if m.work.donor != raft.None {
			n.sendNumbers(m.work.donor, wire.FrameAskState, wire.Numbers{})
		}
	}
	n.engine.out.Tasks = append(n.engine.out.Tasks, Task{Group: n.group, Restore: info, Repairs: mends})
}

// Repaired is called when the machine has the good state at an index durably.
func (e *Engine) Repaired(g *Group, index uint64) {
	if g.in(modeEnded) {
		return
	}
	g.logger.Info("this member's corrupt state has been repaired", "index", index)
	g.snapshots.restored(index)
	// Such a log may have left little disk space. After a restart, only the next write would show that.
	if w := g.repairing.work; w != nil && w.taken+w.replayed > e.snapshotInterval(e.cfg.MostTaken) {
		g.compactUpTo(index)
	}
	g.endRepair()
}

func (g *Group) endRepair() {
	g.repairing.work = nil
	g.forgetFailedReads()
	if g.engine.full != nil {
		g.freeLog() // this member could take no snapshot when the log became full
	}
	g.health.FellBehind()
	g.calls.retry()
	g.announceHealth()
}

// forgetFailedReads drops the failures of snapshots and digests, when the state can be read again.
func (g *Group) forgetFailedReads() {
	g.snapshots.failure.forget()
	if w := g.verifying.work; w != nil {
		w.ForgetFailure()
	}
}
