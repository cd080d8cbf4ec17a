package coresim

import (
	"fmt"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/trace"
)

// Cell is the place of an entry: an index in the log of a member.
type Cell = trace.Cell

// Violation describes a broken rule.
type Violation struct {
	Rule simrule.Rule
	// Detail says which values broke the rule. It may have several lines.
	Detail string
	// Members and Cells show where the rule was broken.
	Members []uint64
	Cells   []Cell
	// message is the message that breaks the rule, if one does.
	message Selector
}

func (v *Violation) Error() string {
	return fmt.Sprintf("violation of rule %q: %s", v.Rule, v.Detail)
}

func (v *Violation) at(m *Member, indexes ...uint64) {
	for _, i := range indexes {
		v.Cells = append(v.Cells, Cell{Member: m.ID, Index: i})
	}
}

func (v *Violation) with(id uint64) { v.Members = append(v.Members, id) }
