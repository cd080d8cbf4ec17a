package syncs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Disk is a real directory that knows what a power failure would leave of it: the content of each file, and the names in
// each directory, at their last sync.
type Disk struct {
	// Root is empty and durable at first.
	Root string
	// Syncs counts the syncs so far.
	Syncs int

	t        *testing.T
	failing  int // the number of a sync, from 1
	contents map[inode]string
	names    map[inode]map[string]inode
}

type inode uint64

// EachFailure calls `test` with a disk that works. Then it repeats that for each sync, with a disk on which that one fails.
func EachFailure(t *testing.T, test func(*testing.T, *Disk)) {
	for failing, syncs := 0, 0; failing <= syncs; failing++ {
		t.Run(fmt.Sprint("failing sync ", failing), func(t *testing.T) {
			d := &Disk{Root: t.TempDir(), t: t, failing: failing, contents: map[inode]string{}, names: map[inode]map[string]inode{}}
			test(t, d)
			syncs = cmp.Or(syncs, d.Syncs)
		})
	}
}

// Write runs an operation that makes a file with this content, or a directory if that is empty. Only the syncs of the
// operation's own goroutine count. If one fails, the operation must return that error, and is repeated.
//
// A power failure must leave the whole file after a success, and never a part of it.
func (d *Disk) Write(name, content string, operation func(path string) error) {
	path, failed := filepath.Join(d.Root, name), false
	err := intercept(d.t, func() error { return operation(path) }, func(synced string) syscall.Errno {
		if _, err := os.Stat(path); err == nil { // a name may survive without a sync
			require.True(d.t, d.contents[d.inodeOf(path)] == content, "%s has its name before its content is durable", name)
		}
		d.Syncs++
		if d.Syncs == d.failing {
			failed = true
			return syscall.EIO
		}
		d.sync(synced)
		return 0
	})
	if failed {
		require.ErrorIs(d.t, err, syscall.EIO)
		d.Write(name, content, operation)
		return
	}
	require.NoError(d.t, err)
	at := d.inodeOf(d.Root)
	for part := range strings.SplitSeq(name, "/") {
		at = d.names[at][part]
		require.NotZero(d.t, at, "a power failure loses %s of %s", part, name)
	}
	require.True(d.t, d.contents[at] == content, "a power failure loses the content of %s", name)
}

func (d *Disk) sync(path string) {
	if content, err := os.ReadFile(path); err == nil {
		d.contents[d.inodeOf(path)] = string(content)
		return
	}
	entries, err := os.ReadDir(path)
	require.NoError(d.t, err)
	names := map[string]inode{}
	for _, e := range entries {
		names[e.Name()] = d.inodeOf(filepath.Join(path, e.Name()))
	}
	d.names[d.inodeOf(path)] = names
}

// inodeOf keeps the file open, so that no other one gets its number.
func (d *Disk) inodeOf(path string) inode {
	f, err := os.Open(path)
	require.NoError(d.t, err)
	d.t.Cleanup(func() { _ = f.Close() })
	info, err := f.Stat()
	require.NoError(d.t, err)
	return inode(info.Sys().(*syscall.Stat_t).Ino)
}
