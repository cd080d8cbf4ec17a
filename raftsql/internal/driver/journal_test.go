package driver

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/pages"
)

func TestJournalReadsAsItWasWritten(t *testing.T) {
	const pageSize, count = 1024, 50
	r, database := rand.New(rand.NewPCG(1, 0)), make([]byte, count*pageSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(database)
	_, f, _, err := pages.Open(pages.Disk{FS: memfs.New(), Dir: "/db"})
	require.NoError(t, err)
	j := &journal{base: f.Current.Draft(1), rest: tempFile{files: &files{}}}
	_, err = j.base.WriteAt(database, 0)
	require.NoError(t, err)
	var plain vfsutil.SliceFile
	write := func(b []byte, at int) {
		_, err := j.WriteAt(b, int64(at))
		require.NoError(t, err)
		_, _ = plain.WriteAt(b, int64(at))
	}
	write(make([]byte, 512), 0)
	order := r.Perm(count)
	slices.Sort(order[count/5:]) // most of these are neighbours
	for i, n := range order {
		page := bytes.Clone(database[n*pageSize:][:pageSize])
		if i%10 == 9 {
			page[7]++
		}
		write(binary.BigEndian.AppendUint32(nil, uint32(n+1)), len(plain))
		write(page, len(plain))
		write([]byte("csum"), len(plain))
		write([]byte{byte(i)}, 8)
	}
	assert.Equal(t, count*9/10, j.omitted.count)
	assert.Less(t, len(j.omitted.runs), count/2)
	assert.NoError(t, iotest.TestReader(io.NewSectionReader(j, 0, j.size()), plain))
	_, err = j.ReadAt(make([]byte, 8), j.size()+100)
	assert.Equal(t, io.EOF, err)

	for kept := count - 1; kept >= 0; kept -= 7 {
		plain = plain[:512+kept*(pageSize+8)]
		require.NoError(t, j.Truncate(int64(len(plain))))
		write([]byte{0, 0, 0, 1}, len(plain))
		write(database[:pageSize], len(plain))
		got, err := io.ReadAll(io.NewSectionReader(j, 0, j.size()))
		require.NoError(t, err)
		require.True(t, bytes.Equal(plain, got), "after %d pages", kept)
	}
}
