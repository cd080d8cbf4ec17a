// Package state is the state machine of version 0.4: a SQLite database, and the commands of a program.
//
// A batch of entries is one transaction, and each entry a savepoint in it (machine.go, commands.go). The tables whose
// names begin with raftsql_ hold the applied index and all else that the library remembers (catalog.go). files.go has
// the files and connections, copy.go snapshots and digests, and staging.go checks a database before it is restored.
package state

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/replica"
)

// Program adds the migrations of version 0.4 to a command.Program.
type Program command.Program

// Result is the result of an Entry. With an error, the entry has changed nothing.
type Result struct {
	Value any
	Err   error
}

// Machine implements replica.Machine, Persistent, Positioned and Digester.
type Machine struct {
	program *Program
	disk    Disk

	mu   sync.Mutex // guards file, and its readers
	file *file
	// readers limits the reads that run at a time, and so their memory.
	readers chan struct{}

	writer *sqlconn.Conn
	index  uint64 // of the entry that is being applied
	now    int64  // the latest Entry.Time
	// batch holds the entries that have changed the open transaction.
	batch  []applied
	paused bool // see Switch
	// refusals holds the errors that the missing migrations do not explain.
	refusals map[string]bool
	// failure is kept until Commit, which ends the member.
	failure  error
	unsynced atomic.Pointer[error] // see syncFailure

	revision atomic.Uint64
	revised  bool // the batch changes the Catalog
}

type applied struct {
	entry.Entry
	now int64
}

// New returns a machine that touches no file before Applied. By then, its member has locked the directory.
func New(p *Program, disk Disk) *Machine {
	return &Machine{program: p, disk: disk, readers: make(chan struct{}, mostReaders)}
}

// Revision grows whenever the Catalog changes.
func (m *Machine) Revision() uint64 { return m.revision.Load() }

// Clock returns the latest Entry.Time. Call it only where Apply may be called.
func (m *Machine) Clock() int64 { return m.now }

// Applied implements replica.Persistent.
func (m *Machine) Applied() (index uint64, err error) {
	if m.writer == nil {
		err = m.openNewest()
	}
	if err == nil {
		index, err = m.load()
	}
	if err != nil {
		return 0, fmt.Errorf("raftsql: opening the database in %s: %w", m.disk.Dir, err)
	}
	return index, nil
}

func (m *Machine) load() (index uint64, _ error) {
	err := m.writer.Each("SELECT applied, clock FROM raftsql_state", nil, func(r sqlconn.Row) { index, m.now = uint64(r.ColumnInt64(0)), r.ColumnInt64(1) })
	m.loadPaused()
	return index, err
}

// At implements replica.Positioned.
func (m *Machine) At(p replica.Position) { m.index = p.Index }

// Apply implements replica.Machine. data is an encoded Entry.
func (m *Machine) Apply(data []byte) (r Result) {
	e, err := entry.Decode(data)
	if m.failure = cmp.Or(m.failure, err); m.failure != nil {
		return Result{Err: m.failure}
	}
	a := applied{Entry: e, now: max(m.now, e.Time)}
	m.writer.Missing = nil
	r = m.attempt(&a)
	missing := m.writer.Missing
	if r.Err == nil {
		m.batch = append(m.batch, a)
	} else if m.failure == nil && !m.writer.InTransaction() {
		m.repeatBatch()
	}
	if cause := cmp.Or(missing, r.Err); cause != nil && !m.paused && (a.Kind == entry.Call || a.Kind == entry.Tick) {
		m.requireNoMigration(&a, cause)
	}
	m.now = a.now
	return r
}

// exec runs SQL of the library. The writer keeps an error, and refuses all further work.
func (m *Machine) exec(query string, args ...any) { m.each(query, args, nil) }

func (m *Machine) each(query string, args []any, f func(sqlconn.Row)) {
	if m.failure == nil {
		m.failure = m.writer.Each(query, args, f)
	}
}

func (m *Machine) begin() {
	if !m.writer.InTransaction() {
		m.exec("BEGIN IMMEDIATE")
	}
}

// attempt applies an entry, and undoes its changes if it is refused.
func (m *Machine) attempt(a *applied) (r Result) {
	m.begin()
	m.exec("SAVEPOINT raftsql_entry; DELETE FROM raftsql_state WHERE 0") // changes() must not tell what came before
	r.Value, r.Err = m.perform(a)
	m.failure = cmp.Or(m.failure, m.writer.Failure())
	if r.Err == nil {
		m.exec("RELEASE raftsql_entry")
		return r
	}
	if m.writer.InTransaction() {
		m.exec("ROLLBACK TO raftsql_entry; RELEASE raftsql_entry; SELECT 1 FROM raftsql_state") // a query makes SQLite forget an undone schema
	}
	return Result{Err: r.Err}
}

// repeatBatch is called if SQLite has rolled back the whole transaction for a refused entry, as INSERT OR ROLLBACK
// does. It commits the earlier entries, so that none is repeated twice.
func (m *Machine) repeatBatch() {
	if len(m.batch) == 0 {
		return
	}
	for i := range m.batch {
		if r := m.attempt(&m.batch[i]); r.Err != nil && m.failure == nil {
			m.failure = fmt.Errorf("the command %q succeeded at first, "+
				"but failed when it was run again on the same database state: %w", m.batch[i].Name, r.Err)
		}
	}
	_ = m.Commit(m.index - 1) // the next Commit returns the error again
}

// Commit implements replica.Persistent.
func (m *Machine) Commit(index uint64) error {
	m.begin()
	m.failure = cmp.Or(m.failure, m.syncFailure())
	m.exec("UPDATE raftsql_state SET applied = ?, clock = ?; COMMIT", int64(index), m.now)
	if m.failure != nil {
		return fmt.Errorf("raftsql: %w", m.failure)
	}
	if m.revised {
		m.revision.Add(1)
	}
	clear(m.batch)
	m.batch, m.revised = m.batch[:0], false
	return nil
}
