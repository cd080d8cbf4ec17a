package snapshot

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

func TestWriteIsRepeatedAfterRoomWasMade(t *testing.T) {
	for capacity, fits := range map[int64]bool{1: false, 1 << 20: true} {
		files := memfs.New()
		files.Capacity = 1
		f, err := files.Open("/file", true)
		require.NoError(t, err)
		_, err = insisting{File: f, makeRoom: func() { files.Capacity = capacity }}.WriteAt(make([]byte, 100), 0)
		require.Equal(t, fits, err == nil, err)
	}
}
