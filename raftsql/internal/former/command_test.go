package former_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
)

func TestCommandThatFailsChangesNothing(t *testing.T) {
	p, errNo := newProgram(notes), errors.New("no")
	fail := raftsql.Define(p.App, "fail", func(tx *raftsql.Tx, panics bool) (int, error) {
		_, _ = tx.Query("INSERT INTO notes (body) VALUES ('a'), ('b') RETURNING id") // the rows stay open
		if panics {
			panic(errNo)
		}
		return 1, errNo
	})
	p.onCalls(t, func(t *testing.T, c *cluster) {
		for _, panics := range []bool{false, true} {
			out, err := fail.Do(soon(t), c.DB(2), panics)
			assert.ErrorIs(t, err, errNo)
			assert.Zero(t, out)
		}
		assert.EqualValues(t, 1, p.must(t, c.DB(3), "INSERT INTO notes (body) VALUES ('a')"))
	})
}

func TestSQLThatCouldDifferIsRefused(t *testing.T) {
	p := newProgram(notes, `CREATE TABLE days (id INTEGER PRIMARY KEY AUTOINCREMENT, day, note REFERENCES notes DEFERRABLE INITIALLY DEFERRED);
		CREATE INDEX by_day ON days (date(day))`)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		for query, why := range map[string]string{
			"COMMIT":                                "ends by itself",
			"ROLLBACK":                              "ends by itself",
			"RELEASE RAFTSQL_entry":                 "reserved",
			"ATTACH ':memory:' AS other":            "attached",
			"VACUUM":                                "VACUUM",
			"PRAGMA case_sensitive_like = 1":        "pragma",
			"SELECT * FROM pragma_database_list":    "pragma",
			"ANALYZE":                               "statistics",
			"CREATE TEMP TABLE t (a)":               "temporary",
			"CREATE TABLE TEMP.t (a)":               "temporary",
			"CREATE TEMP VIEW v AS SELECT 1":        "temporary",
			"CREATE VIRTUAL TABLE t USING fts5(a)":  "virtual",
			"SELECT sqlite_version()":               "differ",
			"SELECT applied FROM raftsql_state":     "reserved",
			"DROP TABLE raftsql_once":               "reserved",
			"ALTER TABLE raftsql_once RENAME TO t":  "reserved",
			"SELECT datetime('now', 'LocalTime')":   "time zone",
			"SELECT zeroblob(900000000)":            "too big",
			"SELECT randomblob(900000000)":          "too big",
			"SELECT ?":                              "no argument",
			"UPDATE sqlite_sequence SET seq = 7":    "AUTOINCREMENT",
			"INSERT INTO days (day) VALUES ('now')": "an index",
			"INSERT INTO days (note) VALUES (99)":   "FOREIGN KEY",
			"INSERT INTO days (id) VALUES (9223372036854775807), (NULL)":         "2^63-1",
			"UPDATE notes SET id = 9223372036854775807":                          "2^63-1",
			"INSERT OR ROLLBACK INTO notes (body) VALUES ('a')":                  "UNIQUE",
			"CREATE INDEX i ON notes (datetime('now'))":                          "an index",
			"CREATE TRIGGER t AFTER UPDATE ON raftsql_state BEGIN SELECT 1; END": "reserved",
			"CREATE TEMP TRIGGER t AFTER UPDATE ON notes BEGIN SELECT 1; END":    "temporary",
			"CREATE TRIGGER temp.t AFTER UPDATE ON notes BEGIN SELECT 1; END":    "temporary",
		} {
			_, err := p.exec.Do(soon(t), c.DB(1), "INSERT INTO notes (body) VALUES ('a'); "+query)
			assert.ErrorContains(t, err, why, query)
			require.Empty(t, read(t, c.DB(2), "SELECT body FROM notes"), query)
		}
	})
}

func TestClockAndRandomNumbersAreThoseOfTheProposer(t *testing.T) {
	p := newProgram("CREATE TABLE t (a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (random()), c DEFAULT (hex(randomblob(4))), d DEFAULT (unixepoch('subsec')))")
	p.onCalls(t, func(t *testing.T, c *cluster) {
		require.NoError(t, c.Stop(3))
		time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, 30, 25e7, time.UTC)))
		p.must(t, c.DB(1), "INSERT INTO t DEFAULT VALUES; INSERT INTO t DEFAULT VALUES")
		time.Sleep(time.Minute)
		assert.Equal(t, "2000-01-01 00:00:30 2", read(t, c.Start(3), "SELECT a || ' ' || count(DISTINCT b) FROM t"))
	})
}

func TestValuesArriveAsGiven(t *testing.T) {
	p := newProgram(`CREATE TABLE "a ""b"";" ("rowid" TEXT, "c d" BLOB, at TIMESTAMP, yes BOOLEAN)`)
	type row struct {
		Text string
		Blob []byte
		At   time.Time
		Yes  bool
	}
	var kept *raftsql.Tx
	echo := raftsql.Define(p.App, "echo", func(tx *raftsql.Tx, in row) (out row, err error) {
		s, err := tx.Prepare(`INSERT INTO "a ""b"";" VALUES ($2, $1, ?3, :yes) RETURNING *; -- done`)
		if err == nil {
			err = s.QueryRow(in.Blob, in.Text, in.At, sql.Named("yes", in.Yes)).Scan(&out.Text, &out.Blob, &out.At, &out.Yes)
		}
		return out, err
	})
	p.onCalls(t, func(t *testing.T, c *cluster) {
		for _, in := range []row{{}, {Blob: []byte{}}, {"'); DROP--\x00é", []byte{0, 255}, time.Unix(1e9, 123456789).UTC(), true}} {
			out, err := echo.Do(soon(t), c.DB(1), in)
			assert.NoError(t, err)
			assert.Equal(t, in, out)
		}
		require.NoError(t, c.DB(1).Read(soon(t), func(tx *raftsql.Tx) error { kept = tx; return nil }))
		assert.ErrorIs(t, kept.QueryRow("SELECT 1").Err(), sql.ErrTxDone)
	})
}

func TestOnceHoldsAcrossMembersAndRestarts(t *testing.T) {
	p := newProgram(notes)
	const insert = "INSERT INTO notes DEFAULT VALUES"
	p.onCalls(t, func(t *testing.T, c *cluster) {
		key := raftsql.Once("key")
		_, err := p.exec.Do(soon(t), c.DB(1), "nonsense", key)
		require.ErrorContains(t, err, "syntax", "a failure is not remembered")
		for id := range uint64(3) {
			assert.EqualValues(t, 1, p.must(t, c.DB(id+1), insert, key))
			c.Crash(id + 1)
			assert.EqualValues(t, 1, p.must(t, c.Start(id+1), insert, key))
		}
		_, err = p.exec.Do(soon(t), c.DB(1), insert+";", key)
		assert.ErrorIs(t, err, raftsql.ErrKeyReused)
		_, err = p.query.Do(soon(t), c.DB(1), insert, key)
		assert.ErrorIs(t, err, raftsql.ErrKeyReused)
		_, err = p.query.Do(soon(t), c.DB(1), insert+" RETURNING hex(zeroblob(600000))", raftsql.Once("large"))
		assert.ErrorContains(t, err, "cannot remember")
		assert.Equal(t, []int64{2, 3}, []int64{p.must(t, c.DB(1), insert, raftsql.Once("")), p.must(t, c.DB(1), insert, raftsql.Once(""))})
	})
}

func TestReadHoldsUpNothingAndWritesNothing(t *testing.T) {
	p := newProgram(notes)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		db := c.DB(2)
		require.NoError(t, db.Read(soon(t), func(tx *raftsql.Tx) error {
			p.must(t, db, "INSERT INTO notes DEFAULT VALUES")
			require.NoError(t, db.Restore(soon(t), backup(t, db)))
			for _, query := range []string{"DELETE FROM notes", "CREATE TABLE t (a)", "COMMIT", "PRAGMA query_only = 0"} {
				_, err := tx.Exec(query)
				assert.Error(t, err, query)
			}
			rows, err := show(tx, "SELECT count(*) FROM notes")
			assert.Equal(t, "0", rows)
			return err
		}))
		ctx, cancel := context.WithCancel(t.Context())
		assert.ErrorIs(t, db.Read(ctx, func(tx *raftsql.Tx) error {
			go cancel()
			_, err := show(tx, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n")
			return err
		}), context.Canceled)
		assert.Equal(t, "1", read(t, db, "SELECT count(*) FROM notes"))
	})
}

func TestEveryRunsOnceInTheCluster(t *testing.T) {
	p := newProgram(notes)
	p.Every(10*time.Second, "tick", func(tx *raftsql.Tx) error {
		_, err := tx.Exec("INSERT INTO notes (body) VALUES (?)", tx.Now().UnixMilli())
		return err
	})
	p.onCalls(t, func(t *testing.T, c *cluster) {
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		for i := range uint64(9) {
			db := p.restart(t, c, 1+i%3)
			require.NoError(t, db.Member().Lead(soon(t), 1+i%3)) // member 4 proposes nothing
		}
		require.NoError(t, c.DB(2).Wait(soon(t), func(tx *raftsql.Tx) (done bool, err error) {
			err = tx.QueryRow("SELECT count(*) >= 6 FROM notes").Scan(&done)
			return done, err
		}))
		pauses := read(t, c.DB(1), "SELECT b.body - a.body BETWEEN 10000 AND 14000 FROM notes a JOIN notes b ON b.id = a.id + 1")
		assert.Equal(t, "1 1 1 1 1", pauses)
	})
}

func TestNewMemberGetsTheDatabaseAsASnapshot(t *testing.T) {
	p := newProgram(oneNote)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		for range 2 {
			p.must(t, c.DB(1), "UPDATE notes SET body = body || '+'")
			time.Sleep(time.Second)
			require.NoError(t, c.DB(1).Member().Snapshot(soon(t)))
		}
		db := c.Start(5)
		require.NoError(t, c.DB(1).Member().Add(soon(t), 5, c.Address(5)))
		assert.NotZero(t, db.Member().Metrics().SnapshotsReceived)
		assert.Equal(t, "own++", read(t, p.restart(t, c, 5), "SELECT body FROM notes"))
	})
}

func TestKeysOfOnceSurviveTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const insert = "INSERT INTO notes DEFAULT VALUES"
		p := newProgram(notes)
		c := newCluster(t, p.App)
		first := p.must(t, c.DB(1), insert, raftsql.Once("key"))
		db := p.restart(t, c, 4)
		require.NoError(t, db.SQL().PingContext(soon(t)))
		assert.Equal(t, first, p.must(t, db, insert, raftsql.Once("key")))
	})
}
