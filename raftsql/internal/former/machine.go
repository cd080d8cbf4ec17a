package former

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/raft/raft"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/sqlitefile"
)

// machine implements engine.Wrapper and replica.Positioned. While the log holds calls, it suspends the pages.
type machine struct {
	pages   *engine.Machine
	calls   *state.Machine
	dir     string
	failure error // kept until Commit, which ends the member
}

var errRunsCalls = turn.NoEffect(state.ErrPaused)

func (m *machine) runsCalls() bool { return m.pages.Format() == engine.Suspended }

func (m *machine) Applied() (uint64, error) {
	index, err := m.pages.Applied()
	if err != nil {
		return 0, err
	}
	index, err = m.openCalls(index)
	if err != nil {
		return 0, fmt.Errorf("raftsql: opening the database in %s: %w", m.dir, err)
	}
	return index, nil
}

// openCalls returns the applied index of the member, given that of its pages.
func (m *machine) openCalls(ofPages uint64) (uint64, error) {
	if has, err := m.calls.HasFiles(); !has {
		return ofPages, err
	}
	if m.pages.Format() == engine.Pages {
		m.calls.Remove()
		return ofPages, nil
	}
	index, err := m.calls.Applied()
	if err != nil {
		return 0, err
	}
	if hasCalls := m.calls.Clock() != 0; hasCalls {
		m.pages.Suspend(errRunsCalls)
	} else {
		index = max(index, ofPages)
	}
	m.pages.StartAt(index)
	return index, nil
}

// ResumeDamaged refuses the former database, which has no checksums.
func (m *machine) ResumeDamaged() (uint64, error) {
	if has, err := m.calls.HasFiles(); has || err != nil {
		return 0, cmp.Or(err, errRunsCalls)
	}
	index, err := m.pages.ResumeDamaged()
	if err == nil {
		m.failure = nil
	}
	return index, err
}

func (m *machine) At(p replica.Position) {
	m.calls.At(p)
	m.pages.At(p)
}

func (m *machine) Preview(index uint64, entry []byte) { m.pages.Preview(index, entry) }

func (m *machine) Pin() (io.ReaderAt, int64, func()) { return m.pages.Pin() }

func (m *machine) Apply(data []byte) engine.Result {
	isCall := len(data) > 0 && turn.Kind(data[0]) < turn.Ask
	if isCall && m.pages.Format() == engine.Blank {
		m.pages.Suspend(errRunsCalls)
		_, m.failure = m.calls.Applied()
	}
	switch {
	case m.failure != nil:
		return engine.Result{Err: m.failure}
	case !isCall:
		return m.pages.Apply(data)
	case m.runsCalls():
		return engine.Result(m.calls.Apply(data))
	default:
		return engine.Result{Err: state.ErrPaused}
	}
}

func (m *machine) Commit(index uint64) error {
	if index == 0 && errors.Is(m.failure, raft.ErrDataLoss) { // Restore mends that
		m.failure = nil
	}
	switch {
	case m.failure != nil:
	case m.runsCalls():
		m.failure = m.commitCalls(index)
	case index > 0 && m.pages.Outline().Format == engine.Suspended:
		m.failure = m.commitSwitch(index)
	default:
		m.failure = m.pages.Commit(index)
	}
	return m.failure
}

func (m *machine) commitCalls(index uint64) error {
	if err := m.pages.Err(); err != nil {
		return err
	}
	if err := m.calls.Commit(index); err != nil {
		return err
	}
	return m.pages.Commit(index)
}

// commitSwitch removes the former database only when the pages are durable.
func (m *machine) commitSwitch(index uint64) error {
	if err := m.pages.Commit(index); err != nil {
		return err
	}
	if err := m.pages.Sync(); err != nil {
		return err
	}
	m.calls.Remove()
	return nil
}

func (m *machine) Sync() error {
	if saved, err := m.pages.Checkpoint(); saved || err != nil {
		return err
	}
	return m.calls.Sync()
}

func (m *machine) Snapshot() (func(io.Writer) error, error) {
	if m.runsCalls() {
		return m.calls.Snapshot()
	}
	return m.pages.Snapshot()
}

func (m *machine) Digest() (func(replica.DigestWriter) error, error) {
	if m.runsCalls() {
		return m.calls.Digest()
	}
	return m.pages.Digest()
}

func (m *machine) Restore(from io.Reader) error {
	r := bufio.NewReader(from)
	if first, _ := r.Peek(len(sqlitefile.Magic)); string(first) != sqlitefile.Magic {
		return m.pages.Restore(r)
	}
	if !m.runsCalls() {
		if err := m.pages.Clear(); err != nil { // the checkpoint must not hide the new database
			return err
		}
		if _, err := m.calls.Applied(); err != nil {
			return err
		}
		m.pages.Suspend(errRunsCalls)
	}
	return m.calls.Restore(r)
}

func (m *machine) Close() error { return cmp.Or(m.pages.Close(), m.calls.Close()) }
