package raftsql_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/sqltest"
)

const (
	cards = "CREATE TABLE cards (id INTEGER PRIMARY KEY, number UNIQUE)"
	// addCards adds rows that stay, between short and long ones that deleteCards deletes.
	addCards = `INSERT INTO cards (number) SELECT hex(randomblob(8)) ||
		iif(value % 9 = 0, 'kept', replace(hex(zeroblob(iif(value % 50 = 1, 4000, 3))), '00', '-gone-')) FROM generate_series(1, 1800)`
	deleteCards = "DELETE FROM cards WHERE number NOT LIKE '%kept'"
	checkCards  = "SELECT count(*) || ' ' || (SELECT * FROM pragma_integrity_check) FROM cards"
)

func remains(content []byte) int { return bytes.Count(content, []byte("-gone-")) }

func requireOnlyKeptCards(t *testing.T, file, want string) {
	t.Helper()
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Zero(t, remains(content))
	require.Equal(t, want, queryExport(t, file, checkCards))
}

func TestBackupsAndExportsHoldNoDeletedRows(t *testing.T) {
	for name, script := range map[string]string{
		"DELETE":     deleteCards,
		"UPDATE":     "UPDATE cards SET number = id WHERE number NOT LIKE '%kept'; " + deleteCards,
		"DROP TABLE": "CREATE TABLE next AS SELECT * FROM cards WHERE number LIKE '%kept'; DROP TABLE cards; ALTER TABLE next RENAME TO cards",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, dir := sqltest.NewCluster(t, 1, raftsql.New(cards)), t.TempDir()
				db := c.DB(1)
				run(t, db.SQL(), addCards)
				require.Positive(t, remains(backup(t, db).Bytes()))
				run(t, db.SQL(), script)
				saved := backup(t, db)
				require.Zero(t, remains(saved.Bytes()))

				require.NoError(t, c.Stop(1))
				require.NoError(t, raftsql.Export(c.Dir(1), filepath.Join(dir, "export.db")))
				requireOnlyKeptCards(t, filepath.Join(dir, "export.db"), "200 ok")

				db = c.Start(1)
				require.NoError(t, db.Restore(soon(t), saved))
				require.Equal(t, "200 ok", query(t, db.SQL(), checkCards))
			})
		})
	}
}

func TestBackupOfAMalformedDatabaseLacksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sqltest.NewCluster(t, 1, raftsql.New(cards)).DB(1)
		run(t, db.SQL(), addCards+";"+deleteCards+`; PRAGMA writable_schema = ON;
			INSERT INTO sqlite_schema VALUES ('table', 'twin', 'twin', 2, 'CREATE TABLE twin (a)')`)
		require.Positive(t, remains(backup(t, db).Bytes()))
	})
}

// remainsIn counts those in all objects of a store.
func remainsIn(t *testing.T, s archive.Store) (total int) {
	for name, err := range s.List(t.Context(), "") {
		require.NoError(t, err)
		object, err := s.Get(t.Context(), name)
		require.NoError(t, err)
		content, err := io.ReadAll(object)
		require.NoError(t, err)
		_, packed, _ := bytes.Cut(content, []byte("\n"))
		r, err := gzip.NewReader(bytes.NewReader(packed))
		require.NoError(t, err)
		content, err = io.ReadAll(r)
		require.NoError(t, err)
		total += remains(content)
	}
	return total
}

func keepArchiving(t *testing.T, db *raftsql.DB, s archive.Store) {
	var running sync.WaitGroup
	running.Go(func() { _ = archive.Run(t.Context(), db, s, archive.Options{Keep: 2 * time.Minute}) })
	t.Cleanup(running.Wait)
}

func TestArchiveForgetsDeletedRows(t *testing.T) {
	newProgram(cards, notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		pool, store, dir := c.DB(1).SQL(), newFaultyStore(), t.TempDir()
		requireNewest := func(name, want string) {
			time.Sleep(10 * time.Second)
			_, err := archive.Extract(t.Context(), store, time.Time{}, filepath.Join(dir, name))
			require.NoError(t, err)
			requireOnlyKeptCards(t, filepath.Join(dir, name), want)
		}
		run(t, pool, addCards+";"+deleteCards)
		read(t, c.DB(2), "SELECT 1")
		resets := countResets(t, c.DB(2))
		for id := range uint64(3) {
			keepArchiving(t, c.DB(id+1), store)
		}
		requireNewest("first.db", "200 ok")
		require.Zero(t, remainsIn(t, store), "of rows that were deleted before the archive began")

		run(t, pool, addCards+";"+deleteCards)
		requireNewest("reused.db", "400 ok")
		require.Positive(t, remainsIn(t, store), "the history has them")
		for i := range 30 {
			run(t, pool, addNote, i)
			time.Sleep(10 * time.Second)
		}
		requireNewest("last.db", "400 ok")
		require.Zero(t, remainsIn(t, store), "after Keep")
		assert.Equal(t, "400 ok", query(t, pool, checkCards))
		assert.Zero(t, resets.Load())
	})
}

// A program may query each table that Changes names.
func TestWipeIsNoChange(t *testing.T) {
	newProgram(cards, notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), addCards+";"+deleteCards)
		read(t, c.DB(2), "SELECT 1")
		var tables []string
		var following sync.WaitGroup
		following.Go(func() {
			for change, err := range c.DB(2).Changes(within(t, 20*time.Second)) {
				if err == nil {
					tables = append(tables, change.Table)
				}
			}
		})
		synctest.Wait()
		keepArchiving(t, c.DB(1), newFaultyStore())
		time.Sleep(10 * time.Second)
		run(t, c.DB(1).SQL(), insertNote)
		following.Wait()
		require.Equal(t, []string{"", "notes"}, tables)
	})
}

func TestArchiveEndsNoLongTransaction(t *testing.T) {
	for name, archiving := range map[string]uint64{"same member": 1, "other member": 2} {
		for _, age := range []time.Duration{time.Second, 4900 * time.Millisecond, 9 * time.Second, time.Minute} {
			t.Run(name+"/"+age.String(), func(t *testing.T) {
				newProgram(cards).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
					run(t, c.DB(1).SQL(), addCards+";"+deleteCards)
					tx, store := begin(t, c.DB(1)), newFaultyStore()
					run(t, tx, "DELETE FROM cards")
					time.Sleep(age)
					keepArchiving(t, c.DB(archiving), store)
					time.Sleep(20 * time.Second)
					require.Len(t, store.names("base"), 1)
					require.NoError(t, tx.Commit())
				})
			})
		}
	}
}
