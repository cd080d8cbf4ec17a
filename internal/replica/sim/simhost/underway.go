package simhost

import "github.com/raft/raft/internal/replica/engine"

// ID returns the id of the member.
func (m *Member) ID() uint64 { return m.host.kernel.ID() }

// Underway returns the unfinished work of the member.
func (m *Member) Underway() engine.Underway { return m.group.Underway() }

// Adds reports whether this member knows that another one is being added.
func (m *Member) Adds(id uint64) bool { return m.view.Members != nil && m.view.Members.IsJoiner(id) }

// Installs reports whether the state machine is about to restore a snapshot.
func (m *Member) Installs() bool { return m.installs }
