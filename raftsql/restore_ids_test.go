package raftsql_test

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

const (
	countedUsers = "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, name);"
	addUser      = "INSERT INTO users (name) VALUES ('new') RETURNING id;"
)

// The cluster has handed out the ids up to 100, and has deleted those rows.
func TestRestoreRepeatsNoID(t *testing.T) {
	const other, seed = "CREATE TABLE other (a);", "INSERT INTO users (name) VALUES ('seed');"
	const two = countedUsers + "INSERT INTO users VALUES (2, 'old');"
	for name, tt := range map[string]struct {
		migrations        []string
		file, after, want string
	}{
		"a higher counter":       {file: countedUsers + "INSERT INTO users VALUES (500, 'old')", want: "500 501"},
		"a lower counter":        {file: two, want: "2 101"},
		"an unused table":        {file: countedUsers, want: "101"},
		"another spelling":       {file: "CREATE TABLE USERS (id INTEGER PRIMARY KEY AUTOINCREMENT, name)", want: "101"},
		"UTF-16":                 {file: "PRAGMA encoding = 'UTF-16';" + two, want: "2 101"},
		"a tool creates it":      {file: other, after: countedUsers, want: "101"},
		"a tool renames it":      {file: two + "ALTER TABLE users RENAME TO old", after: "ALTER TABLE old RENAME TO users; VACUUM", want: "2 101"},
		"the upgrade step":       {file: two, after: "UPDATE sqlite_sequence SET seq = 0", want: "2 3"},
		"a migration creates it": {migrations: []string{other, countedUsers + seed}, file: other, want: "1 101"},
		"a migration adds a row": {migrations: []string{countedUsers, other + seed}, file: two, want: "2 101 102"},
		"a migration rebuilds it": {migrations: []string{countedUsers, `CREATE TABLE next (id INTEGER PRIMARY KEY AUTOINCREMENT, name, age);
			INSERT INTO next SELECT *, 0 FROM users; DROP TABLE users; ALTER TABLE next RENAME TO users`}, file: two, want: "2 101"},
	} {
		t.Run(name, func(t *testing.T) {
			newProgram(tt.migrations...).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				if tt.migrations == nil {
					run(t, c.DB(1).SQL(), countedUsers)
				}
				run(t, c.DB(1).SQL(), "INSERT INTO users (id) VALUES (100); DELETE FROM users")
				require.NoError(t, c.DB(2).Restore(soon(t), edited(t, nil, tt.file)))
				run(t, c.DB(3).SQL(), tt.after+";"+addUser)
				require.Equal(t, tt.want, read(t, c.DB(1), "SELECT id FROM users ORDER BY id"))
				require.Equal(t, "ok", read(t, c.DB(1), "PRAGMA integrity_check"))
			})
		})
	}
}

func TestImportKeepsTheIDsOfSeededRows(t *testing.T) {
	newProgram(countedUsers, "CREATE TABLE other (a);"+addUser).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		require.Equal(t, "1", read(t, c.DB(1), "SELECT id FROM users"))
		require.NoError(t, c.DB(1).Restore(soon(t), edited(t, nil, countedUsers)))
		require.Equal(t, "1", read(t, c.DB(1), "SELECT id FROM users"))
	})
}

func TestRestoreRepeatsNoIDOfConcurrentWriters(t *testing.T) {
	newProgram(countedUsers).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		saved := backup(t, c.DB(1)).Bytes()
		var writers sync.WaitGroup
		var seen sync.Map
		for id := uint64(1); id <= 3; id++ {
			writers.Go(func() {
				for range 40 {
					var user int
					assert.NoError(t, c.DB(id).SQL().QueryRowContext(soon(t), addUser).Scan(&user))
					_, repeated := seen.Swap(user, true)
					assert.False(t, repeated, user)
				}
			})
		}
		for i := range uint64(6) {
			assert.NoError(t, c.DB(1+i%3).Restore(soon(t), bytes.NewReader(saved)))
		}
		writers.Wait()
	})
}

func TestRestoreReplacesCorruptCounters(t *testing.T) {
	const schema = "CREATE TABLE filler (a); CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted VALUES (1)"
	for name, corrupt := range map[string]func(*testing.T, *sqltest.Cluster){
		"a bad page": func(t *testing.T, c *sqltest.Cluster) {
			run(t, c.DB(1).SQL(), `CREATE INDEX i ON filler (a); PRAGMA writable_schema = ON;
				UPDATE sqlite_schema SET rootpage = (SELECT rootpage FROM sqlite_schema WHERE name = 'i') WHERE name = 'sqlite_sequence'`)
		},
		"a bad block on all members": func(t *testing.T, c *sqltest.Cluster) {
			run(t, c.DB(1).SQL(), "INSERT INTO sqlite_sequence VALUES ('MARK2', 1)")
			time.Sleep(3 * time.Second)
			for id := uint64(1); id <= 3; id++ {
				require.NoError(t, c.DB(id).Member().Snapshot(soon(t)))
				require.NoError(t, spoil("blocks-1", "MARK2", "wrong")(c.Dir(id)))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := sqltest.NewCluster(t, 3, raftsql.New(schema))
				read(t, c.DB(1), "SELECT 1")
				saved, err := io.ReadAll(backup(t, c.DB(1)))
				require.NoError(t, err)
				corrupt(t, c)
				require.NoError(t, c.DB(1).Restore(soon(t), bytes.NewReader(saved)))
				for id := uint64(1); id <= 3; id++ {
					require.Equal(t, fmt.Sprint(id+1), query(t, c.DB(id).SQL(), "INSERT INTO counted DEFAULT VALUES RETURNING id"))
				}
			})
		})
	}
}
