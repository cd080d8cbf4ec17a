package raftlog

import (
	"log/slog"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// copyingDisk needs room for each write. It is also the space of a reserve.
type copyingDisk struct{ free, reserved int64 }

func (d *copyingDisk) allocate() error {
	if d.free < 2*reserveSize {
		return syscall.ENOSPC
	}
	d.free, d.reserved = d.free-reserveSize, reserveSize
	return nil
}

func (d *copyingDisk) Truncate(int64) error {
	d.free, d.reserved = d.free+d.reserved, 0
	return nil
}

func (d *copyingDisk) Close() error { return nil }

type copyingFile struct {
	File
	disk *copyingDisk
}

func (f copyingFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.disk.free < int64(len(b)) {
		return 0, syscall.ENOSPC
	}
	f.disk.free -= int64(len(b))
	return f.File.WriteAt(b, offset)
}

// The write that finds the disk full must succeed in the reserve. The log must count as full until it
// has its reserve again.
func TestReserveTakesTheWritesUnderWay(t *testing.T) {
	l, err := Open(t.TempDir(), Options{Synchronous: true, FileSize: minFileSize, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	disk := &copyingDisk{free: 2 * reserveSize}
	l.reserve.close()
	l.reserve = &reserve{space: disk}
	require.NoError(t, l.reserve.take())
	f := l.files.current()
	f.file = copyingFile{File: f.file, disk: disk}

	disk.free = 0
	for range 3 {
		var b Batch
		require.NoError(t, b.SetNote(l.Group(1), []byte("note")))
		require.NoError(t, l.Write(&b))
		require.ErrorIs(t, l.Full(), ErrFull)
		require.ErrorIs(t, l.MakeRoom(), ErrFull)
	}
	disk.free = 3 * reserveSize
	require.NoError(t, l.MakeRoom())
	require.NoError(t, l.Full())
	require.EqualValues(t, reserveSize, disk.reserved)
	require.NoError(t, l.Close())
	require.Zero(t, disk.reserved)
}
