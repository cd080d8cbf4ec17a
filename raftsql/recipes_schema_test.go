package raftsql_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

const (
	addStars   = "ALTER TABLE notes ADD stars DEFAULT 3; UPDATE notes SET body = body || '!'"
	bodiesByID = "SELECT body FROM notes ORDER BY id"
)

func TestRecipeMigrationsThroughReleases(t *testing.T) {
	want := "own"
	throughReleases(t, raftsql.New(oneNote), raftsql.New(oneNote, addStars), func(t *testing.T, db *raftsql.DB, upgraded bool) {
		if upgraded {
			want = "own!"
		}
		require.Equal(t, want, read(t, db, bodiesByID))
	})
}

func TestRestoreAfterARollback(t *testing.T) {
	old, next := newProgram(oneNote), newProgram(oneNote, addStars)
	for name, target := range map[string]func(*testing.T, *sqltest.Cluster) *sqltest.Cluster{
		"the same cluster": func(t *testing.T, c *sqltest.Cluster) *sqltest.Cluster {
			run(t, c.DB(1).SQL(), "DELETE FROM notes")
			deploy(t, c, old.App, 1, 2, 3)
			return c
		},
		"a new cluster": func(t *testing.T, _ *sqltest.Cluster) *sqltest.Cluster { return sqltest.NewCluster(t, 3, old.App) },
	} {
		t.Run(name, func(t *testing.T) {
			next.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				saved := backup(t, c.DB(1)).Bytes()
				c = target(t, c)
				require.NoError(t, c.DB(1).Restore(soon(t), edited(t, saved, "UPDATE notes SET body = 'edited'")))
				require.Equal(t, "edited", read(t, c.DB(2), bodiesByID))
				require.NoError(t, c.DB(1).Restore(soon(t), bytes.NewReader(saved)))
				require.Equal(t, "own!", read(t, c.DB(2), bodiesByID))

				require.NoError(t, c.Stop(2))
				_, err := c.Open(2, raftsql.New(oneNote, "ALTER TABLE notes ADD stars DEFAULT 4"))
				require.ErrorContains(t, err, "migration 2 was edited")
				deploy(t, c, next.App, 2)
				require.Equal(t, "own!", read(t, c.DB(2), bodiesByID), "the migration does not run again")
				deploy(t, c, raftsql.New(oneNote, addStars, "UPDATE notes SET stars = 4"), 2)
				require.Equal(t, "4", read(t, c.DB(3), "SELECT stars FROM notes"))
			})
		})
	}
}

func TestRestoreRefusesAConflictingMigration(t *testing.T) {
	const other, more = "CREATE TABLE other (a)", "CREATE TABLE more (a)"
	for name, tt := range map[string]struct{ backup, program []string }{
		"of a longer list":  {[]string{oneNote, addStars, more}, []string{oneNote, other}},
		"of a shorter list": {[]string{oneNote, addStars}, []string{oneNote, other, more}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				saved := backup(t, sqltest.NewCluster(t, 1, raftsql.New(tt.backup...)).DB(1))
				db := sqltest.NewCluster(t, 1, raftsql.New(tt.program...)).DB(1)
				err := db.Restore(soon(t), saved)
				require.ErrorIs(t, err, replica.ErrNoEffect)
				require.ErrorContains(t, err, "migration 2 was edited")
				require.Equal(t, "own", read(t, db, bodiesByID))
			})
		})
	}
}

// Its twin, a file from another driver, is in TestRestoreRefusesBadInput.
func TestRestoreTakesAnEditedBackupWithAnyTimes(t *testing.T) {
	const schema = "CREATE TABLE mails (owner, sent DATETIME DEFAULT (strftime('%Y-%m-%dT%H:%M:%SZ')))"
	newProgram(schema).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), "INSERT INTO mails (owner) VALUES ('bob')")
		merged := edited(t, backup(t, c.DB(1)).Bytes(), "INSERT INTO mails VALUES ('ann', '2024-03-05 10:00:00-08:00')")
		require.NoError(t, c.DB(1).Restore(soon(t), merged))
		require.Equal(t, "bob ann", read(t, c.DB(2), "SELECT owner FROM mails"))
	})
}

// Member 3 is down during the restore.
func TestRecipeUndoMigration(t *testing.T) {
	old, bad, corrected := newProgram(oneNote), raftsql.New(oneNote, "DELETE FROM notes"), raftsql.New(oneNote, addStars)
	old.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		saved := backup(t, c.DB(1))
		deploy(t, c, bad, 1, 2, 3)
		require.Empty(t, read(t, c.DB(3), bodiesByID))
		require.NoError(t, c.Stop(3))

		deploy(t, c, old.App, 1, 2)
		require.NoError(t, c.DB(1).Restore(soon(t), saved))
		_, err := c.Open(3, corrected)
		require.ErrorContains(t, err, "start this member with a release that lacks it")
		deploy(t, c, old.App, 3)
		require.Equal(t, "own", read(t, c.DB(3), bodiesByID))
		deploy(t, c, corrected, 3, 2, 1)
		require.Equal(t, "own!", read(t, c.DB(1), bodiesByID))
	})
}

func TestRecipeRaiseIDs(t *testing.T) {
	app := raftsql.New("CREATE TABLE jobs (id INTEGER PRIMARY KEY AUTOINCREMENT)")
	const add = "INSERT INTO jobs DEFAULT VALUES RETURNING id"
	for name, kept := range map[string]string{"an unused table": "SELECT 1", "a used table": add} {
		t.Run(name, func(t *testing.T) {
			eachRestore(t, app, kept, func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB) {
				run(t, db.SQL(), add)
				db = goBack()
				for i := range 2 {
					_, err := db.Shell(soon(t), sqlBlock(t, "sql.md"), true)
					require.NoError(t, err)
					require.Equal(t, fmt.Sprint(5_000_001+i), query(t, db.SQL(), add))
					run(t, db.SQL(), "DELETE FROM jobs")
				}
			})
		})
	}
}

func TestRecipeAutoVacuum(t *testing.T) {
	p := newProgram(oneNote)
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), "PRAGMA auto_vacuum = FULL; VACUUM")
		require.Equal(t, "1", query(t, p.restart(t, c, 2).SQL(), "PRAGMA auto_vacuum"))
	})
}

func TestQueryOnlyAlsoStopsMigrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProgram(oneNote)
		p.OnConnect(func(c *sqlite3.Conn) error { return c.Exec("PRAGMA query_only = ON") })
		db := p.restart(t, sqltest.NewCluster(t, 1, raftsql.New()), 1)
		require.ErrorIs(t, try(soon(t), db.SQL(), "SELECT 1"), sqlite3.READONLY)
	})
}

// The first statement exceeds the time limit while another member waits.
func TestRecipeFillTemporaryTableAgain(t *testing.T) {
	p := newProgram(notes)
	p.OnConnect(func(c *sqlite3.Conn) error {
		return c.CreateFunction("slow", 0, 0, func(sqlite3.Context, ...sqlite3.Value) { time.Sleep(time.Second) })
	})
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		load := func(statements int) error {
			conn := connOf(t, c.DB(1).SQL())
			defer conn.Close()
			run(t, conn, "DROP TABLE IF EXISTS temp.staged; CREATE TEMP TABLE staged (body)")
			written := make(chan error)
			time.AfterFunc(time.Second/2, func() { written <- try(soon(t), c.DB(2).SQL(), "DELETE FROM notes; DELETE FROM notes") })
			var err error
			for i := 0; i < statements && err == nil; i++ {
				err = try(soon(t), conn, "INSERT INTO staged SELECT slow() FROM generate_series(1, ?)", 15/statements)
			}
			require.NoError(t, <-written)
			if err != nil {
				return err
			}
			return try(soon(t), conn, "BEGIN; INSERT INTO notes (body) SELECT body FROM staged; COMMIT")
		}
		require.Error(t, load(1))
		require.NoError(t, load(15))
		require.Equal(t, "15", read(t, c.DB(3), "SELECT count(*) FROM notes"))
	})
}

// Each of these backups is restored, but may be a mistake.
func TestRestoreWarnsOfLikelyMistakes(t *testing.T) {
	const schema = "CREATE TABLE jobs (due DATETIME)"
	for script, want := range map[string]string{
		"SELECT 1": "",
		"INSERT INTO jobs VALUES ('2027-01-03T12:00:00Z')": "compare wrongly",
		"INSERT INTO raftsql_migrations VALUES (2, '')":    "migrations that this release lacks",
	} {
		warnings, err := os.Create(filepath.Join(t.TempDir(), "warnings"))
		require.NoError(t, err)
		db, err := raftsql.New(schema).Open(t.Context(), replica.Config{
			ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"},
			Logger: slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		require.NoError(t, err)
		read(t, db, "SELECT 1") // waits for the migration
		require.NoError(t, db.Restore(soon(t), edited(t, backup(t, db).Bytes(), script)))
		require.NoError(t, errors.Join(db.Close(), warnings.Close()))
		logged, err := os.ReadFile(warnings.Name())
		require.NoError(t, err)
		require.Contains(t, string(logged), want)
		require.Equal(t, want != "", strings.Contains(string(logged), "restored database"), "%s", logged)
	}
}
