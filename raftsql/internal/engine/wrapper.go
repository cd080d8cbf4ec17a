package engine

import (
	"errors"
	"io"

	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// Wrapper stands between the member and its Machine. It may suspend the Machine, and keep a state of its own.
// It calls the methods in this file only where Apply may be called.
type Wrapper interface {
	replica.Machine[[]byte, Result]
	replica.Persistent
	replica.Resumer
	replica.Digester
	replica.Pinner
	replica.Previewer[[]byte]
	io.Closer
}

// Format returns the format, which may not be committed yet.
func (m *Machine) Format() Format { return m.working.Format }

// Suspend makes a Blank machine refuse all entries and reads with an error, until the next Restore. It still needs each Commit.
func (m *Machine) Suspend(refusal error) {
	m.working.Format = Suspended
	m.working.refusal = refusal
}

// StartAt corrects the index that Applied has returned.
func (m *Machine) StartAt(index uint64) {
	m.working.Index = index
	m.publish()
}

var errCleared = turn.NoEffect(errors.New("raftsql: this member is restoring its database from another member's snapshot: try again"))

// Clear makes the machine Blank, also on the disk. It refuses reads until Restore has ended.
func (m *Machine) Clear() error {
	m.saving <- struct{}{}
	defer func() { <-m.saving }()
	if err := m.store.Discard(); err != nil {
		return err
	}
	m.replace(&pages.File{Current: m.store.Empty()})
	m.working.refusal = errCleared
	m.publish()
	return nil
}
