package snapshot

import (
	"errors"
	"io"
	"log/slog"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// badEnds cannot read its files beyond an offset.
type badEnds struct {
	*memfs.FS
	from int64
}

func (b *badEnds) Open(name string, create bool) (raftlog.File, error) {
	f, err := b.FS.Open(name, create)
	return badEnd{f, b}, err
}

type badEnd struct {
	raftlog.File
	disk *badEnds
}

func (f badEnd) ReadAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) > f.disk.from {
		return 0, errSnapshotDisk
	}
	return f.File.ReadAt(b, offset)
}

func largeSnapshot(t *testing.T) (*badEnds, *Dir, *base.SnapshotInfo) {
	fs := &badEnds{FS: memfs.New(), from: math.MaxInt64}
	d := DirAt(fs, "snapshots", 7)
	info, err := d.Save(savedIn(t, d, base.SnapshotInfo{Index: 9, Term: 3}), func(w io.Writer) error {
		_, err := w.Write(make([]byte, 3*copyPiece))
		return err
	})
	require.NoError(t, err)
	return fs, d, info
}

func TestSnapshotRestoreTellsDamageFromFailedRead(t *testing.T) {
	fs, d, info := largeSnapshot(t)
	restore := func() error {
		return d.Restore(func() error { return nil }, info, func(r io.Reader) error {
			_, _ = io.Copy(io.Discard, r)
			return errors.New("the machine hides the cause")
		})
	}
	fs.from = copyPiece
	require.ErrorIs(t, restore(), fileread.ErrFailed)
	require.NotErrorIs(t, restore(), raft.ErrDataLoss)
	fs.from = math.MaxInt64
	fs.Flip(d.Name(9, 3), copyPiece, 1)
	require.ErrorIs(t, restore(), raft.ErrDataLoss)
}

// After a refusal, the sender offers another snapshot.
func TestSnapshotThatCannotBeReadIsRefused(t *testing.T) {
	for _, from := range []int64{0, 2*copyPiece - 1} {
		fs, source, info := largeSnapshot(t)
		fs.from = from
		dial, _ := serveSnapshots(t, source, math.MaxInt)
		_, err := DirAt(memfs.New(), "snapshots", 7).Fetch(t.Context(), info, 1, dial, slog.New(slog.DiscardHandler))
		require.ErrorIs(t, err, wire.ErrRefused)
	}
}

func TestSnapshotThatReceiverCannotReadIsKept(t *testing.T) {
	fs, d, info := largeSnapshot(t)
	fs.from = copyPiece
	_, err := d.Accept(d.Name(9, 3), info)
	require.ErrorIs(t, err, base.ErrSnapshotNotStored)
	fs.from = math.MaxInt64
	_, err = d.check(d.Name(9, 3))
	require.NoError(t, err)
}
