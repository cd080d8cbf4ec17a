package raftpb

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// ConfChangeI is a configuration change in one of its two forms: *ConfChange or *ConfChangeV2.
type ConfChangeI interface {
	proto.Message
	// AsV2 returns the change as a ConfChangeV2. The result may share data with the original, so do
	// not modify either.
	AsV2() *ConfChangeV2
	// EntryType returns the type that a log entry has if its data is a change in this form.
	EntryType() EntryType
}

// AsV2 implements ConfChangeI.
func (c *ConfChange) AsV2() *ConfChangeV2 {
	return &ConfChangeV2{
		Changes: []*ConfChangeSingle{{Type: c.GetType(), NodeId: c.GetNodeId()}},
		Context: c.GetContext(),
	}
}

// AsV2 implements ConfChangeI.
func (c *ConfChangeV2) AsV2() *ConfChangeV2 { return c }

// EntryType implements ConfChangeI.
func (c *ConfChange) EntryType() EntryType { return EntryConfChange }

// EntryType implements ConfChangeI.
func (c *ConfChangeV2) EntryType() EntryType { return EntryConfChangeV2 }

// LeavesJoint reports whether the change is empty. An empty change ends a joint configuration.
func (c *ConfChangeV2) LeavesJoint() bool {
	return len(c.GetChanges()) == 0 && c.GetTransition() == ConfChangeTransitionAuto
}

// DecodeConfChange decodes the change in a committed entry. It returns an error if the entry has
// another type or its data is malformed.
//
// Use it instead of proto.Unmarshal, which may return an empty change without an error if you
// choose the wrong one of ConfChange and ConfChangeV2.
func DecodeConfChange(e *Entry) (ConfChangeI, error) {
	var cc ConfChangeI
	switch e.GetType() {
	case EntryConfChange:
		cc = &ConfChange{}
	case EntryConfChangeV2:
		cc = &ConfChangeV2{}
	default:
		return nil, fmt.Errorf("raftpb: entry %d of type %v carries no configuration change", e.GetIndex(), e.GetType())
	}
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return nil, fmt.Errorf("raftpb: cannot decode the configuration change in entry %d: %w; "+
			"its Data is corrupt, or was not proposed with ProposeConfChange", e.GetIndex(), err)
	}
	return cc, nil
}
