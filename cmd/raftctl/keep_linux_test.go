package main

import (
	"bytes"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/smalldisk"
	"github.com/raft/raft/replica/admin"
)

// The disk holds three backups, as --keep 2 requires.
func TestKeepFreesTheSpaceOfKilledRunsOnly(t *testing.T) {
	if !smalldisk.Enter(t) {
		return
	}
	t.Chdir(t.TempDir())
	backup := someBackup(t)
	half := len(backup) / 2
	smalldisk.Mount(t, must(filepath.Abs("hourly")), int64(len(backup))*13/4)
	u, line, up := user{t: t}, "backup --keep 2 hourly --url ", memberIn(t, 1, admin.StateUp, backup)
	for range 2 {
		u.expect(0, line+up)
	}
	save(t, "hourly/"+someCluster+"-000003.77.partial", string(backup[:half]))
	u.expect(0, line+up, "deleted .*partial")
	complete := kept()
	require.Len(t, complete, 2)

	goOn, overlapping := make(chan struct{}), make(chan int)
	member := httputil.NewSingleHostReverseProxy(must(url.Parse(strings.TrimSuffix(up, "/raft/"))))
	slow := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "status") {
			member.ServeHTTP(w, r)
			return
		}
		_, _ = w.Write(backup[:half])
		w.(http.Flusher).Flush()
		select {
		case <-goOn:
			_, _ = w.Write(backup[half:])
		case <-r.Context().Done():
		}
	}))
	go func() {
		status, _, _ := u.run(line + slow)
		overlapping <- status
	}()
	require.Eventually(t, func() bool {
		partial := must(filepath.Glob("hourly/*.partial"))
		return len(partial) == 1 && bytes.Equal(must(os.ReadFile(partial[0])), backup[:half])
	}, time.Minute, 10*time.Millisecond)
	u.expect(cli.ExitFailed, line+up, "No backup was deleted")
	require.Subset(t, kept(), complete)
	close(goOn)
	require.Zero(t, <-overlapping)
}

func TestRootLeavesBackupsToTheirOwner(t *testing.T) {
	const other = 54321
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("home", 0o700))
	save(t, "latest", "old")
	require.NoError(t, os.Mkdir("shared", 0o700))
	require.NoError(t, os.Chmod("shared", 0o777|os.ModeSticky))
	save(t, "shared/latest", "a stranger's")
	for _, path := range []string{"home", "latest", "shared/latest"} {
		if err := os.Chown(path, other, other); err != nil {
			t.Skip("only root can give a file to another user:", err)
		}
	}
	up := memberIn(t, 1, admin.StateUp, someBackup(t))
	for _, args := range []string{"--keep 1 home/hourly/", "--keep 1 hourly", "--force latest", "--force shared/latest", "home/new"} {
		user{t: t}.expect(0, "backup "+args+" --url "+up)
	}
	for pattern, owner := range map[string]int{
		"home/hourly": other, "home/hourly/*": other, "latest": other,
		"hourly/*": 0, "shared/latest": 0, "home/new": 0,
	} {
		require.EqualValues(t, owner, must(os.Stat(only(t, pattern))).Sys().(*syscall.Stat_t).Uid, pattern)
	}
}
