// Package confchange says which cluster configurations are legal, and which configuration follows
// from a change (Raft §6, thesis §4). It also matches a caller's changes with their entries.
// Illegal data from a peer cause an error, never a panic.
package confchange

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raft/raft/raftpb"
)

// Config is a cluster configuration. All slices are in ascending order, without duplicates and
// without 0. Empty ones are nil. The zero value is the configuration of a member that does not know
// its cluster yet. Every other configuration has voters.
//
//   - Voters make decisions. In a joint configuration, a majority of the outgoing voters must agree
//     too.
//   - Learners are not voters, neither incoming nor outgoing.
//   - Outgoing is nil if the configuration is not joint.
//
// Configurations may share their slices and Outgoing, so do not change these in place.
type Config struct {
	Voters   []uint64
	Learners []uint64
	Outgoing *Outgoing
}

// Outgoing is the second half of a joint configuration.
type Outgoing struct {
	// Voters are the voters of the previous configuration. There is at least one.
	Voters []uint64
	// LearnersNext are the outgoing voters that become learners when the joint configuration ends.
	// Until then, they can vote. They are not incoming voters.
	LearnersNext []uint64
	// If AutoLeave is set, the leader ends the joint configuration by itself, as soon as the change
	// that began it is applied.
	AutoLeave bool
}

// VotersOutgoing returns the voters of the outgoing half, or nil if the configuration is not joint.
func (c *Config) VotersOutgoing() []uint64 {
	if c.Outgoing == nil {
		return nil
	}
	return c.Outgoing.Voters
}

// LearnersNext returns the outgoing voters that become learners when the joint configuration ends.
func (c *Config) LearnersNext() []uint64 {
	if c.Outgoing == nil {
		return nil
	}
	return c.Outgoing.LearnersNext
}

// AutoLeave reports whether the configuration is joint and ends automatically.
func (c *Config) AutoLeave() bool { return c.Outgoing != nil && c.Outgoing.AutoLeave }

// FromConfState returns the configuration in cs, whose ids may be in any order. If cs is nil or
// empty, the result is empty. The result shares no memory with cs. If cs breaks a rule of Config,
// FromConfState returns an error.
func FromConfState(cs *raftpb.ConfState) (Config, error) {
	c := Config{
		Voters:   sorted(cs.GetVoters()),
		Learners: sorted(cs.GetLearners()),
	}
	out := Outgoing{
		Voters:       sorted(cs.GetVotersOutgoing()),
		LearnersNext: sorted(cs.GetLearnersNext()),
		AutoLeave:    cs.GetAutoLeave(),
	}
	if len(out.Voters) > 0 || len(out.LearnersNext) > 0 || out.AutoLeave {
		c.Outgoing = &out
	}
	if err := c.validate(); err != nil {
		return Config{}, fmt.Errorf("illegal configuration %s: %w", raftpb.DescribeConfState(cs), err)
	}
	return c, nil
}

// ConfState returns the configuration as a message. The message shares no memory with c.
func (c Config) ConfState() *raftpb.ConfState {
	return &raftpb.ConfState{
		Voters:         slices.Clone(c.Voters),
		VotersOutgoing: slices.Clone(c.VotersOutgoing()),
		Learners:       slices.Clone(c.Learners),
		LearnersNext:   slices.Clone(c.LearnersNext()),
		AutoLeave:      c.AutoLeave(),
	}
}

// Joint reports whether decisions need two majorities: one of each half.
func (c Config) Joint() bool { return len(c.VotersOutgoing()) > 0 }

// IsVoter reports whether the member is a voter in either half.
func (c *Config) IsVoter(id uint64) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.VotersOutgoing(), id)
}

// Contains reports whether id is a member: a voter of either half or a learner.
func (c *Config) Contains(id uint64) bool {
	if c.IsVoter(id) {
		return true
	}
	_, learner := slices.BinarySearch(c.Learners, id)
	return learner
}

// Members returns the ids of all members, ascending.
func (c Config) Members() []uint64 {
	return slices.Compact(sorted(c.Voters, c.VotersOutgoing(), c.Learners))
}

// validate checks that c follows the rules of Config. It expects the slices to be sorted already.
func (c Config) validate() error {
	err := cmp.Or(
		validateSet("Voters", c.Voters),
		validateSet("VotersOutgoing", c.VotersOutgoing()),
		validateSet("Learners", c.Learners),
		validateSet("LearnersNext", c.LearnersNext()),
	)
	if err != nil {
		return err
	}
	for _, id := range c.Learners {
		if c.IsVoter(id) {
			return fmt.Errorf("member %d must not be both a voter and a learner", id)
		}
	}
	for _, id := range c.LearnersNext() {
		if !slices.Contains(c.VotersOutgoing(), id) {
			return fmt.Errorf("member %d is in LearnersNext, so it must be in VotersOutgoing", id)
		}
		if slices.Contains(c.Voters, id) {
			return fmt.Errorf("member %d must not be in both LearnersNext and Voters", id)
		}
	}
	switch {
	case len(c.Voters) == 0 && (c.Joint() || len(c.Learners) > 0):
		return fmt.Errorf("with learners or outgoing voters, Voters must not be empty")
	case c.AutoLeave() && !c.Joint():
		return fmt.Errorf("AutoLeave must not be set without VotersOutgoing")
	}
	return nil
}

func validateSet(name string, ids []uint64) error {
	for i, id := range ids {
		if id == 0 {
			return fmt.Errorf("%s must not contain ID 0", name)
		}
		if i > 0 && ids[i-1] == id {
			return fmt.Errorf("%s contains member %d twice", name, id)
		}
	}
	return nil
}

// The functions below do not change the slice that they are given. They return nil if the result is
// empty. All except sorted need a slice in ascending order.

func sorted(lists ...[]uint64) []uint64 {
	ids := slices.Concat(lists...)
	slices.Sort(ids)
	return ids
}

// with adds an id that the slice does not have yet. It clips the slice, so that Insert copies the
// array instead of writing to it.
func with(ids []uint64, id uint64) []uint64 {
	i, _ := slices.BinarySearch(ids, id)
	return slices.Insert(slices.Clip(ids), i, id)
}

func without(ids []uint64, id uint64) []uint64 {
	i, found := slices.BinarySearch(ids, id)
	if !found {
		return ids
	}
	return slices.Concat(ids[:i], ids[i+1:])
}
