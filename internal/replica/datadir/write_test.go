package datadir

import (
	"io"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

type undeletable struct{ raftlog.FS }

func (undeletable) Remove(string) error { return syscall.EIO }

func TestWriteFileKeepsNothingOfAFailedAttempt(t *testing.T) {
	files := memfs.New()
	require.ErrorIs(t, WriteFile(files, "f", func(w io.Writer) error {
		_, _ = io.WriteString(w, "a longer content")
		return syscall.ENOSPC
	}), syscall.ENOSPC)
	require.ErrorIs(t, WriteFile(undeletable{files}, "f", writeOne), syscall.EIO)
	require.NoError(t, WriteFile(files, "f", writeOne))
	data, err := disk.ReadFile(files, "f")
	require.NoError(t, err)
	assert.Equal(t, "1", string(data))
}
