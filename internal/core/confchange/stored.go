package confchange

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// A storage cannot compute the configuration of an index, because the application may edit or reject a
// change. But with the functions below, it can see that a configuration does not fit its log.

// Logged is the change in the entry at Index. Change is nil if the entry cannot be decoded, for example
// because the application has encrypted it.
type Logged struct {
	Index  uint64
	Change *raftpb.ConfChangeV2
}

// AppendLogged appends the changes among the entries, without their contexts, which may be large.
func AppendLogged(changes []Logged, entries []*raftpb.Entry) []Logged {
	for _, e := range entries {
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		var change *raftpb.ConfChangeV2
		if cc, err := raftpb.DecodeConfChange(e); err == nil {
			change = cc.AsV2()
			change.Context = nil
		}
		changes = append(changes, Logged{Index: e.GetIndex(), Change: change})
	}
	return changes
}

// Outdated reports whether the changes lead from cs to another configuration. It is false if no member
// can start with cs.
func Outdated(cs *raftpb.ConfState, changes []Logged) bool {
	before, usable := usableConfig(cs)
	if !usable {
		return false
	}
	after := before
	for _, c := range changes {
		if c.Change == nil {
			continue
		}
		if next, err := after.Next(c.Change); err == nil { // an illegal change has no effect
			after = next
		}
	}
	return !proto.Equal(after.ConfState(), before.ConfState())
}

// Differ reports whether a member can start with either configuration, and they are not the same. The
// order of the ids does not matter.
func Differ(a, b *raftpb.ConfState) bool {
	first, firstUsable := usableConfig(a)
	second, secondUsable := usableConfig(b)
	return firstUsable && secondUsable && !proto.Equal(first.ConfState(), second.ConfState())
}

func usableConfig(cs *raftpb.ConfState) (c Config, usable bool) {
	c, err := FromConfState(cs)
	return c, err == nil && len(c.Voters) > 0
}

// Unexplained describes a configuration that differs from the last stored one, although no entry in
// between is a change.
func Unexplained(given, last *raftpb.ConfState, lastIndex uint64) string {
	return fmt.Sprintf("the ConfState %s differs from the last stored one without a membership change (%s at index %d), "+
		"which can cause two leaders; pass that of the last applied snapshot or ApplyConfChange, whichever came later; "+
		"if the stored one is wrong, see 'Repair a stored ConfState' in docs/upgrading.md",
		raftpb.DescribeConfState(given), raftpb.DescribeConfState(last), lastIndex)
}
