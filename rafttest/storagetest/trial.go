package storagetest

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/rule"
)

// crashKind says which data a crash drops.
type crashKind string

const (
	kill         crashKind = "a crash"
	powerFailure crashKind = "a power failure"
)

// method returns the store's method for this kind of crash, and its name. It is nil if there is none.
func (k crashKind) method(s Store) (name string, crash func() (Store, error)) {
	if p, ok := s.(PowerLoser); ok {
		if k == powerFailure {
			return "LosePower()", p.LosePower
		}
		if _, ok := s.(Reopener); !ok {
			return "Restart()", p.Restart
		}
	}
	if r, ok := s.(Reopener); ok && k == kill {
		return "Reopen()", r.Reopen
	}
	return "", nil
}

// trial takes one store through calls and crashes, and checks it after each crash.
type trial struct {
	*subject
	t     testing.TB
	store Store // nil during a crash
	saved saved
	// snapIndex is the index of the store's snapshot, and compacted that of its last removed entry.
	snapIndex, compacted uint64
	// lost is the rule that a loss of data would break now.
	lost rule.Rule
	// keepPower turns power failures into plain crashes. See mayHaveFailedSync.
	keepPower bool
	// overwrote is set if the last call was an overwrite.
	overwrote bool
	// hint names a likely cause of a failure, if the test aims at one.
	hint     string
	timeline []string
}

// do makes a call that must succeed.
func (tr *trial) do(c call) {
	tr.timeline = append(tr.timeline, c.String())
	tr.overwrote = tr.saved.isOverwrite(c)
	if err := c.invoke(tr.store); err != nil {
		tr.require(breach(tr.lost, "a valid call fails: %v", err))
	}
	c.record(tr)
	got := tr.read(rule.ReadBack)
	tr.require(tr.saved.check(got, rule.ReadBack))
	if _, ok := c.(createSnapshot); ok && tr.keepsData {
		tr.createdData[got.snapIndex()] = bytes.Clone(got.snap.GetData())
	}
}

// crash crashes the store between two calls.
func (tr *trial) crash(kind crashKind) {
	got := tr.reopen(kind, tr.lost)
	// After a power failure or a torn write, surplus entries point to a missing sync or repair instead.
	if kind == kill && tr.lost == rule.KeepAcknowledged && got.extends(tr.saved.entryLog) {
		tr.require(breach(rule.ReadBack, "the log ends at %d, but the saved log ends at %d: remove replaced entries from the disk too",
			got.last(), tr.saved.last()))
	}
	tr.require(tr.saved.check(got, tr.lost))
	tr.checkStateMachine(got)
}

// crashInside crashes the store after some steps of a call. It reports whether the call has failed.
func (tr *trial) crashInside(c call, steps int, kind crashKind) (interrupted bool) {
	s, ok := tr.store.(Interrupter)
	if !ok {
		tr.t.Skipf("not checked: the reopened store, a %T, does not implement Interrupter", tr.store)
	}
	before := tr.read(rule.ReadBack).String()
	tr.overwrote = tr.saved.isOverwrite(c)
	s.FailAfter(steps)
	err := catch(func() error { return c.invoke(s) })
	tr.timeline = append(tr.timeline, fmt.Sprintf("FailAfter(%d)", steps), fmt.Sprintf("%v = %v", c, err))
	if w, isSave := c.(write); isSave && err != nil {
		tr.recoverTorn(w, kind)
	} else {
		c.record(tr)
		tr.crash(kind)
	}
	tr.noteDirectory(err)
	if kind == kill && tr.mayHaveFailedSync(err, tr.read(tr.lost).String() != before) {
		tr.keepPower = true
	}
	return err != nil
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
		tr.t.Skipf("not checked: the reopened store, a %T, has no method for %s", tr.store, kind)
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
	got := tr.read(unreadable)
	tr.timeline[len(tr.timeline)-1] += " leaves " + got.String()
	tr.snapIndex = got.snapIndex()
	tr.compacted = got.start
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

func (tr *trial) read(unreadable rule.Rule) (got state) {
	err := catch(func() (err error) {
		got, err = readState(tr.store)
		return err
	})
	if err != nil {
		tr.require(breach(unreadable, "%v", err))
	}
	return got
}

// checkStateMachine checks the data and the configuration from which a state machine would restart.
func (tr *trial) checkStateMachine(got state) {
	index := got.snapIndex()
	// The adapter chooses the data of CreateSnapshot, perhaps anew each time. So only a lost end counts.
	data := got.snap.GetData()
	if had := tr.createdData[index]; index > tr.saved.start && len(data) < len(had) && bytes.HasPrefix(had, data) {
		tr.require(breach(tr.lost, "the snapshot at %d has the Data %s, but was created with %s", index, briefData(data), briefData(had)))
	}
	if equalOrEmpty(got.conf, got.snap.GetMetadata().GetConfState()) {
		return
	}
	// A state machine on disk need not be at the index of the snapshot.
	if s, ok := tr.store.(raft.AppliedStorage); ok {
		applied, err := s.AppliedIndex()
		if err == nil && applied != index {
			return
		}
	}
	tr.require(breach(rule.SnapshotMatchesIndex, "InitialState returns the ConfState {%v}, but the snapshot at %d has {%v}",
		got.conf, index, got.snap.GetMetadata().GetConfState()))
}

// shownCalls is the number of calls that a failure lists.
const shownCalls = 10

// require fails the test if there is a finding.
func (tr *trial) require(f *rule.Finding) {
	if f != nil {
		if tr.hint != "" {
			f.Text += "\n  " + tr.hint
		}
		calls := tr.timeline[max(0, len(tr.timeline)-shownCalls):]
		tr.t.Fatalf("%v\n  The last calls:\n    %s\n  See %s", f, strings.Join(calls, "\n    "), rule.Manual)
	}
}

// catch turns a panic into an error. Many stores panic if their disk fails.
func catch(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}
