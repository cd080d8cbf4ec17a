package engine

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A leader waits fetchTicks for a sign of life from a follower that receives a snapshot.
const fetchTicks = 3 * ElectionTicks

// sending describes the transfer of a snapshot: the follower that receives it, the index of the
// snapshot, and the tick of the follower's last sign of life.
type sending struct {
	to, index, heard uint64
	// least is the index that a damaged member has asked for, or 0 if package raft has begun the transfer.
	least       uint64
	awaitsOffer bool
}

// sent is called when a snapshot was offered to a follower.
func (s *snapshots) sent(to, index, now uint64) {
	s.endTransfer(to)
	s.sending = append(s.sending, sending{to: to, index: index, heard: now})
}

// alive is called with each sign of life from a follower that receives a snapshot.
func (s *snapshots) alive(from, now uint64) {
	if s.frugal != nil {
		s.frugal.readAt = now
	}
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

// fetchFailed handles a FrameFetchFailed. refused says that the receiver found the file damaged, missing or unreadable.
func (s *snapshots) fetchFailed(n *node, receiver, index uint64, refused bool) {
	if refused && !s.wasShed(index) {
		n.logger.Error("another member could not fetch a snapshot because the file is corrupt, missing or unreadable; "+
			"that snapshot will not be offered again", "index", index, "receiver", receiver)
		s.refused = append(s.refused, index)
		s.unread.tried(health.NoSnapshot, n.engine.now, base.ErrSnapshotCorrupt)
	}
	s.abortTransfer(n, receiver)
}

// abortTransfer gives up the transfer to a follower, if there is one. Package raft then offers the
// newest snapshot again.
func (s *snapshots) abortTransfer(n *node, to uint64) {
	if ended := s.endTransfer(to); ended {
		n.rn.ReportSnapshot(to, raft.SnapshotFailure)
	}
}

// lacksFile reports whether a MsgSnap must wait for its file. Package raft answers an outdated one without the file.
func (s *snapshots) lacksFile(n *node, m *raftpb.Message) bool {
	meta := m.Snapshot.GetMetadata()
	status := n.rn.BasicStatus()
	return m.Term >= status.Term && meta.GetIndex() > status.Commit && s.find(meta) == nil
}

// fetch begins to fetch the file for a MsgSnap, if it can. When the file has arrived, Engine.Fetched passes the message on.
func (s *snapshots) fetch(n *node, f *wire.Frame) (begun bool) {
	meta := f.Message.Snapshot.GetMetadata()
	backsOff := s.failure.kind == health.NoState && n.engine.now < s.failure.retryAt
	repairs := f.Kind == wire.FrameState // only that frees the log of a damaged member
	switch {
	case n.engine.full != nil && !repairs || backsOff:
		return false // there is no room for the file, or there was none a moment ago
	case s.hasWhole() && !n.repairing.discards():
		return false // the file needs the room of that one
	case s.fetching != nil && !supersedes(f.Message, s.announced.Message):
		return false
	}
	n.logAttempt(s.failedFetches+1, slog.LevelInfo, "receiving a snapshot", "index", meta.GetIndex(), "from", f.From)
	kept := *f
	s.announced = &kept
	s.fetching = &base.SnapshotInfo{Index: meta.GetIndex(), Term: meta.GetTerm()}
	n.engine.out.Effects = append(n.engine.out.Effects, FetchSnapshot{
		Group:   n.group,
		Cluster: n.target().Cluster,
		From:    f.From,
		Info:    s.fetching,
		Discard: s.takeUninstalled(n),
	})
	return true
}

// supersedes reports whether an offer replaces an earlier one. A leader offers a newer snapshot only
// after it has given up the transfer, and the log after the older one may be gone.
func supersedes(offer, earlier *raftpb.Message) bool {
	index := func(m *raftpb.Message) uint64 { return m.Snapshot.GetMetadata().GetIndex() }
	return cmp.Or(cmp.Compare(offer.Term, earlier.Term), cmp.Compare(index(offer), index(earlier))) > 0
}

// find returns the received file for the snapshot that meta describes, or nil.
func (s *snapshots) find(meta *raftpb.SnapshotMetadata) *base.SnapshotInfo {
	if info := s.received; info != nil && info.Index == meta.GetIndex() && info.Term == meta.GetTerm() {
		return info
	}
	return nil
}

// Fetched handles the end of a transfer. If the wanted file has arrived, package raft gets the
// message that offered the snapshot. Otherwise the sender learns that the transfer has failed.
func (e *Engine) Fetched(g *Group, wanted, info *base.SnapshotInfo, err error) {
	if g.in(modeEnded) || g.snapshots.fetching != wanted {
		return // the group has ended, or now fetches another snapshot
	}
	f := g.snapshots.announced
	g.snapshots.fetching, g.snapshots.announced = nil, nil
	e.touch(g)
	if err == nil && g.verifying.isMarked(f.From) {
		err = errMarkedSender
	}
	g.repairing.transferEnded(err)
	if err == nil || errors.Is(err, base.ErrSnapshotNotStored) {
		g.snapshots.failure.tried(health.NoState, e.now, err)
	}
	if err != nil {
		g.snapshots.failedFetches++
		g.logAttempt(g.snapshots.failedFetches, slog.LevelWarn, "receiving a snapshot failed", "index", wanted.Index, "from", f.From, "err", err)
		refused := oneIf(errors.Is(err, base.ErrSnapshotCorrupt) || errors.Is(err, wire.ErrRefused))
		g.sendNumbers(f.From, wire.FrameFetchFailed, wire.Numbers{wanted.Index, refused})
		return
	}
	g.snapshots.failedFetches = 0
	g.snapshots.received = info
	if f.Kind == wire.FrameState {
		g.repairing.fetched(&g.node, &g.snapshots)
		return
	}
	g.step(f)
}

// receivedSnapshot returns the received snapshot that package raft wants to install.
func (g *Group) receivedSnapshot(meta *raftpb.SnapshotMetadata) (*base.SnapshotInfo, error) {
	info := g.snapshots.find(meta)
	if info == nil {
		return nil, fmt.Errorf("replica: Raft asked to install the snapshot at index %d, "+
			"but no such snapshot was received", meta.GetIndex())
	}
	g.retention.replaced(info) // from this batch on, the log begins after the snapshot
	return info, nil
}

// keepInstalled makes a received snapshot the only one to keep. The log now begins after it, so older
// files are useless.
func (s *snapshots) keepInstalled(n *node, info *base.SnapshotInfo) {
	s.logged = 0
	if s.received != nil && s.received.Index <= info.Index { // package raft may already have accepted a newer one
		s.received = nil
	}
	s.stateAt = 0
	s.missing = false
	s.kept = []*base.SnapshotInfo{info}
	s.restoring = append(s.restoring, info)
	s.dropSnapshots(n)
}

// restored is called when the state machine has reached an index, and needs no earlier files.
func (s *snapshots) restored(index uint64) {
	s.restoring = slices.DeleteFunc(s.restoring, func(info *base.SnapshotInfo) bool { return info.Index <= index })
}

// tick has one job for each role. A follower that is receiving a snapshot sends the
// leader signs of life. A leader reports a transfer to package raft as failed if these signs stop.
func (s *snapshots) tick(n *node, periodic bool) {
	now := n.engine.now
	if info := s.fetching; info != nil && periodic {
		n.sendNumbers(s.announced.From, wire.FrameFetching, wire.Numbers{info.Index})
	}
	if len(s.sending) == 0 {
		return
	}
	pending := map[uint64]bool{}
	n.rn.WithProgress(func(p raft.PeerStatus) { pending[p.ID] = p.PendingSnapshot != 0 })
	for _, f := range slices.Clone(s.sending) {
		switch {
		case !pending[f.to] && f.least == 0:
			s.endTransfer(f.to)
			s.unread.forget()
		case now >= f.heard+fetchTicks:
			s.abortTransfer(n, f.to)
		}
	}
}
