package former_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

func accept[In any](*raftsql.Tx, In) (bool, error) { return true, nil }

func TestUpgradeStopsNoMember(t *testing.T) {
	type item struct{ Name, Color string }
	old, next := newProgram(notes), newProgram("\r\n"+notes, "ALTER TABLE notes ADD stars DEFAULT 3 CHECK (stars > 0); INSERT INTO notes (body) VALUES (random())")
	raftsql.Define(old.App, "changed", accept[[]struct{ Name string }])
	changed, added := raftsql.Define(next.App, "changed", accept[[]item]), raftsql.Define(next.App, "added", accept[struct{}])
	old.onCalls(t, func(t *testing.T, c *cluster) {
		require.NoError(t, c.Stop(4))
		last := c.startFormer(4, next.App)
		time.Sleep(3 * time.Second)
		require.NoError(t, last.Announce(4, abilitiesOf(t, next.App)...))
		requireRefusals := func() {
			_, err := added.Do(soon(t), c.DB(1), struct{}{})
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, `does not know the command "added"`)
			_, err = changed.Do(soon(t), c.DB(1), []item{{Color: "red"}})
			require.ErrorContains(t, err, "does not know the field Color")
			_, err = changed.Do(soon(t), c.DB(1), []item{{Name: "a"}})
			require.NoError(t, err)
		}
		old.must(t, c.DB(1), "SELECT 1")
		next.restart(t, c, 1)
		assert.Equal(t, "3", read(t, old.restart(t, c, 3), "SELECT stars FROM notes"), "the old version has run the migration, and starts with it")
		next.restart(t, c, 2)
		requireRefusals()
		require.NoError(t, c.Stop(3))
		requireRefusals()
		c.Start(3)
		_, err := added.Do(soon(t), next.restart(t, c, 3), struct{}{})
		require.NoError(t, err)
		taken := backup(t, c.DB(1))
		old.restart(t, c, 3)
		requireRefusals()
		require.NoError(t, c.DB(1).Restore(soon(t), taken))
		requireRefusals()
		assert.Equal(t, "1", read(t, c.DB(2), "SELECT count(*) FROM notes"))
	})
}

func TestMigrationThatIsEditedOrFailsIsNamed(t *testing.T) {
	const tags = "CREATE TABLE tags (note REFERENCES notes ON DELETE CASCADE)"
	p := newProgram(notes, tags)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		p.must(t, c.DB(3), "INSERT INTO notes DEFAULT VALUES; INSERT INTO tags VALUES (1)")
		require.NoError(t, c.Stop(3))
		_, err := c.Open(3, raftsql.New(notes, tags+" STRICT"))
		assert.ErrorContains(t, err, "migration 2 was edited")
		c.Start(3)
		for text, why := range map[string]string{"DELETE FROM tags; DROP TABLE missing": "no such table", "DELETE FROM notes": "leads nowhere"} {
			bad := newProgram(notes, tags, text)
			db := bad.restart(t, c, 3)
			_, err = bad.exec.Do(soon(t), db, "SELECT 1")
			assert.ErrorIs(t, err, replica.ErrNoEffect)
			assert.ErrorContains(t, err, why)
			assert.Contains(t, db.Member().Status().Unready, "migration 3 has failed")
		}
		rebuilt := newProgram(notes, tags, "CREATE TABLE n (id INTEGER PRIMARY KEY); INSERT INTO n SELECT id FROM notes; DROP TABLE notes; ALTER TABLE n RENAME TO notes")
		assert.Equal(t, "1", read(t, rebuilt.restart(t, c, 3), "SELECT note FROM tags"))
		p.must(t, c.DB(1), "DELETE FROM notes")
		assert.Empty(t, read(t, c.DB(3), "SELECT note FROM tags"))
	})
}
