// Package calltable asserts which calls of a state machine may overlap, and in which order they come. The simulations
// of package replica report each call to a Checker. docs/program/state-machine.md has the table for users.
package calltable

import (
	"fmt"
	"io"
	"slices"
	"sync"
)

// Call is a kind of call that a member makes.
type Call string

// The calls. Snapshot also stands for Digest, and Function for a function that one of them has returned.
const (
	Applied  Call = "Applied"
	At       Call = "At"
	Apply    Call = "Apply"
	Commit   Call = "Commit"
	Clear    Call = "Commit(0)"
	Restore  Call = "Restore"
	Resume   Call = "ResumeDamaged"
	Snapshot Call = "Snapshot or Digest"
	Function Call = "a function of Snapshot or Digest"
	Sync     Call = "Sync"
	Read     Call = "a read"
)

// CommitOf returns the kind of a call of Commit.
func CommitOf(index uint64) Call {
	if index == 0 {
		return Clear
	}
	return Commit
}

// beside lists the calls that may run while a call begins. Restore and Applied run alone.
var beside = map[Call][]Call{
	At:       {Function, Sync},
	Apply:    {Function, Sync},
	Commit:   {Function, Sync},
	Resume:   {Function},
	Snapshot: {Function, Sync, Read},
	Read:     {Snapshot, Function, Sync, Read},
	Sync:     {At, Apply, Commit, Snapshot, Function, Read},
	Function: {At, Apply, Commit, Snapshot, Function, Sync, Read},
}

// phase says where a machine is in its sequence of calls.
type phase string

const (
	unopened   phase = "before Applied"
	idle       phase = "between two batches"
	positioned phase = "after At"
	applied    phase = "between Apply and Commit"
	cleared    phase = "after Commit(0)"
	restoring  phase = "after Commit(0) and At"
	restored   phase = "between Restore and Commit"
	failed     phase = "after the state machine has failed"
	damaged    phase = "after corruption"
	replacing  phase = "after corruption and At"
	closed     phase = "after the member has stopped"
)

// order gives for each phase the calls that may begin, and the phases that they lead to.
type order map[phase]map[Call]phase

var (
	inMemory = order{
		idle:       {At: positioned, Snapshot: idle, Read: idle, Function: idle},
		positioned: {Apply: idle, Restore: idle, Function: positioned},
		failed:     {Function: failed},
		damaged:    {At: replacing, Function: damaged},
		replacing:  {Restore: idle},
	}
	onDisk = order{
		unopened:   {Applied: idle},
		idle:       {At: positioned, Commit: idle, Clear: cleared, Snapshot: idle, Read: idle, Function: idle, Sync: idle},
		positioned: {Apply: applied, Function: positioned, Sync: positioned},
		applied:    {At: positioned, Commit: idle, Function: applied, Sync: applied},
		cleared:    {At: restoring},
		restoring:  {Restore: restored},
		restored:   {Commit: idle},
		failed:     {Function: failed, Sync: failed},
		damaged:    {Clear: cleared, Resume: idle, Function: damaged},
	}
)

// Checker follows the calls of one machine. Any goroutine may use it.
type Checker struct {
	order  order
	report func(error)

	mu    sync.Mutex
	phase phase
	// running are the calls that have not returned. A function counts from the moment when it is returned.
	running []Call
}

// New returns a checker for a new machine. It calls report for each call that breaks the table.
func New(persistent bool, report func(error)) *Checker {
	if persistent {
		return &Checker{order: onDisk, phase: unopened, report: report}
	}
	return &Checker{order: inMemory, phase: idle, report: report}
}

// Begin notes that a call begins. End must follow.
func (c *Checker) Begin(call Call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range c.running {
		if !slices.Contains(beside[call], other) {
			c.report(fmt.Errorf("%s runs concurrently with %s", call, other))
		}
	}
	c.running = append(c.running, call)
	if next, allowed := c.order[c.phase][call]; allowed {
		c.phase = next
	} else {
		c.report(fmt.Errorf("%s is called %s", call, c.phase))
	}
}

// End notes that a call has returned.
func (c *Checker) End(call Call, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.running, call)
	c.running = slices.Delete(c.running, i, i+1)
	if err != nil && slices.Contains([]Call{Applied, Apply, Commit, Clear, Restore}, call) {
		c.phase = failed
	}
}

// Do makes a call.
func (c *Checker) Do(call Call, f func() error) (err error) {
	c.Begin(call)
	defer func() { c.End(call, err) }()
	return f()
}

// Take makes a call of Snapshot or Digest, and follows the function that it returns.
func (c *Checker) Take(snapshot func() (func(io.Writer) error, error)) (func(io.Writer) error, error) {
	c.Begin(Snapshot)
	defer c.End(Snapshot, nil)
	write, err := snapshot()
	if write == nil {
		return nil, err
	}
	c.Begin(Function)
	called := false
	return func(w io.Writer) error {
		if called {
			c.report(fmt.Errorf("%s is called twice", Function))
			return nil
		}
		called = true
		defer c.End(Function, nil)
		return write(w)
	}, err
}

// Damage notes that the state is damaged, between two batches.
func (c *Checker) Damage() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phase = damaged
}

// Close notes that the member is done, so that its program may close the machine.
func (c *Checker) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, call := range c.running {
		c.report(fmt.Errorf("the member has stopped, but %s was not called or has not returned", call))
	}
	c.phase = closed
}
