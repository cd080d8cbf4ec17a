package main

import (
	"archive/zip"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
)

// Each member is upgraded, rolled back, and upgraded again. Old and new ones both lead, follow, and exchange snapshots.
func TestUpgradeOneByOne(t *testing.T) {
	tier.Long(t)
	old := filepath.Join(t.TempDir(), "kv.exe")
	build := exec.Command("go", "build", "-trimpath", "-o", old, "./examples/kv")
	build.Dir = released.Source(t, released.Last().Commit)
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	c := newCluster(t)
	kills := map[int]func(){}
	startOld := func(id int) {
		cmd := exec.Command(old, c.flags(id)...)
		cmd.Stderr = t.Output()
		kills[id] = c.run(cmd)
	}
	startNew := func(id int) {
		c.Start(id)
		kills[id] = func() { c.Kill(id) }
	}
	for id := 1; id <= 3; id++ {
		startOld(id)
	}
	written := 0
	write := func(id, count int) {
		for range count {
			c.insist("PUT", id, fmt.Sprint("keys/", written), fmt.Sprint(written))
			written++
		}
	}
	leadInTurn := func() {
		for id := 1; id <= 3; id++ {
			c.insist("PUT", id, fmt.Sprint("members/", id), c.address(id)) // takes the leadership
			write(1+id%3, 2)
		}
	}
	leadInTurn()
	for _, start := range []func(int){startNew, startOld, startNew} {
		for id := 1; id <= 3; id++ {
			kills[id]()
			c.insist("GET", 1+id%3, "keys/0", "")
			write(1+id%3, 60) // so that the restarted member needs a snapshot
			start(id)
			leadInTurn()
		}
	}
	c.Start(4)
	c.insist("PUT", 1, "members/4", c.address(4))
	for id := 1; id <= 4; id++ {
		for key := range written {
			require.Equal(t, fmt.Sprint(key), c.insist("GET", id, fmt.Sprint("keys/", key), ""))
		}
	}
}

// This test uses only flags and HTTP. raftfsm/internal/samples/kv.go has the history of the directory.
func TestReleasedDirectoryOpens(t *testing.T) {
	t.Parallel()
	released.Each(t, "0.8", func(t *testing.T, r released.Release) {
		archive, err := zip.OpenReader(released.Sample(t, r.Commit+".zip"))
		require.NoError(t, err)
		defer archive.Close()
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, archive))
		var c *processes.Cluster
		address := func(id int) string { return fmt.Sprint("127.0.0.1:", c.Port()+1000+id) }
		c = processes.New(t, func(int) []string { return []string{"-id=1", "-dir", dir, "-members", "1=" + address(1)} })
		c.Start(1)
		c.Await(t.Context(), 1, "keys/1")

		for i := 2; i < 20; i++ { // the first of these are only in the snapshot
			assert.Equal(t, fmt.Sprint("value ", i), c.Must(t.Context(), "GET", 1, fmt.Sprint("keys/", i)))
		}
		for _, tt := range []struct {
			name, method, path, body string
			status                   int
			answer                   string
		}{
			{"deleted in the log", "GET", "keys/0", "", 404, ""},
			{"changed in the log", "GET", "keys/1", "", 200, "changed"},
			{"added in the log", "GET", "keys/log/ü", "", 200, "\x00\xff"},
			{"id of a removed member", "PUT", "members/2", address(2), 409, ""},
			{"new write", "PUT", "keys/new", "hello", 200, ""},
			{"new read", "GET", "keys/new", "", 200, "hello"},
		} {
			status, answer, err := c.Send(t.Context(), tt.method, 1, tt.path, tt.body)
			require.NoError(t, err, tt.name)
			assert.Equal(t, tt.status, status, tt.name)
			if status == http.StatusOK {
				assert.Equal(t, tt.answer, answer, tt.name)
			}
		}
	})
}
