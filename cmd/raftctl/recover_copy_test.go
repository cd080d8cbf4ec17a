package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/ci"
)

func TestRecoverCopyDeletesOnlyItsLeftovers(t *testing.T) {
	n, u := startCluster(t, 1)
	require.NoError(t, n[1].Close())
	const stamp = ".before-recovery-20300131T120000Z"
	stays := map[string]bool{
		"d1" + stamp + ".123.partial":      false,
		"d1" + stamp + "-2.123.partial":    false,
		"d1" + stamp:                       true,
		"d1" + stamp + ".123.partial.kept": true,
		"old-d1" + stamp + ".123.partial":  true,
		"d1.before-recovery-mine.partial":  true,
	}
	for name := range stays {
		require.NoError(t, os.MkdirAll(name+"/log", 0o700))
	}
	u.expect(0, "recover d1 --yes --copy", "was deleted")
	for name, want := range stays {
		_, err := os.Stat(name + "/log")
		require.Equal(t, want, err == nil, name)
	}
}

// Only root may read lost+found, but the member's user makes the copy.
func TestRecoverCopySkipsLostAndFound(t *testing.T) {
	n, u := startCluster(t, 1)
	require.NoError(t, n[1].Close())
	require.NoError(t, os.Mkdir("d1/log/lost+found", 0o700))
	require.NoError(t, os.Mkdir("d1/found", 0o700))
	u.expect(0, "recover d1 --yes --copy")
	require.NoDirExists(t, only(t, "d1.before-recovery-*")+"/log/lost+found")
	require.DirExists(t, only(t, "d1.before-recovery-*")+"/found")
}

func TestRecoverCopyFollowsLinks(t *testing.T) {
	n, u := startCluster(t, 1)
	cluster := n[1].Status().Cluster
	require.NoError(t, n[1].Close())
	ci.Symlink(t, "missing", "d1/link")
	u.expect(cli.ExitFailed, "recover d1 --yes --copy", "nothing was recovered")
	require.Empty(t, must(filepath.Glob("d1.*")))
	require.NoError(t, os.Remove("d1/link"))

	require.NoError(t, os.Rename("d1/log", "own-disk"))
	ci.Symlink(t, must(filepath.Abs("own-disk")), "d1/log")
	u.expect(0, "recover d1 --yes --copy")
	u.expect(0, "inspect "+only(t, "d1.before-recovery-*"), cluster)
}
