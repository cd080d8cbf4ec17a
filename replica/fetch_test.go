package replica

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

// serveSnapshots serves snapshot files. It breaks each connection after limit bytes. It returns the
// server's address, and a counter of the bytes sent.
func serveSnapshots(t *testing.T, files *snapshotDir, limit int) (address string, sent *atomic.Int64) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	sent = &atomic.Int64{}
	server := &listener{
		Listener: l, greeter: &greeter{self: *testRemote(1), dirOf: testDirOf}, logger: slog.New(slog.DiscardHandler),
		serve: func(conn net.Conn, g *greeting) error {
			return files.serve(&brittleConn{conn, limit, sent}, g.Snapshot)
		},
	}
	var running sync.WaitGroup
	running.Go(func() { server.run(t.Context(), func(error) {}) })
	t.Cleanup(running.Wait) // the context has ended by then
	return l.Addr().String(), sent
}

func newFetcher(t *testing.T, address string, wanted *snapshotInfo) *fetcher {
	return &fetcher{
		files: testDir(t), dialer: &dialer{greeter: &greeter{self: *testRemote(2), dirOf: testDirOf}}, logger: slog.New(slog.DiscardHandler), from: 1,
		address: func(uint64) string { return address }, wanted: wanted,
	}
}

func TestSnapshotTransferContinuesAfterBrokenConnections(t *testing.T) {
	source := testDir(t)
	saved, err := source.save(&snapshotInfo{Index: 9, Term: 3, members: testMembers}, writeBody(bytes.Repeat([]byte("state"), 1<<20)))
	require.NoError(t, err)
	address, sent := serveSnapshots(t, source, 1<<20)
	f := newFetcher(t, address, &snapshotInfo{Index: 9, Term: 3})
	got, err := f.run(t.Context())
	require.NoError(t, err)
	assert.Equal(t, saved.size, got.size)
	assert.Equal(t, testMembers.addresses, got.members.addresses)
	assert.Less(t, sent.Load(), saved.size+saved.size/10, "received bytes are not sent again")

	want, err := os.ReadFile(source.name(9, 3))
	require.NoError(t, err)
	have, err := os.ReadFile(f.files.name(9, 3))
	require.NoError(t, err)
	assert.True(t, bytes.Equal(want, have))
}

// A snapshot transfer must start over if the sender's file differs from the part received so far.
// Here that part came from one member, and the receiver asks another member for the rest.
func TestSnapshotTransferRestartsWithAnotherFile(t *testing.T) {
	first, second := testDir(t), testDir(t)
	for i, files := range []*snapshotDir{first, second} {
		body := bytes.Repeat([]byte{byte(i)}, 1<<20)
		_, err := files.save(&snapshotInfo{Index: 9, Term: 3, members: testMembers}, writeBody(body))
		require.NoError(t, err)
	}
	address, _ := serveSnapshots(t, second, 10<<20)
	f := newFetcher(t, address, &snapshotInfo{Index: 9, Term: 3})
	part, err := os.ReadFile(first.name(9, 3))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.files.name(9, 3)+partialSuffix, part[:500_000], 0o644))
	_, err = f.run(t.Context())
	require.NoError(t, err)
}

var errSnapshotDisk = errors.New("input/output error")

// memoryTransfer returns a fetcher that stores a snapshot of this size in memory. It also returns
// the sender's file, and a counter of the bytes sent.
func memoryTransfer(t *testing.T, size int) (f *fetcher, fs *memfs.FS, content []byte, sent *atomic.Int64) {
	source := testDir(t)
	_, err := source.save(&snapshotInfo{Index: 9, Term: 3, members: testMembers}, writeBody(bytes.Repeat([]byte("x"), size)))
	require.NoError(t, err)
	content, err = os.ReadFile(source.name(9, 3))
	require.NoError(t, err)
	address, sent := serveSnapshots(t, source, 2*size)
	f, fs = newFetcher(t, address, &snapshotInfo{Index: 9, Term: 3}), memfs.New()
	f.files, err = openSnapshotDir(fs, "snapshots", source.group)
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
	_, err = f.files.check(f.files.name(9, 3))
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
			failOnce(fs, tt.kind, partialSuffix)
			_, err := f.run(t.Context())
			require.ErrorIs(t, err, errSnapshotDisk)
			require.NotErrorIs(t, err, errSnapshotDamaged, "the sender's file is intact")
			left, err := f.files.list("")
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
			file, err := fs.Open(f.files.name(9, 3)+partialSuffix, true)
			require.NoError(t, err)
			_, err = file.WriteAt(left, 0)
			require.NoError(t, err)
			failOnce(fs, memfs.Sync, partialSuffix)
			require.ErrorIs(t, file.Sync(), errSnapshotDisk)
			fs.Kill()

			requireDurableTransfer(t, f, fs)
			assert.Less(t, int(sent.Load()), size-tt.intact+2*snapshotBlock, "intact blocks are not sent again")
		})
	}
}

func TestSnapshotTransferOfDeletedFile(t *testing.T) {
	address, _ := serveSnapshots(t, testDir(t), 1<<20)
	_, err := newFetcher(t, address, &snapshotInfo{Index: 9, Term: 3}).run(t.Context())
	assert.ErrorIs(t, err, errRefused)
}

func TestSnapshotTransfersTakeTurns(t *testing.T) {
	h, err := newHost(Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}}, true)
	require.NoError(t, err)
	defer h.Close()
	for range mostReceived {
		h.host.receiving <- struct{}{}
	}
	r := newRunner(typed[uint64](&sum{}), testDir(t))
	h.host.fetch(h.host.workers[0], fetchSnapshot{g: &group{runner: r}, from: 2, info: &snapshotInfo{Index: 9, Term: 3}})
	begun := func() bool {
		files, err := r.files.list(partialSuffix)
		return assert.NoError(t, err) && len(files) > 0
	}
	require.Never(t, begun, 50*time.Millisecond, 5*time.Millisecond)
	<-h.host.receiving
	require.Eventually(t, begun, 10*time.Second, time.Millisecond)
	r.fetch.cancel()
	r.wait()
}
