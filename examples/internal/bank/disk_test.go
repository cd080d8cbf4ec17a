package bank

import (
	"fmt"
	"io"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// database stands for the files of one server. Both releases can read it.
type database struct {
	Index, Enabled uint64
	Balances       map[string]int
}

// onDisk has the methods of replica.Persistent, except Commit.
type onDisk struct {
	db      *database
	version uint64 // of the release
}

func (d onDisk) Applied() (uint64, error) {
	if d.db.Enabled > d.version {
		return 0, fmt.Errorf("the database needs version %d: upgrade this member", d.db.Enabled)
	}
	return d.db.Index, nil
}

func (onDisk) Sync() error { return nil }

type diskBank struct {
	*Bank
	onDisk
}

func (b diskBank) Commit(index uint64) error {
	*b.db = database{Index: index, Enabled: b.Enabled, Balances: maps.Clone(b.Balances)}
	return nil
}

type oldDiskBank struct {
	oldBank
	onDisk
}

func (b oldDiskBank) Commit(index uint64) error {
	b.db.Index, b.db.Balances = index, maps.Clone(b.oldBank)
	return nil
}

// uncheckedBank is release 1 on disk, without the check in Applied.
type uncheckedBank struct{ oldDiskBank }

func (b uncheckedBank) Applied() (uint64, error) { return b.db.Index, nil }

func openDiskBank(db *database) diskBank {
	b := diskBank{New(), onDisk{db, Version}}
	maps.Copy(b.Balances, db.Balances)
	b.Enabled = db.Enabled
	return b
}

func openOldDiskBank(db *database) oldDiskBank {
	b := oldDiskBank{oldBank{}, onDisk{db, 1}}
	maps.Copy(b.oldBank, db.Balances)
	return b
}

// afterEnableOnDisk runs a test on three members that have rolled back once, and then enabled version 2.
// db belongs to member 3.
func afterEnableOnDisk(t *testing.T, test func(t *testing.T, s site, one *replica.Member[diskBank, Command, bool], db *database)) {
	synctest.Test(t, func(t *testing.T) {
		s := site{rafttest.NewNetwork(t, 3), t}
		var dbs [4]database
		one := deploy[diskBank, Command](s, 1, Version, openDiskBank(&dbs[1]))
		deploy[diskBank, Command](s, 2, Version, openDiskBank(&dbs[2]))
		deploy[diskBank, Command](s, 3, Version, openDiskBank(&dbs[3]))
		s.Kill(3) // before its database is opened again
		_, err := deploy[oldDiskBank, oldCommand](s, 3, 1, openOldDiskBank(&dbs[3])).Do(t.Context(), oldCommand{Account: "a", Amount: 1})
		require.NoError(t, err)
		s.Kill(3)
		deploy[diskBank, Command](s, 3, Version, openDiskBank(&dbs[3]))
		_, err = one.Do(t.Context(), Command{Enable: Version})
		require.NoError(t, err)
		settle()
		s.Kill(3)
		test(t, s, one, &dbs[3])
	})
}

func TestRollbackOnDiskAfterEnable(t *testing.T) {
	t.Run("with the check, the old release stops", func(t *testing.T) {
		afterEnableOnDisk(t, func(t *testing.T, s site, _ *replica.Member[diskBank, Command, bool], db *database) {
			err := s.Run(3, func(cfg replica.Config) (io.Closer, error) {
				return replica.Open(t.Context(), cfg, openOldDiskBank(db))
			})
			require.ErrorContains(t, err, "upgrade this member")
			three := deploy[diskBank, Command](s, 3, Version, openDiskBank(db))
			paid, err := three.Do(t.Context(), Command{Account: "a", Amount: -5})
			require.NoError(t, err)
			assert.False(t, paid)
		})
	})
	t.Run("without it, members differ", func(t *testing.T) {
		afterEnableOnDisk(t, func(t *testing.T, s site, one *replica.Member[diskBank, Command, bool], db *database) {
			three := deploy[uncheckedBank, oldCommand](s, 3, 1, uncheckedBank{openOldDiskBank(db)})
			paid, err := three.Do(t.Context(), oldCommand{Account: "a", Amount: -5})
			require.NoError(t, err)
			assert.True(t, paid)
			require.NoError(t, one.Read(t.Context(), func(b diskBank) { assert.Equal(t, 1, b.Balances["a"]) }))
		})
	})
}
