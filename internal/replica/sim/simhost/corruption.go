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

// noteDamage lets the table of calls expect a repair, if the runner does.
func (m *Member) noteDamage() {
	m.observed.corruption = m.runner.Corruption()
	if m.Damaged() {
		m.observed.calls.Damage()
		m.observed.failed = false
	}
}

// checkRepaired is called when a repair has ended, and the runner has no tasks. A snapshot must be able to begin then.
func (m *Member) checkRepaired() {
	job, err := m.runner.BeginJob()
	if err != nil {
		m.blocked = err
		return
	}
	job.End(nil)
}

// Blocked returns why no snapshot or backup could begin after a repair, or nil.
func (m *Member) Blocked() error { return m.blocked }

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
