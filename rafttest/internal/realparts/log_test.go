package realparts

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/storagetest"
)

// store makes a Log a storagetest.Store.
type store struct{ Log }

func (s store) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return s.SaveReady(raft.Ready{Snapshot: snap, Entries: entries, HardState: hs, MustSync: true})
}

func (s store) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	return s.SaveSnapshot(i, cs, nil)
}

// pebbleStore is a storagetest.PowerLoser.
type pebbleStore struct {
	store
	disk *memfs.FS
}

func openPebbleStore(disk *memfs.FS) (storagetest.Store, error) {
	db, err := pebbleOnFS(rafttest.Server{FS: disk, Dir: "log"})
	return pebbleStore{store{Log{db}}, disk}, err
}

func (s pebbleStore) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return s.SaveReady(raft.Ready{Snapshot: snap, Entries: entries, HardState: hs})
}

func (s pebbleStore) Reopen() (storagetest.Store, error) { return s.Restart() }

// Restart goes on with a copy of the disk, because Close syncs, and Pebble ends the process if its disk fails.
func (s pebbleStore) Restart() (storagetest.Store, error) {
	defer s.Close()
	return openPebbleStore(s.disk.Clone())
}

func (s pebbleStore) LosePower() (storagetest.Store, error) {
	defer s.Close()
	disk := s.disk.Clone()
	disk.PowerFailure(nil, 0)
	return openPebbleStore(disk)
}

// boltStore is a storagetest.Reopener. bbolt needs real files, so it cannot lose power.
type boltStore struct {
	store
	dir string
}

func openBoltStore(dir string) (storagetest.Store, error) {
	db, err := boltInDir(rafttest.Server{Dir: dir})
	return boltStore{store{Log{db}}, dir}, err
}

// Reopen may call Close, which releases the lock and writes nothing.
func (s boltStore) Reopen() (storagetest.Store, error) {
	if err := s.Close(); err != nil {
		return nil, err
	}
	return openBoltStore(s.dir)
}

func TestLogOnPebble(t *testing.T) {
	storagetest.Run(t, func(t *testing.T) storagetest.Store {
		s, err := openPebbleStore(memfs.New())
		require.NoError(t, err)
		return s
	})
}

func TestLogOnBolt(t *testing.T) {
	storagetest.Run(t, func(t *testing.T) storagetest.Store {
		s, err := openBoltStore(t.TempDir())
		require.NoError(t, err)
		return s
	})
}
