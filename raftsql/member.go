package raftsql

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// Member returns the member, to watch or manage the cluster. Its Backup writes a database file that SQLite can open.
func (db *DB) Member() replica.AnyMember { return member{db.engine, db} }

type member struct {
	replica.AnyMember
	db *DB
}

func (m member) Backup(ctx context.Context, w io.Writer) error { return m.db.backup(ctx, w) }

func (m member) Status() replica.Status { return m.amend(m.AnyMember.Status()) }

func (m member) Survey(ctx context.Context) []replica.Status {
	all, own := m.AnyMember.Survey(ctx), m.AnyMember.Status().ID
	if i := slices.IndexFunc(all, func(s replica.Status) bool { return s.ID == own }); i >= 0 {
		all[i] = m.amend(all[i])
	}
	return all
}

const notMigrated = "the migrations have not run yet"

// amend keeps a rolling update from going on before the migrations have succeeded.
func (m member) amend(s replica.Status) replica.Status {
	v := m.db.verdict.Load()
	final, err := v.final, v.err
	if s.Warnings = append(s.Warnings, m.db.engine.Warnings(s)...); m.db.former.RunsCalls() {
		final, err = m.db.former.Migrated()
		if obstacle := m.db.former.Obstacle(s); obstacle != nil {
			s.Warnings = append(s.Warnings, obstacle.Error())
		}
	}
	switch {
	case !final && err != nil:
		s.Unready = cmp.Or(s.Unready, fmt.Sprint(notMigrated, ": ", err))
	case !final:
		s.Unready = cmp.Or(s.Unready, notMigrated)
	case err != nil:
		s.Unready, s.Warnings = err.Error(), append(s.Warnings, err.Error())
	}
	return s
}

// WritePrometheus writes the sizes of the database, and the waits for the turn to write, in the text format of Prometheus.
// The metrics of Member do not include these, but those of Handler do.
func (db *DB) WritePrometheus(w io.Writer) error { return db.engine.WritePrometheus(w) }

// Handler returns the page and the routes for operators, as admin.Handler does. Options.Restore defaults to DB.Restore.
func (db *DB) Handler(options admin.Options) http.Handler {
	if options.Restore == nil {
		options.Restore = func(ctx context.Context, _ uint64, r io.Reader) error { return db.Restore(ctx, r) }
	}
	more := options.Metrics
	options.Metrics = func(w io.Writer) error {
		if err := db.WritePrometheus(w); err != nil || more == nil {
			return err
		}
		return more(w)
	}
	return admin.Handler(db.Member(), options)
}
