package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// snapshotInfo describes a snapshot: the state after the entry at Index. It is never changed.
type snapshotInfo struct {
	Index, Term uint64
	members     *membership
	// size is the size of the file in bytes.
	size int64
	// stateless: the file holds only the members, because the state machine has the state on disk.
	stateless bool
}

// keptSnapshots is the number of snapshot files that a group keeps. The log reaches back to the
// oldest of them. So if the newest file is damaged, the older one and the log give the same state.
const keptSnapshots = 2

// A leader waits fetchTicks for a sign of life from a follower that receives a snapshot.
const fetchTicks = 3 * electionTicks

// snapshots describes a group's snapshots: its files, and those being written, received or sent.
type snapshots struct {
	kept []*snapshotInfo // the durable files, the oldest first
	// refused are the indexes of files that a receiver found damaged or missing. Such a file is not
	// offered again. But it is deleted only when there are newer ones: the receiver may be wrong, and
	// this member may need the file for a restart.
	refused  []uint64
	interval int64 // Config.SnapshotBytes
	logged   int64 // the bytes of log since the last snapshot
	// compacted is the index up to which the log was removed, or will be by a pending batch.
	compacted uint64
	// restoring are the files that the state machine must still read, the oldest first.
	restoring []*snapshotInfo
	saving    bool // a snapshot is being written
	queued    bool // a snapshot waits for those of other groups (turns.go)
	// persistent is set if the state machine keeps its state on disk. Snapshots then omit the state.
	persistent bool
	wanted     bool // a lagging member needs a snapshot that does hold the state
	// failures counts the consecutive failures to write a snapshot that holds the state. The next
	// attempt waits until the tick retryAt.
	failures int
	retryAt  uint64
	// stateAt is the last index that the machine's state on disk included when this member started.
	// It may exceed group.applyingIndex: after a restart, applyingIndex at first rises only to the
	// stored commit index, and the machine may have applied more than that.
	stateAt   uint64
	fetching  *snapshotInfo // the snapshot whose file is being received, or nil
	announced *frame        // the MsgSnap that offered the snapshot being received
	received  *snapshotInfo // the last file that arrived; it may not be installed yet
	// sending are the followers to which a snapshot was offered.
	sending []sending
}

// sending describes the transfer of a snapshot: the follower that receives it, the index of the
// snapshot, and the tick of the follower's last sign of life.
type sending struct{ to, index, heard uint64 }

func (s *snapshots) newest() *snapshotInfo {
	if len(s.kept) == 0 {
		return nil
	}
	return s.kept[len(s.kept)-1]
}

// newestWhole returns the newest snapshot that holds the state and can be offered, or nil.
func (s *snapshots) newestWhole() *snapshotInfo {
	for _, info := range slices.Backward(s.kept) {
		if !info.stateless && !slices.Contains(s.refused, info.Index) {
			return info
		}
	}
	return nil
}

// sent is called when a snapshot was offered to a follower.
func (s *snapshots) sent(to, index, now uint64) {
	s.endTransfer(to)
	s.sending = append(s.sending, sending{to: to, index: index, heard: now})
}

// alive is called with each sign of life from a follower that receives a snapshot.
func (s *snapshots) alive(from, now uint64) {
	for i := range s.sending {
		if s.sending[i].to == from {
			s.sending[i].heard = now
		}
	}
}

// endTransfer ends the transfer to a follower. It returns whether there was one.
func (s *snapshots) endTransfer(to uint64) bool {
	before := len(s.sending)
	s.sending = slices.DeleteFunc(s.sending, func(f sending) bool { return f.to == to })
	return len(s.sending) < before
}

// If a snapshot is due, saveSnapshot begins one and returns its description. The snapshot holds the
// state after all entries that were given to the state machine.
func (g *group) saveSnapshot() *snapshotInfo {
	s := &g.snapshots
	// Wait until the log has grown by at least the size of the last snapshot. This limits snapshots
	// to half of all bytes written, and so to about half of the time spent on writing.
	limit := g.engine.snapshotInterval(s.interval)
	if last := s.newest(); last != nil {
		limit = max(limit, last.size)
	}
	if s.saving || s.logged < limit || g.mustQueue() {
		return nil
	}
	return g.beginSnapshot()
}

// beginSnapshot begins a snapshot of the current state and returns its description.
func (g *group) beginSnapshot() *snapshotInfo {
	s := &g.snapshots
	s.logged = 0
	g.setSaving()
	return &snapshotInfo{Index: g.applyingIndex, Term: g.applyingTerm, members: g.members, stateless: s.persistent}
}

// saveWanted takes a snapshot that holds the state, for a member that lags.
func (g *group) saveWanted() {
	s := &g.snapshots
	if !s.wanted || s.saving || g.engine.now < s.retryAt {
		return
	}
	if g.applyingIndex < s.stateAt {
		// The state already includes entries after g.applyingIndex. The receiver of a snapshot at that
		// index would apply them twice.
		return
	}
	if g.mustQueue() {
		return
	}
	s.wanted = false
	g.setSaving()
	info := &snapshotInfo{Index: g.applyingIndex, Term: g.applyingTerm, members: g.members}
	g.engine.out.tasks = append(g.engine.out.tasks, task{g: g, save: info})
}

// maxRetryShift limits how often the pause after a failed snapshot doubles: up to 640 ticks.
const maxRetryShift = 6

// tried is called after each attempt to write a snapshot that holds the state. Each failure doubles
// the pause before the next attempt. The reason: if the snapshot is too large for the disk, each
// attempt fills the disk for a while.
func (s *snapshots) tried(now uint64, err error) {
	if err == nil {
		s.failures, s.retryAt = 0, 0
		return
	}
	s.failures++
	s.retryAt = now + electionTicks<<min(s.failures, maxRetryShift)
}

// saved handles the end of an attempt to save a snapshot. After a success, it removes the part of
// the log that is no longer needed. After a failure, the log stays.
func (e *engine) saved(g *group, info *snapshotInfo, err error) {
	if g.err != nil {
		return
	}
	g.endSaving()
	e.touch(g)
	if !info.stateless {
		g.snapshots.tried(e.now, err)
	}
	if err != nil {
		g.logger.Error("saving a snapshot failed; the log is kept until the next one", "index", info.Index, "err", err)
		return
	}
	g.counts.saved++
	g.snapshots.refused = slices.DeleteFunc(g.snapshots.refused, func(index uint64) bool { return index <= info.Index })
	switch last := g.snapshots.newest(); {
	case last != nil && last.Index > info.Index:
		return // a newer snapshot was received in the meantime
	case last != nil && last.Index == info.Index: // the older file at this index was stateless: replace it
		g.snapshots.kept[len(g.snapshots.kept)-1] = info
	default:
		g.snapshots.kept = append(g.snapshots.kept, info)
	}
	g.compact()
}

// compact deletes unneeded snapshot files. Then it compacts the log up to the oldest one left.
func (g *group) compact() {
	s := &g.snapshots
	needed := func(info *snapshotInfo) bool {
		return slices.ContainsFunc(s.sending, func(f sending) bool { return f.index == info.Index })
	}
	keep := keptSnapshots
	if g.engine.full != nil {
		keep = 1
	}
	spare := len(s.kept) - keep
	kept := s.kept[:0:0]
	for i, info := range s.kept {
		if i >= spare || needed(info) {
			kept = append(kept, info)
		}
	}
	s.kept = kept
	g.dropSnapshots()
	if len(kept) < keep {
		return
	}
	if kept[0].Index > s.compacted {
		s.compacted = kept[0].Index
		if err := g.engine.batch().Compact(g.log, s.compacted); err != nil {
			g.engine.remove(g, err)
		}
	}
}

// haveSnapshot reports whether a MsgSnap can go to package raft now: the snapshot's file has
// arrived, or is not needed. If the file is missing, haveSnapshot begins to fetch it, unless the
// disk is full. When the file has arrived, engine.fetched passes the message on.
func (g *group) haveSnapshot(f *frame) bool {
	meta := f.message.Snapshot.GetMetadata()
	s := g.rn.BasicStatus()
	switch {
	case f.message.Term < s.Term || meta.GetIndex() <= s.Commit:
		return true // the snapshot is outdated, so package raft can answer without the file
	case g.find(meta) != nil:
		return true
	case g.engine.full != nil:
		return false // there is no room for the file
	case g.snapshots.fetching != nil && f.message.Term <= g.snapshots.announced.message.Term:
		return false // a snapshot offered in this term or a later one is already being received
	}
	g.logger.Info("receiving a snapshot", "index", meta.GetIndex(), "from", f.from)
	kept := *f
	g.snapshots.announced, g.snapshots.fetching = &kept, &snapshotInfo{Index: meta.GetIndex(), Term: meta.GetTerm()}
	g.engine.out.effects = append(g.engine.out.effects, fetchSnapshot{g: g, from: f.from, info: g.snapshots.fetching})
	return false
}

// find returns the received file for the snapshot that meta describes, or nil.
func (g *group) find(meta *raftpb.SnapshotMetadata) *snapshotInfo {
	if info := g.snapshots.received; info != nil && info.Index == meta.GetIndex() && info.Term == meta.GetTerm() {
		return info
	}
	return nil
}

// fetched handles the end of a transfer. If the wanted file has arrived, package raft gets the
// message that offered the snapshot. Otherwise the sender learns that the transfer has failed.
func (e *engine) fetched(g *group, wanted, info *snapshotInfo, err error) {
	if g.err != nil || g.snapshots.fetching != wanted {
		return // the group has ended, or now fetches another snapshot
	}
	f := g.snapshots.announced
	g.snapshots.fetching, g.snapshots.announced = nil, nil
	e.touch(g)
	if err != nil {
		g.logger.Warn("receiving a snapshot failed", "index", wanted.Index, "from", f.from, "err", err)
		refused := oneIf(errors.Is(err, errSnapshotDamaged) || errors.Is(err, errRefused))
		g.sendNumbers(f.from, frameFetchFailed, numbers{wanted.Index, refused})
		return
	}
	g.snapshots.received = info
	g.step(f)
}

// receivedSnapshot returns the received snapshot that package raft wants to install.
func (g *group) receivedSnapshot(meta *raftpb.SnapshotMetadata) (*snapshotInfo, error) {
	info := g.find(meta)
	if info == nil {
		return nil, fmt.Errorf("replica: the core installs the snapshot at %d, which was not received", meta.GetIndex())
	}
	return info, nil
}

// install replaces the members and the state machine's state by those of a received snapshot.
func (g *group) install(info *snapshotInfo) {
	g.counts.received++
	g.applyingIndex, g.applyingTerm = info.Index, info.Term
	g.calls.replaced(info.Term)
	g.setMembers(info.members)
	s := &g.snapshots
	s.logged, s.received, s.stateAt = 0, nil, 0
	g.viewChanged()
	g.engine.out.tasks = append(g.engine.out.tasks, task{g: g, restore: info})
	// The log now begins after this snapshot, so older files are useless.
	s.kept, s.restoring = []*snapshotInfo{info}, append(s.restoring, info)
	g.dropSnapshots()
}

// dropSnapshots deletes all files except those in snapshots.kept and snapshots.restoring.
func (g *group) dropSnapshots() {
	keep := slices.Concat(g.snapshots.restoring, g.snapshots.kept)
	g.engine.out.effects = append(g.engine.out.effects, dropSnapshots{g: g, keep: keep})
}

// watchSnapshots has one job for each role. A follower that is receiving a snapshot sends the
// leader signs of life. A leader reports a transfer to package raft as failed if these signs stop.
func (g *group) watchSnapshots(periodic bool) {
	now := g.engine.now
	if info := g.snapshots.fetching; info != nil && periodic {
		g.sendNumbers(g.snapshots.announced.from, frameFetching, numbers{info.Index})
	}
	if len(g.snapshots.sending) == 0 {
		return
	}
	pending := map[uint64]bool{}
	g.rn.WithProgress(func(p raft.PeerStatus) { pending[p.ID] = p.PendingSnapshot != 0 })
	for _, f := range slices.Clone(g.snapshots.sending) {
		switch {
		case !pending[f.to]:
			g.snapshots.endTransfer(f.to)
		case now >= f.heard+fetchTicks:
			g.snapshots.endTransfer(f.to)
			g.rn.ReportSnapshot(f.to, raft.SnapshotFailure)
		}
	}
}
