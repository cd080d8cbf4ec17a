package replica

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"unsafe"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/prefetch"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Times in ticks.
const (
	electionTicks = 10
	// lingerTicks is how long a removed member still votes after another member has confirmed its
	// removal. Some voters may not know yet that the removal is committed, and may still need the
	// removed member's vote (docs/configuration-changes.md, "When a removed member may be stopped").
	lingerTicks = 3 * electionTicks
)

// group is this host's member of one Raft group. It has no goroutine of its own: the engine calls
// its methods.
type group struct {
	id     uint64
	engine *engine
	logger *slog.Logger
	rn     *raft.RawNode
	log    *raftlog.Group
	runner *runner // applies entries and takes snapshots

	dirty bool
	// started is set once this member takes part in the group. A new member must be admitted first.
	started         bool
	membersCompared bool       // compareMembers has run, or is not needed
	used            bool       // the group is in engine.used
	resting         bool       // the group is idle, and gets no ticks (rest.go)
	foundedAlone    bool       // this member has founded the group alone since it was started, and is its only voter
	addressCompared bool       // followAddress has run
	joining         *admission // set while this new member waits to be admitted (admission.go)
	// configured are the members that the user has named in Group.Members or Config.Members.
	configured  map[uint64]string
	beganAt     uint64 // the tick at which this member began to take part
	awakeIndex  int    // the group's index in engine.awake
	oldAcksUpTo uint64 // an acknowledgement up to this index is too old to prove that its sender is alive
	busyAt      uint64 // the tick at which the group last had something to do
	campaignAt  uint64 // the tick at which this member will campaign, or 0
	wroteAt     uint64 // the tick at which this member last got new entries
	waitsSince  uint64 // the tick since which the group waits for a disk or for other members, or 0
	raftTick    uint64 // the last tick that package raft has counted
	wokeAt      uint64 // the tick at which the group last woke from its rest
	err         error  // why the group has ended

	// lead is the leader, or None. It has had this value since the tick leadAt.
	lead, leadAt uint64
	leads        bool
	// waitsForDisk: some work of this member must wait until the write in progress is durable.
	waitsForDisk bool
	leadsSince   uint64 // the tick at which this member last became leader or stepped down
	heard        ticks  // for each other member, the tick of its last message
	// resignedAt is the tick at which this leader last handed over in order to be removed, or 0.
	resignedAt uint64
	// committedBefore is a recent commit index, renewed every electionTicks ticks. A member counts
	// as caught up if it has stored the log up to this index.
	committedBefore uint64

	// hard is the latest hard state that was not written yet. The next synced write includes it.
	hard *raftpb.HardState
	// A mark is the number that package raft gives to a write (raft.Ready.Mark).
	lastMark        uint64 // the mark of the latest write
	writingMark     uint64 // the mark of the latest write that still waits for its sync, or 0
	writingAt       uint64 // the tick at which the write in progress began
	termAndVoteMark uint64 // the mark of the latest write that changed termAndVote
	durableMark     uint64 // all writes up to this mark are durable
	ackedMark       uint64 // the mark that was last passed to AckAppend
	termAndVote     termAndVote
	counts          groupCounts

	calls   calls
	reads   reads
	notices commitNotices
	// A spare follower is not needed for the majority, so it may delay its syncs (spare.go).
	urgentIndex uint64   // on a follower: entries up to this index must be synced at once
	syncDelayed bool     // on a follower: the sync of the latest write may be delayed
	spares      []uint64 // on a leader: the followers that may delay their syncs

	members *membership
	// cluster is the id of the group, which all its frames carry (cluster.go).
	cluster clusterID
	key     uint64  // lineage.Key. While the group has no id, it is the key that this member proposes
	doubted *doubts // see group.doubts
	// owesApplied is the index in an unanswered frameAskApplied, or 0.
	owesApplied uint64
	// removedAt is 0 until another member confirms that this one was removed. Then it is the tick of
	// the confirmation plus 1.
	removedAt uint64

	// applyingIndex and applyingTerm identify the last entry that was given to the state machine.
	applyingIndex, applyingTerm uint64
	// applied is the state machine's last applied index. group.acknowledge passes it to AckApply, and
	// then resets it to 0.
	applied  uint64
	replayed replay
	// deferred holds committed entries and received snapshots, in order, that wait until a write is
	// durable.
	deferred  []deferred
	snapshots snapshots
	inline    inlineArrays
}

// inlineArrays holds the first elements of group.heard and group.spares, to save two allocations.
type inlineArrays struct {
	heard  [2]heardAt
	spares [2]uint64
}

// releaseMemory releases the arrays of empty slices.
func (g *group) releaseMemory() {
	g.heard = unlessEmpty(g.heard, g.inline.heard[:0])
	g.spares = unlessEmpty(g.spares, g.inline.spares[:0])
	g.calls.waiting = unlessEmpty(g.calls.waiting, nil)
	g.calls.proposed = unlessEmpty(g.calls.proposed, nil)
	g.deferred = unlessEmpty(g.deferred, nil)
	if d := g.doubted; d != nil && len(d.checked)+len(d.named)+len(d.foreign)+len(d.expelled) == 0 {
		g.doubted = nil
	}
}

func unlessEmpty[S ~[]E, E any](s, other S) S {
	if len(s) > 0 {
		return s
	}
	return other
}

// termAndVote holds the parts of a hard state that must be durable before this member sends messages
// that depend on them.
type termAndVote struct{ term, vote, incarnation uint64 }

// prefetchNode prefetches the RawNode and the Raft state, which are adjacent in memory.
func (g *group) prefetchNode() { prefetch.Object((*[512]byte)(unsafe.Pointer(g.rn))) }

func (g *group) begin(c *call) {
	if g.err != nil {
		c.fail(g.err)
		return
	}
	g.wakeAll()
	switch {
	case g.isRemoved():
		c.fail(ErrRemoved)
	case c.kind == callRead:
		g.reads.waiting = append(g.reads.waiting, c)
	default:
		prefetch.Object(g.log) // group.save will need it
		g.calls.waiting = append(g.calls.waiting, c)
	}
}

// votes reports whether this member is a voter.
//
// Only a voter may tell a removed member of its removal, because that news makes the member stop. A
// learner may know of the removal before the voters do, and until the voters know of it, they may
// need the removed member's vote.
func (g *group) votes() bool { return slices.Contains(g.members.conf.GetVoters(), g.engine.self) }

// isRemoved reports whether this member has applied its own removal, or learned of it from another
// member.
func (g *group) isRemoved() bool {
	_, spent := g.members.removed[g.engine.self]
	return spent || g.removedAt > 0
}

// settle handles all pending Readys and calls. Then it decides when the group needs its next tick.
func (g *group) settle() {
	if g.err != nil || !g.started {
		return
	}
	if err := g.process(); err != nil {
		g.engine.remove(g, err)
		return
	}
	g.waitsForDisk = g.writingMark != 0 && (len(g.deferred) > 0 || g.rn.NeedsAckAppend())
	g.pauseTicks()
}

func (g *group) process() error {
	for {
		if err := g.acknowledge(); err != nil {
			return err
		}
		if err := g.commitDeferred(); err != nil {
			return err
		}
		if why := g.refuseCommands(); why != nil {
			g.calls.refuseCommands(why)
		}
		g.calls.propose(g.rn, g.engine.now)
		g.reads.ask(g.rn)
		if !g.rn.HasReady() && !g.campaignIfAlone() {
			break
		}
		rd, err := g.rn.Ready()
		if err != nil {
			return err
		}
		if s := rd.SoftState; s != nil {
			g.leadChanged(s)
		}
		mayOmit := g.notices.mayOmit(g.rn.BasicStatus().Commit)
		for _, m := range rd.Messages {
			if mayOmit && g.onlyCommits(m) {
				g.notices.knownBy = g.engine.now + restAfter + heartbeatTicks
				continue
			}
			if err := g.send(m); err != nil {
				return err
			}
		}
		if err := g.save(&rd); err != nil {
			return err
		}
		if rd.Snapshot != nil {
			info, err := g.receivedSnapshot(rd.Snapshot.GetMetadata())
			if err != nil {
				return err
			}
			g.deferred = []deferred{{mark: rd.Mark, snapshot: info}} // the snapshot includes the entries that were deferred before
			g.snapshots.compacted = info.Index                       // from this batch on, the log begins after the snapshot
		}
		if len(rd.CommittedEntries) > 0 {
			if err := g.commitAfter(waitsFor(&rd), rd.CommittedEntries); err != nil {
				return err
			}
		}
		g.reads.answer(rd.ReadStates)
	}
	g.finishReads()
	g.endSyncDelay()
	g.askFence()
	g.reportApplied()
	g.saveWanted()
	return nil
}

func (g *group) leadChanged(s *raft.SoftState) {
	if leads := s.RaftState == raft.StateLeader; leads != g.leads {
		g.engine.load.lead(leads)
		g.leads, g.leadsSince = leads, g.engine.now
		if leads {
			g.counts.elections++
		}
	}
	g.calls.held, g.reads.held = false, false
	g.spares = g.spares[:0]
	if s.Lead != g.lead {
		g.lead, g.leadAt = s.Lead, g.engine.now
		if g.lead != raft.None {
			g.campaignAt = 0
		}
		g.viewChanged()
	}
}

func (g *group) setMembers(m *membership) {
	g.members, g.engine.regrouped = m, true
	g.foundedAlone = g.foundedAlone && len(m.conf.GetVoters()) <= 1
}

// viewChanged tells the host the new leader or the new members.
func (g *group) viewChanged() {
	for _, id := range slices.Sorted(maps.Keys(g.members.addresses)) { // always in the same order
		g.engine.watch(id)
	}
	v := view{lead: g.lead, members: g.members}
	g.engine.out.effects = append(g.engine.out.effects, viewChanged{g: g, view: v})
}

// save adds the hard state, the entries and the snapshot of a Ready to the batch. A new commit
// index alone causes no write: it is stored together with the next write.
func (g *group) save(rd *raft.Ready) error {
	if rd.Mark == g.lastMark {
		return nil
	}
	g.lastMark = rd.Mark
	if hs := rd.HardState; hs != nil {
		g.hard = hs
		if p := (termAndVote{term: hs.Term, vote: hs.Vote, incarnation: hs.Incarnation}); p != g.termAndVote {
			g.termAndVote, g.termAndVoteMark = p, rd.Mark
		}
	}
	if !rd.MustSync {
		if g.writingMark == 0 {
			g.durableMark = g.lastMark
		} // otherwise group.durable advances durableMark when the write in progress ends
		return nil
	}
	for _, e := range rd.Entries {
		if e.Type != raftpb.EntryNormal {
			g.notices.noteUrgent(e.Index)
		}
	}
	if len(rd.Entries) > 0 {
		g.wroteAt = g.engine.now
	}
	b := g.engine.batch()
	if err := b.Save(g.log, rd.Snapshot, rd.Entries, g.hard); err != nil {
		return err
	}
	g.hard = nil
	if g.writingMark == 0 {
		g.writingAt = g.engine.now
	}
	g.writingMark = rd.Mark
	g.syncDelayed = g.mayDelaySync(rd)
	b.urgent = b.urgent || !g.syncDelayed
	b.acks = append(b.acks, ack{g: g, mark: rd.Mark})
	for _, m := range g.rn.TakeAcks() {
		if err := g.encode(&b.answers, frameMessage, m); err != nil {
			return err
		}
	}
	return nil
}

// durable is called when the group's writes up to the given mark are durable.
func (g *group) durable(mark uint64) {
	g.writingAt = g.engine.now
	if mark == g.writingMark {
		g.writingMark = 0
		mark = g.lastMark // any later writes changed only the commit index, so they count as durable, too
	}
	g.durableMark = mark
}

// acknowledge tells package raft which ticks have passed, which writes are durable, and which
// entries the state machine has applied.
func (g *group) acknowledge() error {
	g.skipTicks(g.engine.now)
	if g.ackedMark != g.durableMark {
		g.ackedMark = g.durableMark
		if err := g.rn.AckAppend(g.ackedMark); err != nil {
			return err
		}
	}
	index := g.applied
	if index == 0 {
		return nil
	}
	g.applied = 0
	g.snapshots.restoring = slices.DeleteFunc(g.snapshots.restoring, func(info *snapshotInfo) bool { return info.Index <= index })
	return g.rn.AckApply(index)
}

func (g *group) received(f *frame) {
	switch {
	case g.err != nil:
		return
	case f.kind == frameIntroduction:
		g.introduced(f)
		return
	case g.joining != nil:
		g.receivedWhileJoining(f)
		return
	case f.kind == frameWelcome:
		g.welcomed(f)
		return
	case !g.believes(f):
		return
	}
	switch {
	case !f.wakes():
	case f.from == g.lead:
		g.wake()
	default:
		g.wakeAll()
	}
	if err := g.acknowledge(); err != nil {
		g.engine.remove(g, err)
		return
	}
	g.heard.set(f.from, g.engine.now)
	g.handle(f)
}

// handle handles a frame that this member believes.
func (g *group) handle(f *frame) {
	n := f.numbers
	switch f.kind {
	case frameMessage, frameSpare:
		g.step(f)
	case frameFence:
		if s := g.rn.BasicStatus(); s.RaftState == raft.StateLeader && s.Term == n[0] {
			g.sendNumbers(f.from, frameFenced, numbers{n[0], n[1], s.LastIndex})
		}
	case frameFenced:
		g.calls.fenced(n[0], n[1], n[2])
		g.calls.checkFence(g.applyingIndex)
	case frameFetching:
		g.snapshots.alive(f.from, g.engine.now)
	case frameFetchFailed:
		if n[1] != 0 {
			g.logger.Error("the receiver of a snapshot reports that it is damaged or missing", "index", n[0], "receiver", f.from)
			g.snapshots.refused = append(g.snapshots.refused, n[0])
		}
		if g.snapshots.endTransfer(f.from) {
			g.rn.ReportSnapshot(f.from, raft.SnapshotFailure)
		}
	case frameDropped:
		why := error(refusal(n[1]))
		if why == refusedFull {
			why = g.fullDisks()
		}
		g.calls.dropped(n[0], why)
	case frameWake:
		g.askedToWake(f)
	case frameRest:
		g.askedToRest(f)
	case frameAskApplied:
		g.owesApplied = cmp.Or(g.owesApplied, n[0]) // a slow machine would never reach an index that moves on
	case frameApplied:
		g.promote(f.from)
	case frameRemoved:
		if g.removedAt == 0 {
			g.logger.Warn("this member was removed from the cluster", "by", f.from)
			g.removedAt = g.engine.now + 1
		}
	}
}

// step gives a message to package raft. It drops the message if the disk has no room for its
// entries. It holds a snapshot back until the snapshot's file has arrived.
func (g *group) step(f *frame) {
	m := f.message
	switch {
	case m.Type == raftpb.MsgSnap && !g.haveSnapshot(f):
		return
	case m.Type == raftpb.MsgApp && !g.storable(m):
		return
	case m.Type == raftpb.MsgProp:
		g.forwarded(m)
		return
	case m.Type == raftpb.MsgTransferLeader && g.leads && m.From != g.engine.self && !g.hears(m.From):
		return // a transfer to a silent member (m.From) would block commands until it times out
	}
	if len(m.Entries) > 0 {
		prefetch.Object(g.log) // group.save will need it
	}
	g.noteSpare(f)
	if err := g.rn.Step(m); err != nil {
		g.logger.Debug("a message had no effect", "from", f.from, "type", m.Type, "err", err)
	}
}

// forwarded proposes entries that a follower has forwarded. If this fails, it sends the reason to
// the member that proposed them.
func (g *group) forwarded(m *raftpb.Message) {
	err := g.judgeForwarded(m)
	if err == nil {
		err = g.rn.Step(m)
	}
	if err == nil {
		g.notices.noteUrgent(g.rn.BasicStatus().LastIndex)
		return
	}
	for _, e := range m.Entries {
		if t := tagOf(e); t.origin != raft.None {
			g.sendNumbers(t.origin, frameDropped, numbers{t.seq, uint64(refusalOf(err))})
		}
	}
}

func (g *group) tick() {
	// periodic is true once every electionTicks ticks.
	periodic := g.engine.now%electionTicks == 0
	if g.joining != nil && periodic {
		g.tickJoining()
	}
	if g.err != nil || !g.started {
		return
	}
	g.skipTicks(g.engine.now - 1)
	g.raftTick = g.engine.now // rn.Tick below counts this tick
	if err := g.acknowledge(); err != nil {
		g.engine.remove(g, err)
		return
	}
	if g.restIfIdle(); g.resting {
		return // send no heartbeat after the rest has begun: it would wake the other members
	}
	if g.engine.now == g.wokeAt+1 {
		return // skip this tick: less than a whole one has passed since the group woke
	}
	g.rn.Tick()
	g.calls.tick()
	g.reads.tick()
	g.watchSnapshots(periodic)
	if g.isRemoved() {
		g.leave(periodic)
	} else if periodic && g.lead == raft.None {
		// This member may have been removed while it was down. The voters that it knows may be gone by
		// now, and a former learner may be a voter. So it asks all members that it knows.
		g.askIfRemoved()
		g.reportMoved()
	}
	if periodic {
		g.askUnchecked()
	}
	if periodic && g.leads {
		caughtUp := g.caughtUp()
		g.askCandidates(caughtUp)
		g.prefer(caughtUp)
	}
	if periodic && g.needsID() {
		g.askForID()
	}
	if periodic {
		g.committedBefore = g.rn.BasicStatus().Commit
	}
	if g.campaignAt != 0 && g.engine.now >= g.campaignAt {
		g.campaignAt = 0
		_ = g.rn.Campaign() // a refusal does no harm: another member may lead already
	}
}

// askFence asks the leader for its last log index if a call has waited so long that its proposal
// may be lost.
func (g *group) askFence() {
	now := g.engine.now
	c := g.calls.oldest()
	if c == nil || now < c.at+electionTicks || g.lead == raft.None || g.leads {
		return
	}
	if term := g.rn.BasicStatus().Term; g.calls.askFence(term, now) {
		g.sendNumbers(g.lead, frameFence, numbers{term, g.calls.fence.number})
	}
}

// end finishes all calls with err.
func (g *group) end(err error) {
	if g.leads {
		g.engine.load.lead(false)
	}
	g.err = err
	g.endSaving()
	g.calls.end(err)
	g.reads.end(err)
}
