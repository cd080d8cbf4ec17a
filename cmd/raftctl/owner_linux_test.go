package main

import (
	"os"
	"syscall"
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

// The member's user may be unable to create its directory, as in /var/lib.
func TestSetAsideAsRootLeavesADirectoryToTheOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a directory to another user")
	}
	url := serveStatuses(t, statusOf("leader silent up"))
	for name, tt := range map[string]struct {
		dirOwner, logOwner int
		recreated          bool
	}{
		"of another user":          {61999, 61999, true},
		"open to a member's group": {0, 61999, true},
		"of the user who renames":  {0, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			const group, mode = 61998, os.ModeDir | os.ModeSetgid | 0o770
			require.NoError(t, os.MkdirAll("data/log", 0o700))
			save(t, "data/log/LOCK", "")
			if err := os.Chown("data", tt.dirOwner, group); err != nil {
				t.Skip("this namespace has no other users: ", err)
			}
			require.NoError(t, os.Chown("data/log", tt.logOwner, group))
			require.NoError(t, os.Chmod("data", mode))
			user{t: t}.expect(0, "set-aside data --url "+url, "was renamed to")
			if !tt.recreated {
				require.NoDirExists(t, "data")
				return
			}
			info := must(os.Stat("data"))
			stat := info.Sys().(*syscall.Stat_t)
			require.Equal(t, []any{tt.dirOwner, group, mode}, []any{int(stat.Uid), int(stat.Gid), info.Mode()})
			require.Empty(t, must(os.ReadDir("data")))
		})
	}
}
