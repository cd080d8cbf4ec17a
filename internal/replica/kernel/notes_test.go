package kernel

import (
	"log/slog"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

func TestNotesAreSavedAgainOnlyAfterAFailure(t *testing.T) {
	var fault error
	files := memfs.New()
	files.Fault = func(memfs.Op) error { return fault }
	cfg := Config{Dir: ".", ID: 1, Members: map[uint64]string{1: "a:1"}, Logger: slog.New(slog.DiscardHandler)}
	k, err := Open(cfg, Options{DirID: "dir", Log: raftlog.Options{FS: files, Synchronous: true, FileSize: 64 << 10}})
	require.NoError(t, err)
	defer k.Log().Close()
	heard := wire.Extent{Run: 1, Synced: 100}
	k.auditor.Note(2, heard)

	fault = syscall.ENOSPC
	k.SaveNotes(false)
	require.Len(t, k.Noted(), 1)
	<-k.Noted()

	fault = nil
	k.SaveNotes(false)
	require.Empty(t, k.Noted())
	stored, err := datadir.OpenAuditor(k.identity)
	require.NoError(t, err)
	require.Equal(t, heard, stored.HeardOf(2))
}
