package raft

import (
	"cmp"
	"slices"

	"github.com/raft/raft/internal/core/quorum"
	"github.com/raft/raft/progress"
)

// A leader whose Fetch hangs still sends heartbeats, so no other member would replace it. It checks
// its fetches once in each election timeout. After maxStalledChecks, it logs an error, and hands
// over to another voter. See docs/core/slow-reads.md, "A read that hangs".
//
// A slow read looks the same, and a handover wastes it. Three rules protect it:
//   - A member doubles its limit after each term that it gives up. So if all disks are equally
//     slow, some leader waits long enough.
//   - A snapshot may take any time to build. The leader gives it up only if commits wait for it.
//   - A member that leads again when such a snapshot is ready sends it.

// maxHangs limits raft.hangs, so that no shift overflows.
const maxHangs = 20

// fetchWatch times the fetches of a leader. All times are numbers of checks.
type fetchWatch struct {
	// waits has at most one element for each Fetch.For.
	waits []fetchWait
	// limit is the age at which a Fetch hangs.
	limit int
	// tried is the target of the last handover, or None. A transfer blocks proposals, so the next
	// one waits until pause is 0.
	tried uint64
	pause int
}

type fetchWait struct {
	// follower is Fetch.For.
	follower uint64
	snapshot bool
	age      int
}

func (r *raft) newFetchWatch() *fetchWatch { return &fetchWatch{limit: maxStalledChecks << r.hangs} }

// watchFetch begins to time f. Package replica has its own rules.
func (r *raft) watchFetch(f Fetch) {
	if !r.cfg.BackgroundFetch || r.leader == nil {
		return
	}
	if r.leader.watch == nil {
		r.leader.watch = r.newFetchWatch()
	}
	w := r.leader.watch
	w.waits = slices.DeleteFunc(w.waits, func(earlier fetchWait) bool { return earlier.follower == f.For })
	w.waits = append(w.waits, fetchWait{follower: f.For, snapshot: f.wantsSnapshot()})
}

// hasEnded reports whether this leader no longer waits for a Fetch.
func (r *raft) hasEnded(w fetchWait) bool {
	if w.follower == None {
		return r.log.applying.orEmpty().fetch == Fetch{}
	}
	pr := r.leader.table.Get(w.follower)
	return pr == nil || !pr.Fetching
}

func (r *raft) checkFetches() {
	w := r.leader.watch
	if w != nil {
		w.waits = slices.DeleteFunc(w.waits, r.hasEnded)
	}
	if w == nil || len(w.waits) == 0 {
		r.leader.watch = nil
		if r.hangs > 0 && !r.followerMayNeedFetch() {
			r.hangs, r.hungFor = 0, None
		}
		return
	}
	hangs := false
	for i := range w.waits {
		wait := &w.waits[i]
		wait.age++
		if wait.age%maxStalledChecks == 0 {
			r.logLongFetch(*wait)
		}
		if !hangs && wait.age >= w.limit && r.justifiesHandover(*wait) {
			hangs, r.hungFor = true, wait.follower
		}
	}
	w.pause = max(0, w.pause-1)
	if hangs && w.pause == 0 && r.transfer.to() == None {
		r.handOver(w)
	}
}

// followerMayNeedFetch reports whether the follower whose read was too slow is not known to have reached the
// entries in memory. It may need that read again, even if it has not responded yet.
func (r *raft) followerMayNeedFetch() bool {
	pr := r.leader.table.Get(r.hungFor)
	return pr != nil && (pr.State != progress.Replicate || pr.Next < r.log.offset)
}

// wasOnlySlow reports whether res is a snapshot that this member gave up in an earlier term, and that the
// follower still needs. A snapshot holds only committed entries, so it is true in any term.
func (r *raft) wasOnlySlow(pr *progress.Progress, res FetchResult) bool {
	f := res.Fetch
	gaveUp := r.hangs > 0 && f.Term < r.term && f.wantsSnapshot()
	needed := pr.State != progress.Snapshot && pr.Next == f.Lo
	if !gaveUp || !needed {
		return false
	}
	_, err := r.log.snapshotOf(res)
	return err == nil
}

func (r *raft) logLongFetch(w fetchWait) {
	r.logger().Error("a read of this leader's Storage hangs, or is very slow", "term", r.term,
		"for", cmp.Or(w.follower, r.id), "snapshot", w.snapshot, "election_timeouts", w.age,
		"remedy", "check this member's disk; with a RawNode, also check that the application calls TakeFetches, "+
			"and passes each result to Fetched")
}

func (r *raft) justifiesHandover(w fetchWait) bool {
	if w.follower == None {
		return true
	}
	pr := r.leader.table.Get(w.follower)
	if !r.responds(pr) || !r.awaitsFetch(pr) {
		return false
	}
	return !w.snapshot || (!pr.Learner() && r.fetchesBlockCommits())
}

// responds reports whether a follower has responded within an election timeout.
func (r *raft) responds(pr *progress.Progress) bool {
	return pr.ID != r.id && r.clock.now-pr.HeardAt <= uint64(r.cfg.ElectionTick)
}

// awaitsFetch reports whether a follower gets no entries until a Fetch ends.
func (r *raft) awaitsFetch(pr *progress.Progress) bool { return pr.Fetching && pr.Next < r.log.offset }

// fetchesBlockCommits reports whether the members that can get new entries are no quorum.
func (r *raft) fetchesBlockCommits() bool {
	var served tally
	served.record(r.id, true)
	for i := range r.leader.table {
		pr := &r.leader.table[i]
		served.record(pr.ID, r.responds(pr) && !r.awaitsFetch(pr))
	}
	return r.outcome(&served) != quorum.VoteWon
}

// handOver lets another voter lead. If none can, this leader stays, because its read may still end.
func (r *raft) handOver(w *fetchWatch) {
	target := r.nextSuccessor(cmp.Or(w.tried, r.id))
	stepsDown := target == None && r.fetchesBlockCommits() && r.otherVoterMayWin()
	if target == None && !stepsDown {
		return
	}
	if w.tried == None {
		r.hangs = min(r.hangs+1, maxHangs)
	}
	if stepsDown {
		r.logger().Info("leader steps down: a read of its Storage hangs; check the disk", "term", r.term, "read_hangs", true)
		r.becomeFollower(r.term, None)
		r.clock.timeout = 2*r.cfg.ElectionTick - 1 // with the longest log, it would win again
		return
	}
	w.tried = target
	w.pause = maxStalledChecks
	_ = r.transferLeader(target) // it cannot fail for a voter
}

// nextSuccessor returns a voter that can get the whole log without a read, or None. It takes the
// ids in a circle, so that two members with bad disks do not hand over only to each other.
func (r *raft) nextSuccessor(after uint64) uint64 {
	first := None
	for i := range r.leader.table {
		pr := &r.leader.table[i]
		if !pr.Incoming || !r.responds(pr) || pr.State != progress.Replicate || pr.Next < r.log.offset {
			continue
		}
		if pr.ID > after {
			return pr.ID
		}
		first = cmp.Or(first, pr.ID)
	}
	return first
}

// otherVoterMayWin reports whether another voter may lack only uncommitted entries. A transfer to
// it would wait for those entries, but it may win an election without them.
func (r *raft) otherVoterMayWin() bool {
	return slices.ContainsFunc(r.leader.table, func(pr progress.Progress) bool {
		return pr.Incoming && r.responds(&pr) && pr.Next > r.log.committed
	})
}
