package raftsql_test

import (
	"bytes"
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

// The operator tries one member after another.
func TestRestoreWithCorruptCounters(t *testing.T) {
	const wrongRoot = `CREATE INDEX i ON users (name); PRAGMA writable_schema = ON;
		UPDATE sqlite_schema SET rootpage = (SELECT rootpage FROM sqlite_schema WHERE name = 'i') WHERE name = 'sqlite_sequence'`
	for name, tt := range map[string]struct {
		script  string
		spoiled uint64 // the first members
		want    string
	}{
		"on one member":      {spoiled: 1, want: "101"},
		"on two members":     {spoiled: 2, want: "101"},
		"on all members":     {spoiled: 3, want: "2"},
		"a malformed b-tree": {script: wrongRoot, want: "2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := sqltest.NewCluster(t, 3, raftsql.New(countedUsers))
				run(t, c.DB(1).SQL(), addUser)
				saved := backup(t, c.DB(1)).Bytes()
				run(t, c.DB(1).SQL(), "INSERT INTO users (id) VALUES (100); INSERT INTO sqlite_sequence VALUES ('MARK', 1);"+tt.script)
				time.Sleep(3 * time.Second) // each member now pauses its background check
				for id := uint64(1); id <= tt.spoiled; id++ {
					require.NoError(t, c.DB(id).Member().Snapshot(soon(t)))
					require.NoError(t, spoil("blocks-1", "MARK", "wrong")(c.Dir(id)))
				}
				for id := uint64(1); ; id++ {
					err := c.DB(id).Restore(soon(t), bytes.NewReader(saved))
					if err == nil {
						break
					}
					require.ErrorContains(t, err, "restore through member")
					require.Less(t, id, uint64(3))
				}
				require.Equal(t, tt.want, query(t, c.DB(3).SQL(), addUser))
			})
		})
	}
}
