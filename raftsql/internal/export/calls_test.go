package export

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/internal/command"
)

func TestRetiredCommandMattersOnlyAfterTheLastRestore(t *testing.T) {
	call := append(append([]byte{1}, make([]byte, 32)...), "\x07retired\x00"...)
	for _, restored := range []bool{false, true} {
		c := calls{program: &command.Program{}}
		require.NoError(t, c.apply(filepath.Join(t.TempDir(), "db"), call))
		if restored {
			c.forget()
			require.NoError(t, c.finish())
		} else {
			require.ErrorContains(t, c.finish(), `cannot run a call of "retired"`)
		}
	}
}
