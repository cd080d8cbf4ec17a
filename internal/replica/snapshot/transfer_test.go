package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog/memfs"
)

// brittleConn breaks after a number of bytes.
type brittleConn struct {
	net.Conn
	left int
	sent *atomic.Int64
}

func (c *brittleConn) Write(b []byte) (int, error) {
	n := min(len(b), c.left)
	written, err := c.Conn.Write(b[:n])
	c.left -= written
	c.sent.Add(int64(written))
	if err == nil && n < len(b) {
		err = io.ErrClosedPipe
	}
	return written, err
}

// serveSnapshots serves snapshot files. It breaks each connection after limit bytes. It also returns a
// counter of the bytes sent.
func serveSnapshots(t *testing.T, files *Dir, limit int) (dial Dial, sent *atomic.Int64) {
	sent = &atomic.Int64{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	return func(_ context.Context, req *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
		client, server := net.Pipe()
		running.Go(func() {
			defer server.Close()
			_ = files.Serve(&brittleConn{server, limit, sent}, req, false) // the client notices a failure
		})
		answer := &wire.Answer{}
		err := wire.ReadGreeting(client, answer)
		if answer.Refused != "" {
			err = wire.ErrRefused
		}
		return client, answer, err
	}, sent
}

func newFetcher(t *testing.T, dial Dial, wanted *base.SnapshotInfo) *fetcher {
	return &fetcher{files: testDir(t), dial: dial, logger: slog.New(slog.DiscardHandler), from: 1, wanted: wanted}
}

func TestSnapshotTransferContinuesAfterBrokenConnections(t *testing.T) {
	source := testDir(t)
	saved, err := source.Save(&base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}, writeBody(bytes.Repeat([]byte("state"), 1<<20)))
	require.NoError(t, err)
	dial, sent := serveSnapshots(t, source, 1<<20)
	f := newFetcher(t, dial, &base.SnapshotInfo{Index: 9, Term: 3})
	got, err := f.run(t.Context())
	require.NoError(t, err)
	assert.Equal(t, saved.Size, got.Size)
	assert.Equal(t, testMembers.Addresses, got.Members.Addresses)
	assert.Less(t, sent.Load(), saved.Size+saved.Size/10, "received bytes are not sent again")

	want, err := os.ReadFile(source.Name(9, 3))
	require.NoError(t, err)
	have, err := os.ReadFile(f.files.Name(9, 3))
	require.NoError(t, err)
	assert.True(t, bytes.Equal(want, have))
}

// A snapshot transfer must start over if the sender's file differs from the part received so far.
// Here that part came from one member, and the receiver asks another member for the rest.
func TestSnapshotTransferRestartsWithAnotherFile(t *testing.T) {
	first, second := testDir(t), testDir(t)
	for i, files := range []*Dir{first, second} {
		body := bytes.Repeat([]byte{byte(i)}, 1<<20)
		_, err := files.Save(&base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}, writeBody(body))
		require.NoError(t, err)
	}
	dial, _ := serveSnapshots(t, second, 10<<20)
	f := newFetcher(t, dial, &base.SnapshotInfo{Index: 9, Term: 3})
	part, err := os.ReadFile(first.Name(9, 3))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.files.Name(9, 3)+PartialSuffix, part[:500_000], 0o644))
	_, err = f.run(t.Context())
	require.NoError(t, err)
}

var errSnapshotDisk = errors.New("input/output error")

// memoryTransfer returns a fetcher that stores a snapshot of this size in memory. It also returns
// the sender's file, and a counter of the bytes sent.
func memoryTransfer(t *testing.T, size int) (f *fetcher, fs *memfs.FS, content []byte, sent *atomic.Int64) {
	source := testDir(t)
	_, err := source.Save(&base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}, writeBody(bytes.Repeat([]byte("x"), size)))
	require.NoError(t, err)
	content, err = os.ReadFile(source.Name(9, 3))
	require.NoError(t, err)
	dial, sent := serveSnapshots(t, source, 2*size)
	f, fs = newFetcher(t, dial, &base.SnapshotInfo{Index: 9, Term: 3}), memfs.New()
	f.files, err = OpenDir(fs, "snapshots", source.group)
	require.NoError(t, err)
	return f, fs, content, sent
}

// failOnce makes the first operation of this kind on a file with this suffix fail.
func failOnce(fs *memfs.FS, kind memfs.OpKind, suffix string) {
	failed := false
	fs.Fault = func(op memfs.Op) error {
		if failed || op.Kind != kind || !strings.HasSuffix(op.Name, suffix) {
			return nil
		}
		failed = true
		return errSnapshotDisk
	}
}

func requireDurableTransfer(t *testing.T, f *fetcher, fs *memfs.FS) {
	t.Helper()
	_, err := f.run(t.Context())
	require.NoError(t, err)
	fs.PowerFailure(nil, 0)
	_, err = f.files.check(f.files.Name(9, 3))
	require.NoError(t, err)
}

func TestSnapshotTransferEndsWhenTheDiskFails(t *testing.T) {
	for _, tt := range []struct {
		name string
		kind memfs.OpKind
		size int
	}{
		{"write", memfs.Write, 1 << 20},
		{"sync during the transfer", memfs.Sync, steadyPiece + 1<<20},
		{"last sync", memfs.Sync, 1 << 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, fs, _, _ := memoryTransfer(t, tt.size)
			failOnce(fs, tt.kind, PartialSuffix)
			_, err := f.run(t.Context())
			require.ErrorIs(t, err, errSnapshotDisk)
			require.NotErrorIs(t, err, base.ErrSnapshotCorrupt, "the sender's file is intact")
			left, err := f.files.List("")
			require.NoError(t, err)
			require.Empty(t, left)
			requireDurableTransfer(t, f, fs)
		})
	}
}

// An earlier process has left a part of the file, and the sync of that part has failed.
func TestSnapshotTransferResumesAfterRestart(t *testing.T) {
	const size = 1 << 20
	for _, tt := range []struct {
		name         string
		left, intact int // the byte at the offset intact is damaged, if it was left
	}{
		{"half of the file", size / 2, size / 2},
		{"the whole file", 2 * size, size + 1<<10},
		{"a damaged block", size / 2, size / 4},
		{"a damaged header", size / 2, 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, fs, content, sent := memoryTransfer(t, size)
			left := content[:min(tt.left, len(content))]
			if tt.intact < len(left) {
				left[tt.intact]++
			}
			file, err := fs.Open(f.files.Name(9, 3)+PartialSuffix, true)
			require.NoError(t, err)
			_, err = file.WriteAt(left, 0)
			require.NoError(t, err)
			failOnce(fs, memfs.Sync, PartialSuffix)
			require.ErrorIs(t, file.Sync(), errSnapshotDisk)
			fs.Kill()

			requireDurableTransfer(t, f, fs)
			assert.Less(t, int(sent.Load()), size-tt.intact+2*snapshotBlock, "intact blocks are not sent again")
		})
	}
}

func TestSnapshotTransferOfDeletedFile(t *testing.T) {
	dial, _ := serveSnapshots(t, testDir(t), 1<<20)
	_, err := newFetcher(t, dial, &base.SnapshotInfo{Index: 9, Term: 3}).run(t.Context())
	assert.ErrorIs(t, err, wire.ErrRefused)
}

func TestSnapshotTransferDeletesOtherParts(t *testing.T) {
	f, fs, _, _ := memoryTransfer(t, 1<<16)
	for _, index := range []uint64{5, 12} {
		_, err := fs.Open(f.files.Name(index, 3)+PartialSuffix, true)
		require.NoError(t, err)
	}
	requireDurableTransfer(t, f, fs)
	left, err := f.files.List("")
	require.NoError(t, err)
	assert.Equal(t, []string{f.files.Name(9, 3)}, left)
}

func TestSnapshotDirectoryIsMadeAgain(t *testing.T) {
	source, info := testDir(t), &base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}
	dial, _ := serveSnapshots(t, source, 1<<20)
	f := newFetcher(t, dial, info)
	for range 2 {
		_, err := source.Save(info, writeBody([]byte("state")))
		require.NoError(t, err)
		_, err = f.run(t.Context())
		require.NoError(t, err)
		require.NoError(t, errors.Join(os.RemoveAll(source.path), os.RemoveAll(f.files.path)))
	}
}
