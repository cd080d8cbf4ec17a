package rafttest

import (
	"github.com/raft/raft/rafttest/internal/marks"
)

// Marks holds coverage counters for simulated runs. The simulator has a built-in list of named
// situations that a test should reach, such as "a leader stepped down" or "a disk was lost", and Marks
// counts how often each one occurred. A count of 0 shows what the runs have not tested.
type Marks marks.Marks

// NewMarks returns a set of coverage counters, all 0. Set it as Options.Marks to count how often a
// simulation reaches each of the simulator's predefined situations, such as "a leader stepped down".
func NewMarks() *Marks { return (*Marks)(marks.NewMarks()) }

func (m *Marks) internal() *marks.Marks { return (*marks.Marks)(m) }

// Count returns how often a situation was reached.
func (m *Marks) Count(name string) uint64 { return m.internal().Count(name) }

// Names returns the situations that were reached, in alphabetical order.
func (m *Marks) Names() []string { return m.internal().Names() }

// Missing returns the situations that many runs should reach but did not, in alphabetical order.
func (m *Marks) Missing() []string { return m.internal().Missing() }

// Add adds the counts of another Marks.
func (m *Marks) Add(other *Marks) { m.internal().Add(other.internal()) }
