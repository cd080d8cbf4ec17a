package raftsql_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// Release 0.4 has written callsSample. Its log holds a restore, a migration, a periodic command, a repeated key, calls
// with the clock and random numbers, and each kind of SQL that this release refuses.
//
// Release 0.14 has gone on from there, and written these directories of switchSample:
//   - waiting/b: member c was down, which prevented the switch. The last call is only in the log, beyond the commit mark.
//     Without the file "applied", which a killed member lacks, nothing shows that this call is committed.
//   - killed/a, b and c: all were killed right after the switch, so their logs still hold calls.
//   - switched/a, b and c: they have written pages, and cut their logs.
//
// No later release can write these samples.
const callsSample, switchSample = "f059914a-calls.zip", "5276c41d-switch.zip"

const notesAndDays = "SELECT id || '|' || body FROM notes UNION ALL SELECT concat_ws('|', id, day, note) FROM days"

// rowsAt returns the result of notesAndDays that the old cluster gave.
func rowsAt(t *testing.T, stage string) string {
	return released.Expected[map[string]string](t, released.Release{Commit: strings.TrimSuffix(switchSample, ".zip")})[stage]
}

const daysTable = `CREATE TABLE days (id INTEGER PRIMARY KEY AUTOINCREMENT, day, note REFERENCES notes DEFERRABLE INITIALLY DEFERRED);
CREATE INDEX by_day ON days (date(day)); INSERT INTO notes (body) VALUES ('migration ' || random())`

// callsProgram returns the program that wrote the samples. It has a longer period, so that no run is due in a test.
func callsProgram() program {
	app := raftsql.New(notes, daysTable)
	app.Every(200*365*24*time.Hour, "tick", func(tx *raftsql.Tx) error {
		_, err := tx.Exec("INSERT INTO notes (body) VALUES ('tick ' || ?)", tx.Now())
		return err
	})
	return program{App: app, exec: raftsql.Define(app, "exec", func(tx *raftsql.Tx, query string) (int64, error) {
		r, err := tx.Exec(query)
		if err != nil {
			return 0, err
		} else if strings.HasSuffix(query, "-- panic") {
			panic("asked for")
		}
		return r.LastInsertId()
	})}
}

// migrate returns a new cluster with the database of a directory.
func migrate(t *testing.T, app *raftsql.App, dir string) *raftsql.DB {
	file := filepath.Join(t.TempDir(), "migrated.db")
	require.NoError(t, app.Export(dir, file))
	db := sqltest.NewCluster(t, 1, app).DB(1)
	restoreExport(t, db, file)
	return db
}

func exportedRows(t *testing.T, app *raftsql.App, dir string) string {
	file := filepath.Join(t.TempDir(), "migrated.db")
	require.NoError(t, app.Export(dir, file))
	return queryExport(t, file, notesAndDays)
}

func TestCallsAreMigrated(t *testing.T) {
	tier.LongWithRace(t)
	for name, tt := range map[string]struct{ sample, dir, lost, stage string }{
		"from the database":      {sample: callsSample, dir: "a", stage: "calls"},
		"from a snapshot":        {sample: callsSample, dir: "a", lost: "sqlite", stage: "calls"},
		"from the log alone":     {sample: callsSample, dir: "a", lost: "sqlite snapshots", stage: "calls"},
		"beyond the commit mark": {sample: switchSample, dir: "waiting/b", lost: "snapshots/0/applied", stage: "waiting"},
		"right after the switch": {sample: switchSample, dir: "killed/a", stage: "killed"},
		"long after the switch":  {sample: switchSample, dir: "switched/a", stage: "switched"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(unpack(t, tt.sample), tt.dir)
			for lost := range strings.FieldsSeq(tt.lost) {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, lost)))
			}
			assert.Equal(t, rowsAt(t, tt.stage), exportedRows(t, callsProgram().App, dir))
		})
	}
}

func TestMigrationNeedsTheCommandsInTheLog(t *testing.T) {
	dir, file := filepath.Join(unpack(t, switchSample), "waiting", "b"), filepath.Join(t.TempDir(), "migrated.db")
	require.ErrorContains(t, raftsql.New(notes, daysTable).Export(dir, file), `cannot run a call of "exec"`)
	require.NoFileExists(t, file)

	faulty := callsProgram()
	faulty.Every(0, "never", nil)
	require.ErrorContains(t, faulty.Export(dir, file), "never")
	require.NoFileExists(t, file)
}

func TestOpenRefusesCallsAndKeepsThem(t *testing.T) {
	for stage, dir := range map[string]string{"calls": filepath.Join(unpack(t, callsSample), "a"), "waiting": filepath.Join(unpack(t, switchSample), "waiting", "b")} {
		app := callsProgram().App
		_, err := app.Open(t.Context(), storedConfigs(t, filepath.Dir(dir), filepath.Base(dir))[0])
		require.ErrorIs(t, err, replica.ErrConfig)
		require.ErrorContains(t, err, "App.Export")
		assert.Equal(t, rowsAt(t, stage), exportedRows(t, app, dir))
	}
}

// Without a database, Open cannot know whether the log ends with a switch.
func TestMemberWithoutItsDatabaseKeepsItsCalls(t *testing.T) {
	t.Parallel()
	dir := unpack(t, "format1.zip")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "sqlite")))
	p := newProgram(notes)
	db, err := p.Open(t.Context(), replica.Config{Dir: dir, ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}})
	require.NoError(t, err)
	assert.ErrorContains(t, db.SQL().PingContext(soon(t)), "App.Export")
	assert.Contains(t, db.Member().Status().Unready, "App.Export")
	assert.ErrorContains(t, db.Member().Snapshot(soon(t)), "App.Export")
	assert.ErrorContains(t, db.Member().Verify(soon(t)), "App.Export")
	require.NoError(t, db.Close())
	assert.Equal(t, "7000318481165591109 2026-12-27 04:51:18", read(t, migrate(t, p.App, dir), "SELECT body FROM notes"))
}

func TestSwitchedClusterOpens(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		stage  string
		change func(t *testing.T, database string)
	}{
		"long after":  {stage: "switched"},
		"right after": {stage: "killed"},
		"one has lost its database": {stage: "killed", change: func(t *testing.T, database string) {
			require.NoError(t, os.RemoveAll(database))
		}},
		"one has lost its snapshots, too": {stage: "killed", change: func(t *testing.T, database string) {
			require.NoError(t, os.RemoveAll(database))
			require.NoError(t, os.RemoveAll(filepath.Join(filepath.Dir(database), "snapshots")))
		}},
		"one has not removed its old database": {stage: "killed", change: func(t *testing.T, database string) {
			require.NoError(t, os.CopyFS(database, os.DirFS(filepath.Join(unpack(t, callsSample), "a", "sqlite"))))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(unpack(t, switchSample), tt.stage)
			database := filepath.Join(dir, "a", "sqlite")
			if tt.change != nil {
				tt.change(t, database)
			}
			p := callsProgram()
			dbs := openStored(t, p.App, storedConfigs(t, dir, "a", "b", "c")...)
			for _, db := range dbs {
				require.Equal(t, rowsAt(t, tt.stage), read(t, db, notesAndDays))
			}
			p.must(t, dbs[0], "INSERT INTO notes (body) VALUES ('new')")
			require.NoError(t, dbs[0].Member().Verify(soon(t)))
			assert.NoFileExists(t, filepath.Join(database, "state-2.db"))
		})
	}
}
