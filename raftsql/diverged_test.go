package raftsql_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// diverge gives a member another history: it lacks the change that a script makes.
func diverge(t *testing.T, c *sqltest.Cluster, id uint64, script string) {
	e := engine.ForArchive(c.DB(id)).Engine
	var before bytes.Buffer
	require.NoError(t, e.Member.Read(soon(t), func(m *engine.Machine) {
		write, err := m.Snapshot()
		require.NoError(t, err)
		require.NoError(t, write(&before))
	}))
	run(t, c.DB(1).SQL(), script)
	time.Sleep(time.Second)
	require.NoError(t, e.Member.Read(soon(t), func(m *engine.Machine) {
		require.NoError(t, m.Commit(0))
		require.NoError(t, m.Restore(&before))
		require.NoError(t, m.Commit(e.Seen().Index()))
		require.NoError(t, m.Sync())
	}))
}

func requireRefusal(t *testing.T, p program, db *raftsql.DB) {
	t.Helper()
	var n int
	nothing := func(*raftsql.Tx) error { return nil }
	_, execErr := db.SQL().ExecContext(soon(t), "INSERT INTO notes (body) VALUES ('refused')")
	_, beginErr := db.SQL().BeginTx(soon(t), nil)
	_, doErr := p.query.Do(soon(t), db, "SELECT count(*) FROM notes")
	for name, err := range map[string]error{
		"Query": db.SQL().QueryRowContext(soon(t), "SELECT count(*) FROM notes").Scan(&n),
		"Exec":  execErr, "Begin": beginErr, "Do": doErr,
		"Read": db.Read(soon(t), nothing), "ReadAfter": db.ReadAfter(soon(t), db.Seen(), nothing),
	} {
		assert.ErrorIs(t, err, replica.ErrDiverged, name)
	}
	assert.Contains(t, db.Member().Status().Unready, "diverged")
}

func TestDivergedMemberRunsNoSQL(t *testing.T) {
	p := newProgram(notes)
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, p.App)
		diverge(t, c, 3, "INSERT INTO notes (body) VALUES ('one')")
		require.ErrorIs(t, c.DB(1).Member().Verify(soon(t)), replica.ErrDiverged)
		synctest.Wait()
		requireRefusal(t, p, c.DB(3))
		requireRefusal(t, p, p.restart(t, c, 3))
		p.must(t, c.DB(2), "INSERT INTO notes (body) VALUES ('two')")
		require.Equal(t, "one two", read(t, c.DB(1), "SELECT body FROM notes ORDER BY id"))

		require.NoError(t, c.DB(1).Restore(soon(t), backup(t, c.DB(1))))
		time.Sleep(time.Minute)
		require.Equal(t, "one two", read(t, c.DB(3), "SELECT body FROM notes ORDER BY id"))

		diverge(t, c, 3, "DELETE FROM notes")
		require.ErrorIs(t, c.DB(3).Member().Verify(soon(t)), replica.ErrDiverged)
		require.NoError(t, c.Stop(3))
		file := filepath.Join(t.TempDir(), "export")
		require.NoError(t, raftsql.Export(c.Dir(3), file))
		exported, err := os.ReadFile(file)
		require.NoError(t, err)
		_, err = sqlitefile.Copy(io.Discard, bytes.NewReader(exported))
		require.ErrorIs(t, err, sqlitefile.ErrDiverged)
	})
}

func TestRestoreEndsTheRefusalOfAllMembers(t *testing.T) {
	p := newProgram(notes)
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		diverge(t, c, 3, "INSERT INTO notes (body) VALUES ('one')")
		diverge(t, c, 2, "INSERT INTO notes (body) VALUES ('two')")
		require.ErrorIs(t, c.DB(1).Member().Verify(soon(t)), replica.ErrDiverged)
		synctest.Wait()
		requireRefusal(t, p, p.restart(t, c, 2))
		saved := backup(t, c.DB(1)).Bytes()
		require.ErrorIs(t, c.DB(2).Restore(soon(t), bytes.NewReader(saved)), replica.ErrDiverged)
		requireRefusal(t, p, c.DB(1))

		require.NoError(t, c.DB(2).Restore(replica.AllowDiverged(soon(t)), bytes.NewReader(saved)))
		time.Sleep(time.Minute)
		p.must(t, c.DB(3), "INSERT INTO notes (body) VALUES ('three')")
		for id := range uint64(3) {
			require.Equal(t, "one two three", read(t, c.DB(id+1), "SELECT body FROM notes ORDER BY id"))
		}
	})
}
