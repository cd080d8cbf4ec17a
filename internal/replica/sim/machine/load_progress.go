package machine

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the rule of progress under load. It follows docs/program/calls.md#overload, and judges each minute:
//
//   - Most users are served if their timeout is as long as the manual advises, and the cluster is settled.
//   - An import in a settled cluster keeps the state machines busy for most of the time.
//   - On a quick disk, its batches stay short, because a user who arrives has to wait for one.
//
// Besides, a member that lags catches up, whatever the load. And no command waits for a needless Commit: see
// simhost.Member.NeedlessCommit.

const (
	// tripTime is the longest time from a proposal until the member has heard of its commit, and has stored the entry.
	tripTime = 200 * time.Millisecond
	// The manual lets some calls time out whenever an overload starts, or a Commit is beyond its 99th percentile.
	// So a minute is bad only if it exceeds both these limits.
	mostFailedPercent, mostFailedCalls = 10, 5
	// The manual promises no share of the capacity if Commit is slow. Up to quickCommit, it is not.
	leastBusyPercent, quickCommit = 50, 20 * time.Millisecond
	// A member has a minute to catch up, and catchUpFactor times the work that it lacks. An import yields a quarter of the time.
	catchUpFactor = 6
)

// conditions are the present settings of the load.
type conditions struct {
	users, importers machineEvent
	timeout          int
	commit, meanWork time.Duration
	deferred         bool
	spread           int
	// These are the shortest and the longest time of eventCommits so far.
	quickest, slowest time.Duration
}

func (c *conditions) set(e machineEvent) {
	switch e.what {
	case eventUsers:
		c.users = e
	case eventImport:
		c.importers = e
	case eventTimeout:
		c.timeout = e.length
	case eventCommits:
		c.commit = time.Duration(e.other) * time.Millisecond
		if c.slowest == 0 {
			c.quickest = c.commit
		}
		c.quickest, c.slowest = min(c.quickest, c.commit), max(c.slowest, c.commit)
	case eventWork:
		c.meanWork, c.deferred, c.spread = time.Duration(e.other)*time.Millisecond, e.member == 1, e.length
	}
}

func (c *conditions) drawWork(rng *rand.Rand) time.Duration {
	switch {
	case c.spread == exponentialWork:
		return time.Duration(rng.ExpFloat64() * float64(c.meanWork))
	case c.spread == rarelyDearWork && rng.IntN(dearOneIn) == 0:
		return dearOneIn * c.meanWork / 2
	case c.spread == rarelyDearWork:
		return dearOneIn * c.meanWork / (2 * (dearOneIn - 1))
	}
	return c.meanWork
}

// dearWork returns about the 99th percentile of drawWork.
func (c *conditions) dearWork() time.Duration {
	return c.meanWork * [workSpreads]time.Duration{evenWork: 10, exponentialWork: 46, rarelyDearWork: 10 * dearOneIn / 2}[c.spread] / 10
}

// leastTimeout returns the steps that the manual advises for a user, with or without an import.
// A Commit counts with the work of one command. How many more it takes is up to the member.
func (c *conditions) leastTimeout(imports bool) int {
	commit := c.slowest + time.Duration(c.users.other)*userWork
	latency := tripTime + 2*commit
	if imports {
		commit += c.dearWork()
		latency = 50*time.Millisecond + tripTime + 13*commit
	}
	least := latency * 3 / 2
	if varies := c.slowest > c.quickest || imports && c.spread != evenWork; varies {
		least = max(least, 20*commit)
	}
	return int(least / stepLength)
}

// longestBatch returns the most work that the batches of an import may have on average. That is the window of patient
// callers in package admission, and as many commands as the manual lets a user wait for.
func (c *conditions) longestBatch() time.Duration {
	return 200*time.Millisecond + 2*tripTime + 20*c.slowest + 13*c.meanWork
}

// loadProgress is the tally of the present minute.
type loadProgress struct {
	// The cluster cannot settle before the step disturbedUntil. It has been settled since settledAt, unless that is earlier.
	disturbedUntil, settledAt int
	// All members must have caught up at some step before caughtUpBy.
	caughtUpBy int
	// imported: there has been an import, so members may have learned of its costs.
	imported       bool
	judged, failed int
	lastErr        error
	// importSteps counts the settled steps of an import, and importWork is what its calls have got done in them.
	importSteps int
	importWork  time.Duration
	// importCommits counts the calls of Commit in those steps, on the member that gets the import.
	importCommits int
}

func (p *loadProgress) isSettled() bool { return p.settledAt >= p.disturbedUntil }

// unsettle notes a fault that lasts for some steps, or the start of an overload.
func (r *loadRun) unsettle(steps int) {
	r.progress.disturbedUntil = max(r.progress.disturbedUntil, r.now+steps+progressSteps)
}

// hasSettled reports whether the calls from before the last disturbance have ended, and no member lags.
func (r *loadRun) hasSettled() bool {
	since := r.progress.disturbedUntil
	return r.now >= since && (len(r.pending) == 0 || r.pending[0].sent >= since) && r.allRun() && r.lag() == 0
}

func (r *loadRun) allRun() bool {
	return !slices.ContainsFunc(r.group.members, func(m *machineMember) bool { return m.sim == nil || m.host.powerIn >= 0 })
}

// lag returns the most entries that a member has not finished, although a client saw their effect a second ago.
func (r *loadRun) lag() (entries uint64) {
	const lagSteps = 100
	index := r.group.truth.highestAt(r.now - lagSteps)
	for _, m := range r.group.members {
		if m.sim != nil {
			entries = max(entries, index-min(index, m.sim.Finished()))
		}
	}
	return entries
}

// checkCatchUp keeps a member that lags for good from suspending the other rules.
func (r *loadRun) checkCatchUp() {
	p, lag := &r.progress, r.lag()
	if lag == 0 || r.now <= p.disturbedUntil || !r.allRun() {
		p.caughtUpBy = r.now + minuteSteps + int(catchUpFactor*time.Duration(lag)*r.meanWork/stepLength)
	} else if r.now >= p.caughtUpBy {
		r.failIn(r.group, simrule.Progress, "a member does not catch up under load: it still lags by %d entries", lag)
	}
}

// noteEnd counts a call that has ended.
func (r *loadRun) noteEnd(c *loadCall) {
	p := &r.progress
	isSettled := p.isSettled() && c.sent >= p.settledAt
	switch {
	case !c.isUser && c.err == nil && p.isSettled():
		p.importWork += c.command.(job).Work
	case c.isUser && isSettled && c.giveUp-c.sent >= r.leastTimeout(p.imported):
		p.judged++
		if c.err != nil {
			p.failed, p.lastErr = p.failed+1, c.err
		}
	}
}

func (r *loadRun) noteCommit(m *machineMember) {
	if r.progress.isSettled() && m == r.group.member(r.importers.member) {
		r.progress.importCommits++
	}
}

// checkProgress is called at each step.
func (r *loadRun) checkProgress() {
	p := &r.progress
	p.imported = p.imported || r.workers > 0
	if !p.isSettled() && r.hasSettled() {
		p.settledAt = r.now
	}
	r.checkCatchUp()
	if p.isSettled() && r.importers.other > 0 {
		p.importSteps++
	}
	for _, m := range r.group.members {
		if m.sim != nil && m.sim.NeedlessCommit() != nil {
			r.fail(simrule.Progress, "%v delays commands, although no deadline is at stake: %v", m, m.sim.NeedlessCommit())
		}
	}
	if r.now%minuteSteps != 0 {
		return
	}
	minute, busyPercent := r.now/minuteSteps, int(100*p.importWork/time.Minute)
	quickImport := p.importSteps == minuteSteps && r.meanWork > 0 && r.slowest <= quickCommit
	switch {
	case p.failed > mostFailedCalls && 100*p.failed > mostFailedPercent*p.judged:
		r.failIn(r.group, simrule.Progress, "in minute %d, %d of %d calls have failed, although their timeouts were long enough: %v",
			minute, p.failed, p.judged, p.lastErr)
	case quickImport && busyPercent < leastBusyPercent:
		r.failIn(r.group, simrule.Progress, "in minute %d, an import has used only %d %% of the state machine's time", minute, busyPercent)
	case quickImport && p.importCommits > 0 && p.importWork > time.Duration(p.importCommits)*r.longestBatch():
		r.failIn(r.group, simrule.Progress, "in minute %d, the batches of an import have taken %v on average, although the disk needs only %v",
			minute, (p.importWork / time.Duration(p.importCommits)).Round(time.Millisecond), r.slowest)
	}
	p.judged, p.failed, p.importSteps, p.importWork, p.importCommits = 0, 0, 0, 0, 0
}
