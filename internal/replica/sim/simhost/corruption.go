package simhost

import (
	"errors"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
)

// ReportDamage is like replica.Member.ReportDamage. From now on, any use of the state counts as a Misuse.
func (m *Member) ReportDamage() {
	m.runner.ReportDamage(errors.New("a bit has flipped"))
	m.observed.calls.Damage()
	m.observed.floor = max(m.observed.floor, m.Seen().Index)
}

// LackSpace lets the next n calls of Restore fail as on a full disk. The member must be damaged.
func (m *Member) LackSpace(n int) { m.observed.cramped = n }

// FailSync lets the next Sync fail, as an fsync does that drops its data.
func (m *Member) FailSync() { m.observed.failsSync = true }

// FixDisk ends the faults of LackSpace and FailSync.
func (m *Member) FixDisk() { m.observed.cramped, m.observed.failsSync = 0, false }

// SetFlawed is like replica.Member.ReportFlaw, for a cause that may pass. A flawed member gives its state to no other.
func (m *Member) SetFlawed(flawed bool) {
	var cause error
	if flawed {
		cause = errors.New("a block cannot be read")
	}
	m.worker.Event(func(e *engine.Engine) { e.StateFlawed(m.group, cause) })
}

// Damaged reports whether the member waits for a good state.
func (m *Member) Damaged() bool { return m.runner.Corruption() != nil }

// SnapshotFiles returns the names of the complete snapshot files.
func (m *Member) SnapshotFiles() ([]string, error) { return m.runner.Files().List(snapshot.Suffix) }
