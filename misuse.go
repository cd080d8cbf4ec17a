package raft

import (
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/confchange"
	"github.com/raft/raft/raftpb"
)

// misuse lets a member notice mistakes of its caller, and log each kind once. It never affects the
// protocol.
type misuse struct {
	// owed are the configuration changes that were handed out, and wait for ApplyConfChange.
	owed confchange.Backlog
	// Without Config.Applied, a caller may restore a later state, and skip the entries up to it by
	// itself. replayedTo is then the commit index at start.
	replayedTo uint64
	// firstWrite recurs while the member cannot campaign because no write was ever acknowledged.
	firstWrite stall
	logged     mistakes
}

// mistakes is a set.
type mistakes uint8

const (
	missingApplyConfChange mistakes = 1 << iota
	misplacedApplyConfChange
	missingAdvance
)

// firstWriteReportedAfter is a multiple of ElectionTick. The core cannot see whether a write is
// still under way, so it waits far longer than a working disk needs for the few entries of
// Bootstrap.
const firstWriteReportedAfter = 40

func (m *misuse) isNeeded(now, applied uint64) bool {
	return !m.owed.Empty() || m.logged != 0 || applied < m.replayedTo || now < m.firstWrite.endsAt
}

// checksMisuse reports whether a mistake could be logged.
func (r *raft) checksMisuse() bool { return r.cfg.Logger != silent }

func (r *raft) ensureMisuse() *misuse { return &r.ensureStalls().misuse }

func (r *raft) logOnce(mistake mistakes, text string, attrs ...any) {
	if m := r.ensureMisuse(); m.logged&mistake == 0 {
		m.logged |= mistake
		r.logger().Error(text, attrs...)
	}
}

// noteReplay is called at start.
func (r *raft) noteReplay(cfg *Config) {
	if r.checksMisuse() && cfg.Applied == 0 && len(r.conf.Voters) > 0 && r.log.applied < r.log.committed {
		r.ensureMisuse().replayedTo = r.log.committed
	}
}

// noteOwedChanges is called when committed entries with a configuration change are handed out.
func (r *raft) noteOwedChanges(committed []*raftpb.Entry) {
	if !r.checksMisuse() {
		return
	}
	m := r.ensureMisuse()
	for _, e := range committed {
		if e.GetType() != raftpb.EntryNormal {
			m.owed.Add(e)
		}
	}
}

// checkChangeIsOwed is called before ApplyConfChange takes effect.
func (r *raft) checkChangeIsOwed(cc raftpb.ConfChangeI) {
	if !r.checksMisuse() {
		return
	}
	defer r.freeStalls()
	// A caller may give a member a fixed configuration before it begins to work.
	settingUp := r.clock.now == 0 && r.lead == None && r.log.applyingIndex == 0
	entry := r.ensureMisuse().owed.Take(cc)
	if entry == nil && !settingUp && r.wouldChangeConfig(cc) {
		r.logOnce(misplacedApplyConfChange, "ApplyConfChange was called without a committed change to apply, which can cause two leaders",
			"remedy", "use ProposeConfChange, and call ApplyConfChange for its entry in CommittedEntries, before Advance or AckApply",
			"change", raftpb.DescribeConfChange(cc), "applied", r.log.applied)
	}
}

// checkChangesAreApplied is called before the entries up to index count as applied.
func (r *raft) checkChangesAreApplied(index uint64) {
	if r.stalls == nil {
		return
	}
	m := &r.stalls.misuse
	for skipped := m.owed.TakeUpTo(index); skipped != nil; skipped = m.owed.TakeUpTo(index) {
		cc, err := raftpb.DecodeConfChange(skipped)
		if err == nil && skipped.GetIndex() > m.replayedTo && !r.maySkipChanges() && r.wouldChangeConfig(cc) {
			r.logOnce(missingApplyConfChange, "a configuration change was acknowledged without ApplyConfChange, so this member has the wrong voters",
				"remedy", "call ApplyConfChange for each EntryConfChange and EntryConfChangeV2 in CommittedEntries, before Advance or AckApply",
				"change", raftpb.DescribeConfChange(cc), "index", skipped.GetIndex())
		}
	}
}

// maySkipChanges reports whether a snapshot will replace the configuration, or the caller may leave
// changes out: see AppliedStorage.
func (r *raft) maySkipChanges() bool {
	_, edits := r.log.storage.(AppliedStorage)
	return r.restored != nil || edits && len(r.conf.Voters) > 0
}

func (r *raft) wouldChangeConfig(cc raftpb.ConfChangeI) bool {
	next, err := r.conf.Next(cc.AsV2())
	return err == nil && !proto.Equal(next.ConfState(), r.conf.ConfState())
}

// checkFirstWrite is called if a member without a vote hears no leader. After Bootstrap, it becomes
// a voter only when its first entries are durable and applied.
func (r *raft) checkFirstWrite(err error) {
	bootstrapping := r.log.durable == 0 && r.log.committed > 0 && r.log.snapshot == nil && r.log.lastID().term == 1
	if !bootstrapping || !r.checksMisuse() {
		return
	}
	if r.ensureMisuse().firstWrite.recur(err, r.clock.now, uint64(r.cfg.ElectionTick), firstWriteReportedAfter) {
		r.logOnce(missingAdvance, "this member cannot campaign, because its first Ready has not been acknowledged",
			"remedy", "save each Ready, and then call Advance, or AckAppend with its Mark; "+
				"if the application already does, check whether the disk hangs",
			"ticks", r.clock.now)
	}
}
