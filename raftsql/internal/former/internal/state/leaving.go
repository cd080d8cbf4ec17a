package state

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/raftsql/internal/schema"
)

// This file has what version 0.4 lacked, and a cluster needs to leave it without a loss.

// Switch is the id under which the catalog says how far the switch to pages is. While that note begins with Paused,
// all calls are refused.
const (
	Switch = 0
	Paused = "paused"
)

// ErrPaused is the result of a call that must wait, or use the pages.
var ErrPaused = errors.New("raftsql: the cluster is switching from the format of version 0.4 to pages")

// NewNote returns the entry that stores words in the catalog.
func NewNote(id uint64, words ...string) entry.Entry {
	e := Announcement(id, words)
	e.Kind = entry.Note
	return e
}

func (m *Machine) loadPaused() {
	m.each("SELECT count(*) FROM raftsql_members WHERE id = ? AND abilities ->> 0 = ?", []any{int64(Switch), Paused}, func(r sqlconn.Row) { m.paused = r.ColumnBool(0) })
}

// SumOfRows returns a hash of the Digest, without these tables.
func (m *Machine) SumOfRows(without ...string) (string, error) {
	sum := sha256.New()
	write, err := m.digest(without...)
	if err == nil {
		err = write(sum)
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// Size returns the bytes of the database.
func (m *Machine) Size() (bytes int64, _ error) {
	r, err := m.beginRead()
	if err != nil {
		return 0, err
	}
	defer m.endRead(r)
	err = r.Each("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size", nil, func(row sqlconn.Row) { bytes = row.ColumnInt64(0) })
	return bytes, err
}

func isOwnFile(name string) bool {
	return strings.HasPrefix(name, "state-") || strings.HasPrefix(name, copyPrefix)
}

// HasFiles reports whether there is a database in this format.
func (m *Machine) HasFiles() (bool, error) {
	names, err := m.disk.FS.List(m.disk.Dir)
	return slices.ContainsFunc(names, isOwnFile), err
}

// Remove closes the database, and removes its files. If that fails, the next start tries again.
func (m *Machine) Remove() {
	_ = m.Close()
	names, _ := m.disk.FS.List(m.disk.Dir)
	for _, name := range names {
		if isOwnFile(name) {
			_ = m.disk.FS.Remove(filepath.Join(m.disk.Dir, name))
		}
	}
}

// CheckPlain returns an error if a migration after the first `done` ones has a way back, which this machine would run.
func (p *Program) CheckPlain(done int) error {
	for i := done; i < len(p.Migrations); i++ {
		if text := p.Migrations[i]; schema.Up(text) != text {
			return fmt.Errorf("raftsql: migration %d has a Down section, which version 0.4 would run as part of the migration: "+
				"remove that section, or upgrade all members first", i+1)
		}
	}
	return nil
}

// requireNoMigration ends the member if a command has met an error only because the program is ahead of the database.
// Members with the former program have applied that command. It finds out by a trial with the missing migrations.
func (m *Machine) requireNoMigration(a *applied, cause error) {
	done, err := migrationsOf(m.writer)
	key := fmt.Sprint(len(done), a.Name, cause)
	if err != nil || m.failure != nil || len(done) >= len(m.program.Migrations) || m.refusals[key] {
		return
	}
	if !m.failsAfterMigrations(a, len(done), cause) {
		m.failure = cmp.Or(m.failure, fmt.Errorf("the log holds a call of %q from before migration %d, and this application "+
			"version cannot run the call on that older schema: %w. Other members may have applied the call, so this "+
			"member stops. Start this member with the commands and migrations of your previous release. Keep them "+
			"unchanged until all members have this version of raftsql", a.Name, len(done)+1, cause))
	}
	if m.refusals == nil || len(m.refusals) > 10000 {
		m.refusals = map[string]bool{}
	}
	m.refusals[key] = true
}

func (m *Machine) failsAfterMigrations(a *applied, done int, cause error) (same bool) {
	m.begin()
	m.exec("SAVEPOINT raftsql_trial")
	var err error
	for i := done; i < len(m.program.Migrations) && err == nil; i++ {
		err = m.migrate(&applied{Entry: m.program.Migration(i), now: a.now})
	}
	if m.writer.Missing = nil; err != nil {
		same = !sqlconn.IsMissing(cause)
	} else {
		_, err = m.perform(a)
		same = fmt.Sprint(cmp.Or(m.writer.Missing, err)) == cause.Error()
	}
	if m.failure = cmp.Or(m.failure, m.writer.Failure()); m.writer.InTransaction() {
		m.exec("ROLLBACK TO raftsql_trial; RELEASE raftsql_trial; SELECT 1 FROM raftsql_state")
		return same
	}
	// The trial has rolled back the batch. That is repeated up to the entry before, so this one must not be a part of it.
	if n := len(m.batch); !same || n > 0 && m.batch[n-1].Seed == a.Seed {
		return false
	}
	m.repeatBatch()
	return true
}
