package engine

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
)

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func openMachine(t *testing.T) *Machine {
	m := &Machine{disk: pages.Disk{FS: memfs.New(), Dir: "/db"}, revised: make(chan struct{}), saving: make(chan struct{}, 1)}
	_, err := m.Applied()
	require.NoError(t, err)
	return m
}

// A backup takes the local version after its barrier. It must not get the blank one.
func TestNoVersionIsGivenOutDuringRestore(t *testing.T) {
	m := openMachine(t)
	var snapshot bytes.Buffer
	require.NoError(t, m.working.File.WriteSnapshot(&snapshot, asJSON(shared{Format: Pages})))
	e := &Engine{machine: m}
	require.NoError(t, m.Restore(readerFunc(func(b []byte) (int, error) {
		_, _, err := e.Local()
		require.ErrorIs(t, err, replica.ErrNoEffect)
		return snapshot.Read(b)
	})))
	require.NoError(t, m.Commit(1))
	_, _, err := e.Local()
	require.NoError(t, err)
}

func TestStartAfterCloseReplaysNothing(t *testing.T) {
	m := openMachine(t)
	m.store.Accept()
	require.NoError(t, m.Commit(5))
	require.NoError(t, (&Engine{machine: m}).CloseFiles())

	next := &Machine{disk: m.disk}
	defer next.Close()
	applied, err := next.Applied()
	require.NoError(t, err)
	require.EqualValues(t, 5, applied)
}

// replica makes a checkpoint after each 1/256 of the pinned size in the log. If checkpoints were larger than that, the
// time of a restore would grow with the square of its size.
func TestPinnedSizeCoversTheCheckpointOfAnIncompleteChange(t *testing.T) {
	m := openMachine(t)
	file := m.working.File
	large := file.Current.Draft(1)
	_, err := large.WriteAt(bytes.Repeat([]byte{1}, 2*pages.PartSize), 0)
	require.NoError(t, err)
	require.NoError(t, large.Truncate(1<<30))
	require.NoError(t, pages.Diff(file.Current, large, nil, pages.PartSize, func(part []byte, last bool) (err error) {
		if !last {
			_, err = file.Apply(part)
		}
		return err
	}))
	require.NoError(t, m.Commit(1))
	require.NoError(t, m.Sync())

	_, size, release := m.Pin()
	defer release()
	checkpoint, err := m.disk.FS.Open("/db/checkpoint", false)
	require.NoError(t, err)
	written, err := checkpoint.Size()
	require.NoError(t, err)
	require.Greater(t, written, int64(mib))
	require.LessOrEqual(t, written, size/256)
}

func TestShortageOfRoomFreesTheBlocksOfTheLastCheckpoint(t *testing.T) {
	m := openMachine(t)
	file := m.working.File
	fill := func(with byte) {
		draft := file.Current.Draft(uint64(with))
		defer draft.Release()
		_, err := draft.WriteAt(bytes.Repeat([]byte{with}, 2*mib), 0)
		require.NoError(t, err)
		require.NoError(t, pages.Diff(file.Current, draft, nil, pages.PartSize, func(part []byte, _ bool) error {
			_, err := file.Apply(part)
			return err
		}))
	}
	fill(1)
	require.NoError(t, m.Commit(1))
	require.NoError(t, m.Sync())
	fill(2)
	m.At(replica.Position{Index: 3})
	m.makeRoom(m.store.Room())
	require.Zero(t, m.store.Sweep().Stale)
}
