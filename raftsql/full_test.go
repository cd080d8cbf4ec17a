package raftsql_test

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const insertNote = "INSERT INTO notes DEFAULT VALUES"

// openFillable opens members 1 to 3, of which the first leads. A filled disk refuses every write, as on ZFS.
func openFillable(t *testing.T) (dbs [4]*raftsql.DB, fill func(ids ...int)) {
	n, app := rafttest.NewNetwork(t, 3), raftsql.New(notes)
	var disks [4]faultyDisk
	for id := uint64(1); id <= 3; id++ {
		d := &disks[id]
		d.FS = n.Disk(id) // it holds the log, too
		d.Fault = d.fault
		require.NoError(t, n.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
			dbs[id], err = raftsql.OpenOn(app, t.Context(), cfg, pages.Disk{FS: d.FS})
			return dbs[id], err
		}))
	}
	require.NoError(t, dbs[1].Member().Lead(soon(t), 1))
	return dbs, func(ids ...int) {
		for _, id := range ids {
			disks[id].full.Store(true)
			t.Cleanup(func() { disks[id].full.Store(false) })
		}
	}
}

// In some runs, a member does not have the schema yet.
func TestWritesFailWithErrFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dbs, fill := openFillable(t)
		run(t, dbs[2].SQL(), insertNote)
		fill(1, 2, 3)
		_ = try(within(t, 10*time.Second), dbs[1].SQL(), insertNote) // the members notice it
		for id := 1; id <= 3; id++ {
			assert.ErrorIs(t, try(soon(t), dbs[id].SQL(), insertNote), replica.ErrFull, "member %d", id)
		}
	})
}

func TestQueriesGoOnWhileMostDisksAreFull(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, full := range [][]int{{1, 2}, {2, 3}, {1, 2, 3}} {
		t.Run(fmt.Sprint(full), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dbs, fill := openFillable(t)
				for _, id := range []int{1, 3, 2} {
					run(t, dbs[id].SQL(), insertNote)
					query(t, dbs[id].SQL(), "SELECT id FROM notes") // a follower's first read needs its disk
				}
				time.Sleep(time.Second)
				fill(full...)
				_ = try(soon(t), dbs[3].SQL(), insertNote) // the members notice it
				for _, db := range dbs[1:] {
					assert.ErrorIs(t, try(soon(t), db.SQL(), insertNote), replica.ErrFull)
					assert.Equal(t, "3", query(t, db.SQL(), "SELECT count(*) FROM notes"))
					s := db.Member().Status()
					assert.EqualValues(t, 1, s.Leader)
					assert.Empty(t, s.Unready)
					for _, warning := range s.Warnings {
						assert.Contains(t, warning, "make room")
					}
				}
				err := dbs[2].Member().Remove(soon(t), 3, replica.Force)
				require.ErrorContains(t, err, "the disk is full")
				assert.NotContains(t, err.Error(), "busy with a write")
			})
		})
	}
}
