package simhost

import (
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/offline"
)

// Token and Feed are behind replica.Token and replica.Member.Commands.
type (
	Token = host.Token
	Feed  = host.Feed
)

// Seen is replica.Member.Seen.
func (m *Member) Seen() Token { return host.Seen(m.group) }

// Replayed reports whether replica.Member.ReadAfter would serve the zero Token at once.
func (m *Member) Replayed() bool { return host.Replayed(m.group) }

// CommitAtStart returns the commit index that the member has found on its disk.
func (m *Member) CommitAtStart() uint64 { return m.commitAtStart }

// Feed begins a call like replica.Member.Commands.
func (m *Member) Feed(after Token) *Feed { return host.NewFeed(m.group, after) }

// Program is replica.Member.Version.
func (m *Member) Program() uint64 { return m.group.Version() }

// FirstIndex returns the first entry that is still in the log.
func (m *Member) FirstIndex() uint64 {
	first, _ := m.log.FirstIndex() // an error ends the member
	return first
}

// RecoverBefore is replica.RecoverGroupBefore, for a group that this host has not started.
func (h *Host) RecoverBefore(group, index uint64) error {
	return offline.RecoverOpenGroupBefore(h.kernel.Identity(), h.kernel.Log(), group, index, !h.kernel.IsMany())
}
