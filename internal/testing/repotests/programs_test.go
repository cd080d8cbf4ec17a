package repotests

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Go ends a program that logs into a pipe without a reader. Members log at elections, so they would die together.
func TestProgramsWithMembersIgnoreSIGPIPE(t *testing.T) {
	t.Chdir(root)
	for _, pattern := range []string{"examples/*/main.go", "raftsql/examples/*/main.go", "raftexample/main.go"} {
		names, _ := filepath.Glob(pattern)
		require.NotEmpty(t, names, pattern)
		for _, name := range names {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			assert.Contains(t, string(text), "signal.Ignore(syscall.SIGPIPE)", name)
		}
	}
}
