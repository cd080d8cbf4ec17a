package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/progress"
)

// One rule says how much log a member keeps:
//   - Each member keeps the log since its older snapshot, for its own restart.
//   - A leader also keeps what a follower still needs, if it hears from that follower. That is the log
//     after the follower's last entry, or after the snapshot that it is receiving.
//   - But it keeps at most Group.mostRetained bytes for a follower. Beyond that, a new snapshot is
//     cheaper than the log, and one bad link must not fill the leader's disk.

const (
	// leastRetained lets a healthy follower fall behind in a burst of large commands.
	leastRetained = 64 << 20
	// A program with a large Config.SnapshotBytes has room for retainedIntervals times as much.
	retainedIntervals = 8
	// A follower whose link is faster than the writes needs less than twice the state: the log since
	// the snapshot, and the log that is written during the transfer. The rest is for delays.
	retainedStates = 4
)

// retention says where the log begins, and where it can be cut next. Sizes are bytes of commands,
// counted since this member has started.
type retention struct {
	// begin is the point up to which the log was removed, or will be by a pending batch.
	begin cut
	cuts  []cut // the later points at which a snapshot was saved, ascending
	total int64 // the size of the log up to the last entry that was given to the state machine
	state int64 // the size of the latest snapshot that holds the state, or 0
	holds bool  // a follower needs log that this member itself does not
}

// cut is a place in the log, and the size of the log up to there.
type cut struct {
	index uint64
	at    int64
}

func (r *retention) grow(bytes int) { r.total += int64(bytes) }

// saved is called when a snapshot of this member is durable.
func (r *retention) saved(info *SnapshotInfo) {
	if !info.Stateless {
		r.state = info.Size
	}
	if info.Index > r.begin.index {
		r.cuts = append(r.cuts, cut{index: info.Index, at: info.at})
	}
}

// replaced is called when a received snapshot replaces the log.
func (r *retention) replaced(info *SnapshotInfo) {
	*r = retention{begin: cut{index: info.Index, at: r.total}, total: r.total, state: info.Size}
}

// before returns the last point at which the log can be cut without losing the entries after index.
func (r *retention) before(index uint64) cut {
	last := r.begin
	for _, c := range r.cuts {
		if c.index <= index {
			last = c
		}
	}
	return last
}

// mostRetained limits the log that a leader keeps for a follower.
func (g *Group) mostRetained() int64 {
	e := g.engine
	return max(e.snapshotInterval(e.leastRetained), retainedIntervals*e.snapshotInterval(g.snapshots.interval)) + retainedStates*g.retention.state
}

// cutLog removes the part of the log that neither this member nor a follower needs.
func (g *Group) cutLog() {
	r, own := &g.retention, g.snapshots.restartsFrom(g.engine.full != nil)
	upTo := own
	for _, p := range g.followersBefore(own) {
		from := r.before(p.Match)
		if most := g.mostRetained(); r.total-from.at <= most {
			upTo = min(upTo, from.index)
		} else {
			g.logger.Warn("a member falls too far behind, and will get a new snapshot: its link or its disk is slower than the writes",
				"id", p.ID, "behind_bytes", r.total-from.at, "most", most)
			g.abortTransfer(p.ID)
		}
	}
	if r.holds = upTo < own; upTo <= r.begin.index {
		return
	}
	r.begin = cut{index: upTo, at: r.before(upTo).at}
	r.cuts = slices.DeleteFunc(r.cuts, func(c cut) bool { return c.index <= upTo })
	if err := g.engine.batch().Compact(g.log, upTo); err != nil {
		g.engine.Remove(g, err)
	}
}

// followersBefore returns the running followers that can go on with this log, but have not reached an
// index. Match is the index after which each of them needs it.
func (g *Group) followersBefore(index uint64) (lagging []raft.PeerStatus) {
	if !g.leader.isSelf || g.engine.full != nil {
		return nil
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.State != progress.Replicate {
			p.Match = max(p.Match, p.Next-1, p.PendingSnapshot)
		}
		if p.ID != g.engine.self && p.Match >= g.retention.begin.index && p.Match < index && g.hears(p.ID) {
			lagging = append(lagging, p)
		}
	})
	return lagging
}
