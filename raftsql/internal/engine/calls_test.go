package engine

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
)

func TestNewMemberSkipsTheLogUpToTheSwitch(t *testing.T) {
	call, probe := []byte{1}, turn.Op{Kind: turn.Probe}.Encode()
	for name, begin := range map[string]func(*Machine){
		"a call":            func(m *Machine) { m.Apply(call) },
		"a snapshot of 0.4": func(m *Machine) { require.NoError(t, m.Restore(strings.NewReader(sqlitefile.Magic))) },
	} {
		t.Run(name, func(t *testing.T) {
			m := &Machine{disk: pages.Disk{FS: memfs.New(), Dir: "/db"}, revised: make(chan struct{}), saving: make(chan struct{}, 1)}
			_, err := m.Applied()
			require.NoError(t, err)
			defer m.Close()
			var switched bytes.Buffer
			require.NoError(t, m.working.File.WriteSnapshot(&switched, asJSON(shared{Format: Pages})))

			begin(m)
			require.ErrorIs(t, m.Apply(probe).Err, ErrCalls)
			require.NoError(t, m.Commit(2))
			require.ErrorIs(t, m.Sync(), ErrCalls, "the member must keep its log")

			require.NoError(t, m.Restore(&switched))
			require.ErrorIs(t, m.Apply(call).Err, ErrCalls, "a late call changes nothing")
			require.NoError(t, m.Apply(probe).Err)
			require.NoError(t, m.Commit(5))
			require.NoError(t, m.Sync())
			require.Equal(t, Pages, m.Outline().Format)
		})
	}
}
