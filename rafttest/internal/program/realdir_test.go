//go:build slow

package program

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

func TestRestoreBringsBackTheDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes, and restricts links")
	}
	dir := realDir(t.TempDir())
	in := func(name string) string { return filepath.Join(string(dir), name) }
	stat := func(name string) fs.FileInfo {
		info, err := os.Lstat(in(name))
		require.NoError(t, err)
		return info
	}
	written := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	data := append(append([]byte("head"), make([]byte, 200<<10)...), "tail\x00\x00"...)
	require.NoError(t, os.MkdirAll(in("keys/empty"), 0o700))
	require.NoError(t, os.WriteFile(in("keys/private"), data, 0o400))
	require.NoError(t, os.Chtimes(in("keys/private"), written, written))
	require.NoError(t, os.Link(in("keys/private"), in("second name")))
	require.NoError(t, os.Symlink("nowhere", in("link")))
	require.NoError(t, os.Chmod(in("keys"), 0o500))
	t.Cleanup(func() { _ = os.Chmod(in("keys"), 0o700) })
	saved, err := dir.read()
	require.NoError(t, err)

	require.NoError(t, os.Remove(in("link")))
	require.NoError(t, os.WriteFile(in("later"), nil, 0o600))
	require.NoError(t, dir.restore(saved))

	got, err := os.ReadFile(in("keys/private"))
	require.NoError(t, err)
	assert.Equal(t, data, got)
	assert.Equal(t, "-r--------", stat("keys/private").Mode().String())
	assert.Equal(t, "dr-x------", stat("keys").Mode().String())
	assert.True(t, written.Equal(stat("keys/private").ModTime()))
	assert.True(t, os.SameFile(stat("keys/private"), stat("second name")))
	assert.DirExists(t, in("keys/empty"))
	assert.NoFileExists(t, in("later"))
	target, err := os.Readlink(in("link"))
	require.NoError(t, err)
	assert.Equal(t, "nowhere", target)
}

func TestImageLeavesOutHoles(t *testing.T) {
	const size, middle = 64 << 20, 5<<20 + 3
	dir := realDir(t.TempDir())
	f, err := os.Create(filepath.Join(string(dir), "sparse"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.Truncate(size))
	_, err = f.WriteAt([]byte("data"), middle)
	require.NoError(t, err)

	im, err := dir.read()
	require.NoError(t, err)
	require.Len(t, im[1].extents, 1)
	got := im[1].extents[0]
	assert.Len(t, got.data, len(zeroBlock))
	assert.Equal(t, "data", string(got.data[middle-got.offset:][:4]))
	assert.EqualValues(t, size, im[1].info.Size())
}

// The writer counts up in one file after the other. A plain copy would often see a later file ahead of an earlier one.
func TestCopyOfDisksIsAStateThatExisted(t *testing.T) {
	p := &process{server: &server{dir: realDir(t.TempDir())}, files: memfs.New()}
	var files []*os.File
	for i := range 4 {
		f, err := os.Create(filepath.Join(string(p.server.dir), fmt.Sprint(i)))
		require.NoError(t, err)
		defer f.Close()
		files = append(files, f)
	}
	var count atomic.Uint64
	write := func() {
		record := binary.BigEndian.AppendUint64([]byte{1}, count.Add(1))
		for _, f := range files {
			_, err := f.WriteAt(record, 0)
			assert.NoError(t, err)
		}
	}
	write()
	for range 50 {
		var writer sync.WaitGroup
		begun := count.Load()
		writer.Go(func() {
			for range 200 {
				write()
			}
		})
		for count.Load() == begun {
			runtime.Gosched()
		}
		left, err := p.copyDisks()
		writer.Wait()
		require.NoError(t, err)
		first := binary.BigEndian.Uint64(left.real[1].extents[0].data[1:])
		for _, f := range left.real[2:] {
			require.Contains(t, []uint64{first - 1, first}, binary.BigEndian.Uint64(f.extents[0].data[1:]))
		}
	}
}

// On Windows, a locked file cannot be opened.
func TestLockFileIsCopiedWithoutOpeningIt(t *testing.T) {
	dir := t.TempDir()
	lock, err := raftlog.OS().Lock(filepath.Join(dir, "LOCK"))
	require.NoError(t, err)
	defer lock.Close()
	im, err := realDir(dir).read()
	require.NoError(t, err)
	require.True(t, im.hasFiles())

	_, err = readExtents(filepath.Join(dir, "unreadable"), 1)
	require.Error(t, err, "a file with data must be read")
}
