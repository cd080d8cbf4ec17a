package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdviceLetsTheOwnerReachTheDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("private/locks", 0o700))
	require.NoError(t, os.Symlink("private/locks", "locks"))
	require.Regexp(t, `change to locks.* setpriv --reuid=61999 --regid=61998 .*"\."`, asOwner("locks", 61999, 61998))
	require.Equal(t, "run raftctl with sudo -u '#0'", asOwner("/etc", 0, 0))
}
