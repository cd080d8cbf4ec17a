package simhost

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/sim/calltable"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/wire"
)

// observedMachine asserts the table of calls, and records which commands the state machine has executed.
//
// A slow function of the runner is performed at one moment. But its function of Snapshot and its Sync count as running
// for all the simulated time since it was spawned, as they might on a goroutine.
type observedMachine struct {
	runner.AnyMachine
	ran   []executed
	at    uint64 // the index of the last call of At
	floor uint64 // the index of the state when it was last damaged
	disk  *Disk
	// failed: the disk has failed a call that leaves the state unusable, and no repair has begun since.
	failed bool
	// corruption is the last one that the table of calls was told of, or nil.
	corruption error
	// mayDiverge is MemberOptions.MayDiverge.
	mayDiverge bool
	// resumes is MemberOptions.Resumes. resumed: ResumeDamaged was called in the present run of tasks.
	resumes, resumed bool
	committed        uint64 // the index of the last Commit
	// synced is called after each Sync of a state machine that keeps its state on disk.
	synced func()
	// newResult returns a pointer to a variable for a result.
	newResult func() any
	// A command takes the time `cost`. It is executed at once, and the machine then counts as busy.
	now             func() time.Duration
	cost, busyUntil time.Duration
	// spendsTime: the machine itself advances busyUntil, and waits for that time (busy.go).
	spendsTime bool
	batches    batchChecker

	calls  *calltable.Checker
	misuse error // the first call that has broken the table
	// restores counts the calls of Restore. job is the slow function that is being performed, or nil.
	restores int
	job      *tidyJob
	// unwritten is set until the function of the latest Snapshot is called. The next slow function takes it over.
	unwritten *bool
}

// executed is a command that the state machine has executed. result points to its result.
type executed struct {
	index  uint64
	result any
}

func observe(machine runner.AnyMachine, newResult func() any, synced func()) *observedMachine {
	m := &observedMachine{AnyMachine: machine, newResult: newResult, synced: synced}
	m.calls = calltable.New(machine.Persistent() != nil, m.misused)
	return m
}

func (m *observedMachine) clock() time.Duration {
	if m.cost == 0 {
		return m.busyUntil
	}
	return max(m.now(), m.busyUntil)
}

// SetCost sets the time that each command takes.
func (m *Member) SetCost(d time.Duration) { m.observed.cost = d }

// IsBusy reports whether the time for the executed commands has yet to pass.
func (m *Member) IsBusy() bool {
	o := m.observed
	return (o.cost > 0 || o.spendsTime) && o.now() < o.busyUntil
}

func (m *observedMachine) misused(err error) { m.misuse = cmp.Or(m.misuse, err) }

func (m *observedMachine) At(index, term uint64) {
	m.calls.Begin(calltable.At)
	defer m.calls.End(calltable.At, nil)
	m.at = index
	m.AnyMachine.At(index, term)
}

func (m *observedMachine) Apply(command []byte, tag wire.Tag, result any) error {
	if result == nil { // no caller waits
		result = m.newResult()
	}
	err := m.calls.Do(calltable.Apply, func() error { return m.AnyMachine.Apply(command, tag, result) })
	if m.busyUntil = m.clock() + m.cost; err == nil {
		m.ran = append(m.ran, executed{index: m.at, result: result})
	}
	return err
}

func (m *observedMachine) Restore(r io.Reader) error {
	m.restores++
	if m.at < m.floor {
		m.misused(errors.New("a damaged state is replaced by an older one"))
	}
	return m.replace(calltable.Restore, func() error {
		m.disk.Dropped = false
		return m.AnyMachine.Restore(m.restoreTaint(r))
	})
}

func (m *observedMachine) Snapshot() (func(io.Writer) error, error) {
	write, err := m.calls.Take(func() (func(io.Writer) error, error) { return m.withTaint(m.AnyMachine.Snapshot()) })
	if write == nil {
		return nil, err
	}
	unwritten := new(true)
	m.unwritten = unwritten
	return func(w io.Writer) error { *unwritten = false; return write(w) }, err
}

// Digester writes each digest at once. A run has only one goroutine, so it would hang if Apply waited for that.
func (m *observedMachine) Digester() func() (func(io.Writer) error, error) {
	digest := m.AnyMachine.Digester()
	if digest == nil && m.mayDiverge {
		digest = emptyDigest
	} else if digest == nil {
		return nil
	}
	return func() (func(io.Writer) error, error) {
		return m.calls.Take(func() (func(io.Writer) error, error) { return replicasim.Eagerly(m.withTaint(digest())) })
	}
}

func (m *observedMachine) Persistent() runner.Persistent {
	disk := observedDisk{Persistent: m.AnyMachine.Persistent(), machine: m}
	switch {
	case disk.Persistent == nil:
		return nil
	case m.resumes:
		return observedResumer{disk}
	}
	return disk
}

type observedDisk struct {
	runner.Persistent
	machine *observedMachine
}

func (d observedDisk) Applied() (index uint64, err error) {
	err = d.machine.calls.Do(calltable.Applied, func() error { index, err = d.Persistent.Applied(); return err })
	d.machine.committed = index
	return index, err
}

func (d observedDisk) Commit(index uint64) error {
	commit := func() error {
		d.machine.committed = index
		return d.Persistent.Commit(index)
	}
	if index == 0 {
		return d.machine.replace(calltable.Clear, commit)
	}
	defer d.machine.batches.commit(index)
	return d.machine.write(calltable.Commit, commit)
}

func (d observedDisk) Sync() error {
	m := d.machine
	switch job := m.job; {
	case job == nil:
	case job.restores != m.restores:
		m.misused(errors.New("Restore runs concurrently with Sync"))
	case job.unwritten != nil && *job.unwritten:
		m.misused(errors.New("the function of Snapshot waits for Sync, which may need a lock that Snapshot has taken"))
	}
	err := m.write(calltable.Sync, d.Persistent.Sync)
	if err == nil && !m.disk.Dropped {
		m.synced()
	}
	return err
}

// tidyJob is a slow function of the runner, or the removal of old snapshots.
type tidyJob struct {
	drop func() error
	run  func()
	// restores and unwritten are those of observedMachine when run was spawned.
	restores  int
	unwritten *bool
}

func (m *Member) spawn(f func()) {
	m.tidy = append(m.tidy, tidyJob{run: f, restores: m.observed.restores, unwritten: m.observed.unwritten})
	m.observed.unwritten = nil
}

// Postpone puts the first job of the kind Tidy behind the others, if it is a slow function of the runner. On a real
// host, these have goroutines, and end in any order.
func (m *Member) Postpone() {
	if first := m.tidy[0]; first.run != nil {
		m.tidy = append(m.tidy[1:], first)
	}
}

// await performs the oldest slow function before its time, because the runner waits for it.
func (m *Member) await() {
	i := slices.IndexFunc(m.tidy, func(job tidyJob) bool { return job.run != nil })
	job := m.tidy[i]
	m.tidy = slices.Delete(m.tidy, i, i+1)
	m.observed.perform(&job)
}

func (m *observedMachine) perform(job *tidyJob) {
	m.job = job
	job.run()
	m.job = nil
}

// Committed returns what a new instance of a persistent machine would report as applied. It is 0 after Commit(0).
func (m *Member) Committed() uint64 { return m.observed.committed }

// See calls f with the user's state machine, as a read does.
func (m *Member) See(f func(machine any)) {
	m.observed.calls.Begin(calltable.Read)
	defer m.observed.calls.End(calltable.Read, nil)
	f(m.machine.Machine())
}

// Misuse returns the first call of the state machine that has broken the table of calls, or nil.
func (m *Member) Misuse() error { return m.observed.misuse }
