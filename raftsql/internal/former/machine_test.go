package former

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
)

// shadowed is the real disk that SQLite needs. But a memfs gets the syncs of its write-ahead log, and its removal.
type shadowed struct {
	raftlog.FS
	files *memfs.FS
}

func (s shadowed) Open(string, bool) (raftlog.File, error) { return s.files.Open("calls", true) }

func (s shadowed) Remove(string) error { return s.files.Remove("calls") }

// runningCalls returns a machine in the format of version 0.4, without a member.
func runningCalls(t *testing.T, files *memfs.FS) *machine {
	disk := state.Disk{Dir: t.TempDir(), FS: shadowed{FS: volatile{raftlog.OS()}, files: files}, Volatile: true}
	m := &machine{calls: state.New(&state.Program{}, disk)}
	_, err := engine.Open(t.Context(), replica.Config{}, pages.Disk{FS: files, Dir: "."}, func(inner *engine.Machine) engine.Wrapper {
		m.pages = inner
		return m
	})
	require.ErrorIs(t, err, replica.ErrConfig)
	t.Cleanup(func() { _ = m.Close() })
	_, pagesErr := m.pages.Applied()
	_, callsErr := m.calls.Applied()
	m.pages.Suspend(errRunsCalls)
	require.NoError(t, errors.Join(pagesErr, callsErr, m.Commit(1), m.Sync()))
	return m
}

func TestSyncs(t *testing.T) {
	syncs.Check(t, map[string]syncs.Case{
		"before the switch": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error { return runningCalls(t, files).Sync },
			Steps:   "sync calls",
		},
		"the former database goes after the pages are durable": {
			Prepare: func(t *testing.T, files *memfs.FS) func() error {
				m := runningCalls(t, files)
				require.NoError(t, m.pages.Clear())
				return func() error { return m.commitSwitch(2) }
			},
			Steps: "write committed, sync directory ., write checkpoint.new, sync checkpoint.new, rename checkpoint.new, " +
				"write reserve, sync reserve?, sync directory ., remove calls",
		},
	})
}
