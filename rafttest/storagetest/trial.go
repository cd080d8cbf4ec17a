package storagetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/raft/raft/rafttest/internal/rule"
)

// crashKind says which data a crash drops.
type crashKind string

const (
	kill         crashKind = "a crash"
	restart      crashKind = "a restart" // like kill, but certain to keep unsynced data, which Reopen may drop
	powerFailure crashKind = "a power failure"
)

// method returns the store's method for this kind of crash, and its name. It is nil if there is none.
func (k crashKind) method(s Store) (name string, crash func() (Store, error)) {
	if p, ok := s.(PowerLoser); ok {
		if k == powerFailure {
			return "LosePower()", p.LosePower
		}
		if _, ok := s.(Reopener); !ok || k == restart {
			return "Restart()", p.Restart
		}
	}
	if r, ok := s.(Reopener); ok && k == kill {
		return "Reopen()", r.Reopen
	}
	return "", nil
}

// tester is what testing.T and rapid.T have in common.
type tester interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
}

// trial takes one store through calls and crashes, and checks it after each.
type trial struct {
	*subject
	t     tester
	store Store // nil during a crash, and after a panic
	saved saved
	// The next CreateSnapshot must be beyond snapIndex, and the next Compact beyond compacted.
	snapIndex, compacted uint64
	// start is FirstIndex()-1 at the last read, and openedAt when the store was opened.
	start, openedAt uint64
	// maySnapshot is set once any call has passed a snapshot, or asked for one.
	maySnapshot bool
	// crashed is set by the first crash.
	crashed bool
	// lost is the rule that a loss of data would break now.
	lost rule.Rule
	// keepPower turns power failures into plain crashes. See mayHaveFailedSync.
	keepPower bool
	// overwrote is set if the last call was an overwrite.
	overwrote bool
	// ignoredError is set if a step has failed, but all calls have returned nil. That explains any later finding.
	ignoredError bool
	// hint names a likely cause of a failure, if the test aims at one.
	hint     string
	timeline []string
}

// do makes a call that must succeed.
func (tr *trial) do(c call) {
	tr.invoke(c)
	c.record(tr)
	got := tr.read(rule.ReadBack, concernsSnapshot(c))
	tr.check(got)
	if concernsSnapshot(c) && tr.keepsData {
		tr.createdData[got.snapIndex()] = bytes.Clone(got.snap.GetData())
	}
}

// check compares the state of a running store with the saved data.
func (tr *trial) check(got state) {
	if tr.loadsOnce {
		got.hard = tr.saved.hard
	}
	tr.require(tr.saved.check(got, rule.ReadBack))
	if !tr.loadsOnce {
		tr.require(tr.saved.checkRunningConf(got))
	}
	tr.saved.accept(got)
	tr.checkCompactedReads(got)
}

// invoke is do without the checks of the result.
func (tr *trial) invoke(c call) {
	tr.timeline = append(tr.timeline, c.String())
	tr.begin(c)
	broken := rule.ReadBack
	if tr.crashed {
		broken = tr.lost
	}
	tr.must(broken, func() error {
		if err := c.invoke(tr.store); err != nil {
			return fmt.Errorf("the store returns an error for a valid call: %w", err)
		}
		return nil
	})
}

// begin notes what a call may leave behind, even if it fails.
func (tr *trial) begin(c call) {
	tr.overwrote = tr.saved.isOverwrite(c)
	tr.maySnapshot = tr.maySnapshot || concernsSnapshot(c)
}

func concernsSnapshot(c call) bool {
	switch c := c.(type) {
	case write:
		return c.snap != nil
	case unsyncedWrite:
		return c.snap != nil
	}
	return true
}

// crashIfSupported ends the process, if the store can simulate that.
func (tr *trial) crashIfSupported() {
	if _, crash := kill.method(tr.store); crash != nil {
		tr.crash(kill)
	}
}

// crash crashes the store between two calls.
func (tr *trial) crash(kind crashKind) {
	got := tr.reopen(kind, tr.lost)
	// After a power failure or a torn write, surplus entries point to a missing sync or repair instead.
	if kind == kill && tr.lost == rule.KeepAcknowledged && got.extends(tr.saved.entryLog) {
		tr.require(breach(rule.ReadBack, "the log ends at index %d, but the saved log ends at index %d: remove replaced entries from the disk too",
			got.last(), tr.saved.last()))
	}
	tr.require(tr.saved.check(got, tr.lost))
	tr.checkStateMachine(got)
}

// crashInside crashes the store after some steps of a call. It reports whether the call has failed.
func (tr *trial) crashInside(c call, steps int, kind crashKind) (interrupted bool) {
	s, ok := tr.store.(Interrupter)
	if !ok {
		tr.t.Skipf("not checked (not a failure): the reopened store, a %T, does not implement Interrupter; let Reopen, "+
			"Restart and LosePower return the same type as the function that you pass to Run", tr.store)
	}
	tr.begin(c) // so that both reads ask for the snapshot alike
	before := tr.read(rule.ReadBack, true).String()
	s.FailAfter(steps)
	tr.timeline = append(tr.timeline, fmt.Sprintf("FailAfter(%d)", steps))
	err := tr.attempt(c)
	tr.crashAfter(c, err, kind)
	tr.noteDirectory(err)
	if kind == kill && tr.mayHaveFailedSync(err, tr.read(tr.lost, true).String() != before) {
		tr.keepPower = true
	}
	return err != nil
}

// attempt makes a call that may fail or panic.
func (tr *trial) attempt(c call) error {
	tr.begin(c)
	err := catch(func() error { return c.invoke(tr.store) })
	tr.timeline = append(tr.timeline, fmt.Sprintf("%v = %v", c, err))
	return err
}

// crashAfter crashes the store after an attempt, which has returned err.
func (tr *trial) crashAfter(c call, err error, kind crashKind) {
	if w, isSave := c.(write); isSave && err != nil {
		tr.recoverTorn(w, kind)
		return
	}
	c.record(tr)
	tr.crash(kind)
}

// recoverTorn crashes the store after a failed Save. The parts that survive count as saved from then on.
func (tr *trial) recoverTorn(w write, kind crashKind) {
	got := tr.reopen(kind, rule.WriteOrder)
	left, finding := tr.saved.afterTorn(w, got)
	tr.require(finding)
	tr.saved = left
	tr.checkStateMachine(got)
}

// reopen returns the state after a crash. A store that cannot be read breaks the given rule.
func (tr *trial) reopen(kind crashKind, unreadable rule.Rule) state {
	if tr.keepPower {
		kind = kill
	}
	name, crash := kind.method(tr.store)
	if crash == nil {
		tr.t.Skipf("not checked (not a failure): the reopened store, a %T, has no method to simulate %s; let Reopen, "+
			"Restart and LosePower return the same type as the function that you pass to Run", tr.store, kind)
	}
	tr.timeline = append(tr.timeline, name)
	tr.store = nil
	var next Store
	err := catch(func() (err error) {
		next, err = crash()
		return err
	})
	if err != nil {
		tr.require(breach(rule.Recovery, "the store does not open after %s: %v\n  Fix: %s", kind, err, tr.recoveryFix()))
	}
	tr.store = next
	tr.crashed = true
	got := tr.read(unreadable, true)
	tr.timeline[len(tr.timeline)-1] += " leaves " + got.String()
	tr.saved.forgetUndone(got, tr.runsAhead)
	tr.snapIndex = max(got.snapIndex(), got.start, tr.saved.lastGiven().GetIndex())
	tr.compacted = got.start
	tr.openedAt = got.start
	return got
}

// recoveryFix returns the advice for a store that does not open after its last call.
func (tr *trial) recoveryFix() string {
	if tr.overwrote {
		return "Remove replaced entries from the end: delete later segments, newest first, and sync the directory after each. " +
			"Then truncate and sync the file that remains, and only then append."
	}
	return "Cut off a torn last write, and ignore unfinished files. Sync a file before you rename it or refer to it."
}

// read returns the store's state. changed says whether the snapshot may have changed since the last read.
//
// The store may work in the background. So the snapshot is read after the log, which it must cover,
// and before the ConfState, which must not be older.
func (tr *trial) read(unreadable rule.Rule, changed bool) (got state) {
	tr.must(unreadable, func() (err error) {
		if got.entryLog, err = readLog(tr.store); err != nil {
			return err
		}
		if got.asked = tr.asksSnapshot(got.start, changed); got.asked {
			if got.snap, got.stale, err = awaitSnapshot(tr.store, got.start, tr.patience); err != nil {
				return err
			}
		}
		return got.readInitialState(tr.store)
	})
	if got.asked && got.snapIndex() < got.start {
		tr.patience = shortPatience
	}
	tr.start = got.start
	return got
}

// asksSnapshot reports whether to call Snapshot of a store whose log begins after start. The core needs a
// snapshot only if entries are compacted. But a program also loads a stored snapshot when it starts.
func (tr *trial) asksSnapshot(start uint64, changed bool) bool {
	if tr.onDemand { // each call may start a costly job
		return start > 0 && (changed || start != tr.start)
	}
	return start > 0 || tr.maySnapshot
}

// checkStateMachine checks the data and the configuration from which a state machine would restart.
func (tr *trial) checkStateMachine(got state) {
	index := got.snapIndex()
	// The adapter chooses the data of CreateSnapshot, perhaps anew each time. So only a lost end counts.
	data := got.snap.GetData()
	if had := tr.createdData[index]; index > tr.saved.start && len(data) < len(had) && bytes.HasPrefix(had, data) {
		tr.require(breach(tr.lost, "the snapshot at index %d has the Data %s, but was created with %s", index, briefData(data), briefData(had)))
	}
	if commit := max(got.hard.GetCommit(), got.start); got.applied > commit {
		tr.require(breach(rule.WriteOrder, "AppliedIndex is %d, but the commit index is only %d", got.applied, commit))
	}
	tr.require(tr.saved.checkConfAtStart(got))
	tr.saved.accept(got)
}

// shownCalls is the number of calls that a failure lists.
const shownCalls = 10

// require fails the test if there is a finding.
func (tr *trial) require(f *rule.Finding) {
	if f != nil {
		if tr.ignoredError {
			finding, _, _ := strings.Cut(f.Text, "\n") // its own advice does not apply
			f = breach(rule.CheckDiskErrors, "the test made a disk operation fail, but your store returned no error, and now %s", finding)
		}
		if tr.hint != "" {
			f.Text += "\n  " + tr.hint
		}
		calls := tr.timeline[max(0, len(tr.timeline)-shownCalls):]
		tr.t.Fatalf("%v\n  The test's last calls to your store:\n    %s\n  See %s", f, strings.Join(calls, "\n    "), rule.Manual)
	}
}

// must calls the store in f. An error or a panic breaks the given rule.
func (tr *trial) must(broken rule.Rule, f func() error) {
	err := catch(f)
	if errors.Is(err, errPanic) {
		tr.store = nil // it may still hold its mutex, so Close could hang
	}
	if err != nil {
		tr.require(breach(broken, "%v", err))
	}
}

func (tr *trial) close() {
	if c, ok := tr.store.(io.Closer); ok {
		if err := catch(c.Close); err != nil {
			tr.t.Errorf("the store's Close fails: %v; your store must close without an error at the end of each test", err)
		}
	}
}

var errPanic = errors.New("panic")

// catch turns a panic into an error. Many stores panic if their disk fails.
func catch(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w in %s: %v", errPanic, panicSite(), p)
		}
	}()
	return f()
}

// panicSite returns the place of the panic from which the caller recovers.
func panicSite() string {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	for {
		frame, more := frames.Next()
		if !more || !strings.HasPrefix(frame.Function, "runtime.") {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}
