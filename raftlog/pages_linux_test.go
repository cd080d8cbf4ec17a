//go:build amd64 || arm64

package raftlog

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
)

// writtenBytes returns the number of bytes that this process has caused to be written to disks.
func writtenBytes(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/io")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if number, found := strings.CutPrefix(line, "write_bytes: "); found {
			n, err := strconv.Atoi(strings.TrimSpace(number))
			require.NoError(t, err)
			return n
		}
	}
	require.Fail(t, "the kernel does not count written bytes")
	return 0
}

// saveAll writes frames that each have one entry of this size. Each also compacts all older entries.
func saveAll(t *testing.T, log *Log, frames, size int) {
	t.Helper()
	g := log.Group(1)
	for range frames {
		index, err := g.LastIndex()
		require.NoError(t, err)
		var b Batch
		if index > g.tail.start {
			require.NoError(t, b.Compact(g, index))
		}
		require.NoError(t, b.Save(g, nil, []*raftpb.Entry{{Term: 1, Index: index + 1, Data: bytes.Repeat([]byte("x"), size)}}, nil))
		require.NoError(t, log.Write(&b))
	}
}

// A small frame must cost only a few written pages, even in a file that held large frames before.
func TestSmallFramesCostFewPages(t *testing.T) {
	tier.Long(t)
	log, err := Open(t.TempDir(), Options{FileSize: 1 << 20})
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	saveAll(t, log, 100, 200<<10) // now every file has held large frames
	const frames = 2000
	before := writtenBytes(t)
	saveAll(t, log, frames, 100)
	require.Less(t, writtenBytes(t)-before, frames*4*pageSize)
}

// A small frame must cost only a few written pages, even after Open has read its file into the page
// cache (see pages.go).
func TestSmallFramesCostFewPagesAfterRestart(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	log, err := Open(dir, Options{})
	require.NoError(t, err)
	saveAll(t, log, 500, 100)
	last := log.files.current()
	require.NoError(t, last.file.Sync())
	require.True(t, dropPageCache(last.file)) // empty the page cache, as a restart of the machine does
	require.NoError(t, log.Close())
	log, err = Open(dir, Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	const frames = 500
	before := writtenBytes(t)
	saveAll(t, log, frames, 100)
	require.Less(t, writtenBytes(t)-before, frames*4*pageSize)
}
