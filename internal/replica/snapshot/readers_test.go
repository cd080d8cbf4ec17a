package snapshot

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog/memfs"
)

func windowsDir(t *testing.T) (*memfs.FS, *Dir) {
	fs := memfs.New()
	fs.Windows = true
	d, err := OpenDir(fs, "snapshots", 0)
	require.NoError(t, err)
	return fs, d
}

func saveAt(t *testing.T, d *Dir, index uint64) *base.SnapshotInfo {
	t.Helper()
	info, err := d.Save(&base.SnapshotInfo{Index: index, Term: 1, Members: testMembers}, writeBody(make([]byte, 3*copyPiece)))
	require.NoError(t, err)
	return info
}

func TestSnapshotChangesWhileItIsServedOnWindows(t *testing.T) {
	for _, tt := range []struct {
		name string
		next uint64 // the index of the next snapshot
	}{{"deleted", 9}, {"replaced", 5}} {
		t.Run(tt.name, func(t *testing.T) {
			_, d := windowsDir(t)
			saveAt(t, d, 4)
			saveAt(t, d, 5)
			var conns []net.Conn
			served := make(chan error)
			for range 2 {
				client, server := net.Pipe()
				go func() { served <- d.Serve(server, &wire.SnapshotRequest{Index: 5, Term: 1}, false) }()
				require.NoError(t, wire.ReadGreeting(client, &wire.Answer{}))
				conns = append(conns, client)
			}
			next := saveAt(t, d, tt.next)
			require.NoError(t, d.KeepOnly([]*base.SnapshotInfo{next}))
			for _, conn := range conns {
				go func() { _, _ = io.Copy(io.Discard, conn) }()
				require.Equal(t, tt.next == 5, <-served != nil, "only a replacement ends a transfer")
				require.NoError(t, conn.Close())
			}
			names, err := d.List("")
			require.NoError(t, err)
			require.Equal(t, []string{d.Name(tt.next, 1)}, names)
		})
	}
}

// exhaust makes one open of a file with this suffix fail, after `skip` others.
func exhaust(fs *memfs.FS, suffix string, skip int) {
	fs.OpenFault = func(name string) error {
		if strings.HasSuffix(name, suffix) {
			if skip--; skip == -1 {
				return syscall.EMFILE
			}
		}
		return nil
	}
}

// Neither side of a transfer may mistake a lack of descriptors for a damaged or missing file.
func TestSnapshotTransferWithoutDescriptors(t *testing.T) {
	for _, side := range []string{"sender", "receiver"} {
		for skip := range 7 {
			sourceFS, source := windowsDir(t)
			targetFS, target := windowsDir(t)
			info := saveAt(t, source, 5)
			dial, sent := serveSnapshots(t, source, 1<<30)
			exhaust(map[string]*memfs.FS{"sender": sourceFS, "receiver": targetFS}[side], "", skip)
			_, err := target.Fetch(t.Context(), info, 1, dial, slog.New(slog.DiscardHandler))
			if err != nil {
				require.ErrorIs(t, err, syscall.EMFILE, "%s %d", side, skip)
				require.NotErrorIs(t, err, base.ErrSnapshotCorrupt)
				_, err = target.Fetch(t.Context(), info, 1, dial, slog.New(slog.DiscardHandler))
			}
			require.NoError(t, err, "%s %d", side, skip)
			if skip < 5 { // later, the part has been renamed
				require.Less(t, sent.Load(), 2*info.Size, "%s %d", side, skip)
			}
		}
	}
}

func TestSnapshotRestoreWaitsForADescriptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, d := windowsDir(t)
		info, logged, free := saveAt(t, d, 5), &bytes.Buffer{}, time.Now().Add(time.Minute)
		d.SetLogger(slog.New(slog.NewTextHandler(logged, nil)))
		fs.OpenFault = func(string) error {
			if time.Now().Before(free) {
				return syscall.ENFILE
			}
			return nil
		}
		restore := func(io.Reader) error { return nil }
		require.ErrorIs(t, d.Restore(func() error { return base.ErrClosed }, info, restore), base.ErrClosed)
		require.NoError(t, d.Restore(func() error { return nil }, info, restore))
		require.Equal(t, 1, strings.Count(logged.String(), "\n"))
	})
}
