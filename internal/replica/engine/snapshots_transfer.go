package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A leader waits fetchTicks for a sign of life from a follower that receives a snapshot.
const fetchTicks = 3 * ElectionTicks

// sending describes the transfer of a snapshot: the follower that receives it, the index of the
// snapshot, and the tick of the follower's last sign of life.
type sending struct{ to, index, heard uint64 }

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

// fetchFailed handles a FrameFetchFailed. refused says that the receiver found the file damaged, missing or unreadable.
func (g *Group) fetchFailed(receiver, index uint64, refused bool) {
	if refused {
		g.logger.Error("the receiver of a snapshot cannot get it intact, so it is not offered again", "index", index, "receiver", receiver)
		g.snapshots.refused = append(g.snapshots.refused, index)
	}
	g.abortTransfer(receiver)
}

// abortTransfer gives up the transfer to a follower, if there is one. Package raft then offers the
// newest snapshot again.
func (g *Group) abortTransfer(to uint64) {
	if g.snapshots.endTransfer(to) {
		g.rn.ReportSnapshot(to, raft.SnapshotFailure)
	}
}

// haveSnapshot reports whether a MsgSnap can go to package raft now: the snapshot's file has
// arrived, or is not needed. If the file is missing, haveSnapshot begins to fetch it, unless the
// disk is full. When the file has arrived, Engine.Fetched passes the message on.
func (g *Group) haveSnapshot(f *wire.Frame) bool {
	meta := f.Message.Snapshot.GetMetadata()
	s := g.rn.BasicStatus()
	switch {
	case f.Message.Term < s.Term || meta.GetIndex() <= s.Commit:
		return true // the snapshot is outdated, so package raft can answer without the file
	case g.find(meta) != nil:
		return true
	case g.engine.full != nil || g.snapshots.failure.kind == health.NoState && g.engine.now < g.snapshots.failure.retryAt:
		return false // there is no room for the file, or there was none a moment ago
	case g.snapshots.fetching != nil && !supersedes(f.Message, g.snapshots.announced.Message):
		return false
	}
	g.logger.Info("receiving a snapshot", "index", meta.GetIndex(), "from", f.From)
	g.health.FellBehind()
	kept := *f
	g.snapshots.announced, g.snapshots.fetching = &kept, &SnapshotInfo{Index: meta.GetIndex(), Term: meta.GetTerm()}
	g.engine.out.Effects = append(g.engine.out.Effects, FetchSnapshot{Group: g, Cluster: g.belonging.Cluster(), From: f.From, Info: g.snapshots.fetching})
	return false
}

// supersedes reports whether an offer replaces an earlier one. A leader offers a newer snapshot only
// after it has given up the transfer, and the log after the older one may be gone.
func supersedes(offer, earlier *raftpb.Message) bool {
	index := func(m *raftpb.Message) uint64 { return m.Snapshot.GetMetadata().GetIndex() }
	return cmp.Or(cmp.Compare(offer.Term, earlier.Term), cmp.Compare(index(offer), index(earlier))) > 0
}

// find returns the received file for the snapshot that meta describes, or nil.
func (g *Group) find(meta *raftpb.SnapshotMetadata) *SnapshotInfo {
	if info := g.snapshots.received; info != nil && info.Index == meta.GetIndex() && info.Term == meta.GetTerm() {
		return info
	}
	return nil
}

// Fetched handles the end of a transfer. If the wanted file has arrived, package raft gets the
// message that offered the snapshot. Otherwise the sender learns that the transfer has failed.
func (e *Engine) Fetched(g *Group, wanted, info *SnapshotInfo, err error) {
	if g.err != nil || g.snapshots.fetching != wanted {
		return // the group has ended, or now fetches another snapshot
	}
	f := g.snapshots.announced
	g.snapshots.fetching, g.snapshots.announced = nil, nil
	e.touch(g)
	if err == nil || errors.Is(err, ErrSnapshotNotStored) {
		g.snapshots.failure.tried(health.NoState, e.now, err)
	}
	if err != nil {
		g.logger.Warn("receiving a snapshot failed", "index", wanted.Index, "from", f.From, "err", err)
		refused := oneIf(errors.Is(err, ErrSnapshotDamaged) || errors.Is(err, wire.ErrRefused))
		g.sendNumbers(f.From, wire.FrameFetchFailed, wire.Numbers{wanted.Index, refused})
		return
	}
	g.snapshots.received = info
	g.step(f)
}

// receivedSnapshot returns the received snapshot that package raft wants to install.
func (g *Group) receivedSnapshot(meta *raftpb.SnapshotMetadata) (*SnapshotInfo, error) {
	info := g.find(meta)
	if info == nil {
		return nil, fmt.Errorf("replica: the core installs the snapshot at %d, which was not received", meta.GetIndex())
	}
	g.retention.replaced(info) // from this batch on, the log begins after the snapshot
	return info, nil
}

// keepInstalled makes a received snapshot the only one to keep. The log now begins after it, so older
// files are useless.
func (g *Group) keepInstalled(info *SnapshotInfo) {
	s := &g.snapshots
	s.logged, s.received, s.stateAt = 0, nil, 0
	s.kept, s.restoring = []*SnapshotInfo{info}, append(s.restoring, info)
	g.dropSnapshots()
}

// restored is called when the state machine has reached an index, and needs no earlier files.
func (s *snapshots) restored(index uint64) {
	s.restoring = slices.DeleteFunc(s.restoring, func(info *SnapshotInfo) bool { return info.Index <= index })
}

// watchSnapshots has one job for each role. A follower that is receiving a snapshot sends the
// leader signs of life. A leader reports a transfer to package raft as failed if these signs stop.
func (g *Group) watchSnapshots(periodic bool) {
	now := g.engine.now
	if info := g.snapshots.fetching; info != nil && periodic {
		g.sendNumbers(g.snapshots.announced.From, wire.FrameFetching, wire.Numbers{info.Index})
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
			g.abortTransfer(f.to)
		}
	}
}
