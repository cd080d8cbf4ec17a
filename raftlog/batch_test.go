package raftlog_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// countedReads counts the bytes that are read from all files.
type countedReads struct {
	raftlog.FS
	bytes int
}

type countedFile struct {
	raftlog.File
	fs *countedReads
}

func (c *countedReads) Open(name string, create bool) (raftlog.File, error) {
	f, err := c.FS.Open(name, create)
	return countedFile{f, c}, err
}

func (f countedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.fs.bytes += len(b)
	return f.File.ReadAt(b, offset)
}

// A leader reads the entries for a lagging follower in pieces, however they were written.
func TestReadingALargeWriteInPiecesReadsItOnce(t *testing.T) {
	const count, size = 16, 1 << 20
	disk, log := newLog(t)
	var entries []*raftpb.Entry
	for index := 1; index <= count; index++ {
		entries = slices.Concat(entries, entry(index, size))
	}
	require.NoError(t, save(log, 1, entries))
	require.NoError(t, log.Close())

	counted := &countedReads{FS: disk}
	g := openLog(t, counted).Group(1)
	counted.bytes = 0
	for _, want := range entries {
		got, err := g.Entries(want.Index, want.Index+1, size)
		require.NoError(t, err)
		require.Equal(t, want.Data, got[0].Data)
	}
	require.Less(t, counted.bytes, 2*count*size)
}
