package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/progress"
)

// One rule says how much log a member keeps:
//   - Each member keeps the log since its older snapshot, for its own restart.
//   - A leader also keeps what a follower still needs, if that follower runs. That is the log
//     after the follower's last entry, or after the snapshot that it is receiving.
//   - But it keeps at most retention.mostRetained bytes for a follower. Beyond that, a new snapshot is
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
	cuts  []cut  // the later points at which a snapshot was saved, ascending
	total int64  // the size of the log up to the last entry that was given to the state machine
	state int64  // the size of the latest snapshot that holds the state, or 0
	held  []need // the followers that catch up, and for which the log is kept
}

// need says that a follower needs the log after an index.
type need struct{ id, index uint64 }

// holdTicks is how long a leader goes on keeping log for a follower that has fallen silent. A short
// outage must not make a long transfer worthless.
const holdTicks = 20 * ElectionTicks

func (r *retention) busy() bool { return len(r.held) > 0 }

// offered is called when a follower is offered the snapshot at an index.
func (r *retention) offered(id, index uint64) {
	r.held = append(slices.DeleteFunc(r.held, func(n need) bool { return n.id == id }), need{id: id, index: index})
}

// needsSnapshot reports whether a follower goes on with the snapshot at this index.
func (r *retention) needsSnapshot(index uint64) bool {
	return slices.ContainsFunc(r.held, func(n need) bool { return n.index == index })
}

// cut is a place in the log, and the size of the log up to there.
type cut struct {
	index uint64
	at    int64
}

func (r *retention) grow(bytes int) { r.total += int64(bytes) }

// saved is called when a snapshot of this member is durable.
func (r *retention) saved(info *base.SnapshotInfo) {
	if !info.Stateless {
		r.state = info.Size
	} else if info.State > 0 {
		r.state = info.State
	}
	if info.Index > r.begin.index {
		r.cuts = append(r.cuts, cut{index: info.Index, at: info.LogBytes})
	}
}

// replaced is called when a received snapshot replaces the log.
func (r *retention) replaced(info *base.SnapshotInfo) {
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
func (r *retention) mostRetained(n *node, s *snapshots) int64 {
	e, interval := n.engine, s.interval
	if s.frugal != nil && e.hasLess(littleRoom) {
		return max(littleRoom, 3*s.frugalInterval(e, frugalBytes))
	}
	return max(e.snapshotInterval(e.cfg.LeastRetained), retainedIntervals*e.snapshotInterval(interval)) + retainedStates*r.state
}

// cutLog removes the part of the log up to an index that no lagging follower needs.
func (r *retention) cutLog(n *node, s *snapshots, upTo uint64, lagging []need) {
	r.held = nil
	for _, f := range lagging {
		from := r.before(f.index)
		if most := r.mostRetained(n, s); r.total-from.at <= most {
			upTo = min(upTo, from.index)
			r.held = append(r.held, f)
		} else {
			n.logger.Warn("a member falls too far behind, and will get a new snapshot: "+
				"its link or its disk is slower than the writes that the leader accepts",
				"id", f.id, "behind_bytes", r.total-from.at, "most", most)
			s.abortTransfer(n, f.id)
		}
	}
	if upTo <= r.begin.index {
		return
	}
	r.begin = cut{index: upTo, at: r.before(upTo).at}
	r.cuts = slices.DeleteFunc(r.cuts, func(c cut) bool { return c.index <= upTo })
	if err := n.engine.batch().Compact(n.log, upTo); err != nil {
		n.engine.Remove(n.group, err)
	}
}

// needsBefore returns the needs of the running followers that can go on with this log, but have not
// reached an index, or still wait for a snapshot.
func (r *retention) needsBefore(n *node, index uint64, heard *heard, hears func(id uint64) bool) (needs []need) {
	e := n.engine
	if !n.leader.isSelf || e.full != nil {
		return nil
	}
	n.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID == e.self || e.hostOf(p.ID).Full {
			return // a full disk takes no entries, whatever is kept
		}
		f := need{id: p.ID, index: p.Match}
		// After a broken connection, a follower may lack the entries that were sent before its probe.
		if mayGoOn := p.Match != 0 && p.Match >= r.begin.index; p.State != progress.Replicate && !mayGoOn {
			f.index = max(p.Match, p.Next-1, p.PendingSnapshot)
		}
		runs := hears(p.ID) && (e.neighbour[p.ID] == nil || !e.neighbour[p.ID].cutOff)
		lags := f.index < index
		if i := slices.IndexFunc(r.held, func(before need) bool { return before.id == p.ID }); i >= 0 {
			at, ever := heard.get(p.ID)
			runs = ever && e.now < at+holdTicks
			lags = lags || p.State != progress.Replicate
			if f.index < r.begin.index {
				f = r.held[i] // its transfer was interrupted, and may go on
			}
		}
		if runs && lags && f.index >= r.begin.index {
			needs = append(needs, f)
		}
	})
	return needs
}
