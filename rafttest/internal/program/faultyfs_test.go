//go:build slow

package program

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

// failsOnce fails the next operation of a kind.
type failsOnce struct {
	kind   memfs.OpKind
	failed diskOp
}

func (f *failsOnce) sabotage(op diskOp) error {
	if op.kind != f.kind {
		return nil
	}
	f.kind, f.failed = "", op
	return syscall.EIO
}

func (f *failsOnce) syncFailed(err error) error { return err }

func TestFailedWriteTearsNoSectorThatItOverwrites(t *testing.T) {
	for _, tt := range []struct {
		name                         string
		size, offset, length, stored int
		needsSpace                   bool
	}{
		{"a small append", 100, 100, 40, 20, false},
		{"an append beyond the last sector", 500, 500, 100, 12, true},
		{"an empty file", 0, 0, 100, 0, true},
		{"an overwrite of one sector", 100, 0, 100, 0, false},
		{"an overwrite of three sectors", 2000, 100, 1400, 412, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fault := &failsOnce{}
			f, err := newFaultyFS(memfs.New(), fault).Open("f", true)
			require.NoError(t, err)
			_, err = f.WriteAt(make([]byte, tt.size), 0)
			require.NoError(t, err)

			fault.kind = memfs.Write
			n, err := f.WriteAt(bytes.Repeat([]byte{1}, tt.length), int64(tt.offset))
			require.ErrorIs(t, err, syscall.EIO)
			assert.Equal(t, tt.stored, n)
			assert.Equal(t, tt.stored, bytes.Count(readAt(f, 0, max(tt.size, tt.offset+n)), []byte{1}))
			assert.Equal(t, tt.needsSpace, fault.failed.needsSpace)
		})
	}
}

func TestFailedSyncDropsDataUntilItIsWrittenAgain(t *testing.T) {
	fault, files := &failsOnce{kind: memfs.Sync}, memfs.New()
	disk := newFaultyFS(files, fault)
	f, err := disk.Open("a", true)
	require.NoError(t, err)
	write := func() {
		_, err := f.WriteAt([]byte("entry"), 0)
		require.NoError(t, err)
	}
	write()
	require.NoError(t, disk.Rename("a", "b"))
	assert.False(t, hasDroppedData(files, disk.opened()), "the data only await a sync")

	require.ErrorIs(t, f.Sync(), syscall.EIO)
	assert.Equal(t, "b", fault.failed.name)
	require.NoError(t, f.Sync())
	assert.Equal(t, "entry", string(readAt(f, 0, 5)))
	assert.True(t, hasDroppedData(files, disk.opened()))
	assert.True(t, hasDroppedData(files.Clone(), disk.opened()), "also for the next process")

	write()
	assert.False(t, hasDroppedData(files, disk.opened()))
}

func TestKindsOfFiles(t *testing.T) {
	for name, kind := range map[string]string{
		"wal/000012.log":                 "wal/*.log",
		"snap-000a-00ff.db":              "snap-*-*.db",
		"tmp-Q5XJRZWLMNOPK7YTUVSGHIQ5XJ": "tmp-*",
		"state.tmp":                      "state.tmp",
	} {
		assert.Equal(t, kind, varying.ReplaceAllString(name, "*"))
	}
}
