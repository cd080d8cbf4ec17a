package program

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// diskFailure is the first failed operation of a process, and what has become of it.
type diskFailure struct {
	process *process
	op      diskOp
	site    site
	err     error
	fatal   bool
	at      time.Duration
	// snapshot is the value of process.snapshot at that time.
	snapshot uint64
	// urgent is set if the next write might repair a loss. The power is then cut as soon as the member relies on the data.
	urgent bool

	// acked is set if the process has acknowledged a write afterwards.
	acked atomic.Bool
	// repeated is set if the same operation has succeeded afterwards. For a sync, no write to the file must come between.
	repeated atomic.Bool
	written  atomic.Bool
	// superseded is set if work such as a compaction has passed the same site again.
	superseded atomic.Bool
	// cut is the first power failure after a failed sync.
	cut atomic.Pointer[powerCut]
}

// powerCut describes a server just before it has lost power.
type powerCut struct {
	process *process
	files   *memfs.FS
	opened  []string
}

func (p *process) noteFailure(op diskOp, at site, err error, fatal bool) *diskFailure {
	s, r := p.server, p.server.run
	f := &diskFailure{process: p, op: op, site: at, err: err, fatal: fatal, at: r.clock.now(), snapshot: p.snapshot.Load()}
	when := at.occasion
	f.urgent = when == inVote || when == inSnapshot || when == inReady && r.clock.noise(sourceDisk, s.id)%4 > 0
	p.failure.Store(f)
	r.note("%s", strings.TrimSpace(fmt.Sprintf("%s fails with %q on member %d %s", f.what(), err, s.name(), when)))
	r.journal.count(func(c *Coverage) { c.DiskFailures++ })
	return f
}

func (f *diskFailure) what() use {
	return use{kind: f.op.kind, file: f.process.server.relative(f.op.name)}
}

// follow takes note of a later operation of the same process, which succeeds. f may be nil.
func (f *diskFailure) follow(op diskOp, at site) {
	if f == nil {
		return
	}
	if at == f.site && at.occasion == otherwise {
		f.superseded.Store(true)
	}
	switch {
	case op.name != f.op.name:
	case op.kind == f.op.kind && op.offset == f.op.offset && !f.written.Load():
		f.repeated.Store(true)
	case op.kind == memfs.Write && f.op.kind == memfs.Sync:
		f.written.Store(true)
	}
}

// followFailure takes note of an event of a process that may have had a failure.
func (p *process) followFailure(e watch.Event) {
	if f := p.failure.Load(); f != nil && e.Kind >= watch.AcksSnapshot {
		f.acked.Store(true)
		if f.urgent {
			p.crash(powerLost, afterAck)
		}
	}
}

// beforePowerCut keeps the evidence that a power failure would destroy.
func (p *process) beforePowerCut(files *memfs.FS) {
	f := p.server.run.sabotage.latest()
	if f != nil && f.process.server == p.server && f.op.kind == memfs.Sync && f.cut.Load() == nil {
		f.cut.Store(&powerCut{process: p, files: files.Clone(), opened: p.faulty.opened()})
	}
}

// wentOn reports whether the process has continued its work after the error.
func (f *diskFailure) wentOn() bool {
	return f.acked.Load() || !f.fatal && !f.process.gaveUp.Load()
}

// cause returns the rule that the member has broken if it has lost data, and how. The rule is empty if there is no such sign.
func (f *diskFailure) cause() (rule.Rule, string) {
	cut := f.cut.Load()
	switch isLost := cut != nil && hasDroppedData(cut.files, cut.opened); {
	case isLost && cut.process != f.process:
		return rule.SyncAtStart, "a later process read the data of that failed sync, and did not write it again"
	case isLost && f.repeated.Load():
		return rule.NeverRetrySync, "the same process synced again and went on, but did not write the data again"
	case isLost:
		return rule.CheckDiskErrors, "the same process went on, and did not write the data again"
	case !f.wentOn():
		return "", "that process had ended"
	case f.op.kind == memfs.Sync || f.op.kind == memfs.Remove || f.repeated.Load():
		return "", "the same process went on"
	}
	return rule.CheckDiskErrors, "the same process went on, and did not repeat that operation"
}

// describe returns a text that can follow "on member 2, ".
func (f *diskFailure) describe(sequel string) string {
	return fmt.Sprintf("%s had failed at %.3fs with %q; %s", f.what(), f.at.Seconds(), f.err, sequel)
}

func (f *diskFailure) suspect(broken rule.Rule, sequel string) []rule.Finding {
	return []rule.Finding{broken.Findingf("on member %d, %s", f.process.server.name(), f.describe(sequel))}
}

// failuresBefore returns the failures from the beginning of an episode up to a time in it, the latest first.
func (r *run) failuresBefore(at time.Duration) []*diskFailure {
	r.sabotage.mu.Lock()
	failures := slices.Clone(r.sabotage.failures)
	r.sabotage.mu.Unlock()
	began := r.journal.episodeBegan(at)
	slices.Reverse(failures)
	return slices.DeleteFunc(failures, func(f *diskFailure) bool { return f.at < began || f.at > at })
}

// lossRules are those by which Watch reports that a Storage lacks what it should have.
var lossRules = []rule.Rule{rule.KeepAcknowledged, rule.SyncAtStart, rule.SyncBeforeAck, rule.WriteBeforeAck, rule.WriteOrder, rule.ReadBack}

// blameDisk adds to a finding what a failed operation of a disk has to do with it.
func (r *run) blameDisk(found rule.Finding, suspects []rule.Finding) (rule.Finding, []rule.Finding) {
	failures := r.failuresBefore(r.clock.now())
	i := slices.IndexFunc(failures, func(f *diskFailure) bool {
		return strings.HasPrefix(found.Text, fmt.Sprintf("member %d ", f.process.server.name()))
	})
	if i < 0 {
		return found, slices.Concat(r.suspectFailures(found, failures), suspects)
	}
	f := failures[i]
	broken, sequel := f.cause()
	// A correct program may go on after an error in other work, such as a compaction. Then the loss has another cause.
	isCertain := f.op.kind == memfs.Sync || f.site.occasion != otherwise
	if broken != "" && (!isCertain || !slices.Contains(lossRules, found.Rule)) {
		return found, slices.Concat(f.suspect(broken, sequel), suspects)
	}
	if broken != "" {
		found.Rule, found.Fix = broken, ""
	}
	found.Text += "\n  Before that, " + f.describe(sequel)
	return found, suspects
}

// suspectFailures explains a finding that is about the cluster, or about another member.
func (r *run) suspectFailures(found rule.Finding, failures []*diskFailure) []rule.Finding {
	if len(failures) == 0 || !failures[0].process.Crashed() || found.Rule != rule.Recovery && found.Rule != rule.SameCommittedEntries {
		return nil
	}
	if broken, sequel := failures[0].cause(); broken != "" {
		return failures[0].suspect(broken, sequel)
	}
	return nil
}

// suspectIdleProcess explains a lack of progress.
func (r *run) suspectIdleProcess() []rule.Finding {
	if f := r.sabotage.latest(); f != nil && !f.process.Crashed() {
		return f.suspect(rule.StopOrRecover, "the same process still runs, and has not called Server.Fail, so a part of it may have stopped working")
	}
	return nil
}

// suspectLostData explains a wrong answer of a member.
func (r *run) suspectLostData(member uint64, at time.Duration) []rule.Finding {
	for _, f := range r.failuresBefore(at) {
		if broken, sequel := f.cause(); broken != "" && f.process.server.name() == member {
			return f.suspect(broken, sequel)
		}
	}
	return nil
}
