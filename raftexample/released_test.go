package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/must"
)

// Each member is upgraded, rolled back, and upgraded again. It misses so many writes that it needs a snapshot.
func TestUpgradeOneByOne(t *testing.T) {
	tier.Long(t)
	old, next := filepath.Join(t.TempDir(), "raftexample.exe"), must.Do(os.Executable())
	build := exec.Command("go", "build", "-trimpath", "-o", old, "./raftexample")
	build.Dir = released.Source(t, released.Last().Commit)
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	addrs, data := ports.ReserveMany(t, 8), t.TempDir()
	client := func(id int) string { return addrs[id-1] }
	url := func(id int) string { return "http://" + addrs[3+id] }
	members := map[int]*process{}
	start := func(program string, id int, args ...string) {
		members[id] = launchAs(t, func(cmd *exec.Cmd) { cmd.Path = program }, append(args,
			"--id", fmt.Sprint(id), "--cluster", fmt.Sprintf("1=%s,2=%s,3=%s", url(1), url(2), url(3)),
			"--listen-client", client(id), "--data", data, "--tick", "30ms", "--snapshot-entries", "10")...)
	}
	written := 0
	write := func(id, count int) {
		for range count {
			eventually(t, 204, client(id), "PUT", fmt.Sprint("/kv/", written), fmt.Sprint(written))
			written++
		}
	}

	// New members wait for each other, so each release must accept the answers of the other while that is starting.
	start(old, 1)
	start(next, 2)
	start(old, 3)
	write(2, 1)
	for _, program := range []string{old, next, old, next} {
		for id := 1; id <= 3; id++ {
			members[id].kill(t)
			write(1+id%3, 40)
			start(program, id)
			write(id, 1)
			eventually(t, 204, client(1+id%3), "POST", fmt.Sprintf("/members/%d/leader", id), "")
		}
	}
	eventually(t, 204, client(1), "POST", "/members/4?learner=true", url(4))
	start(old, 4, "--join", "--cluster", "4="+url(4))
	for id := 1; id <= 4; id++ {
		for key := range written {
			require.Equal(t, fmt.Sprint(key), eventually(t, 200, client(id), "GET", fmt.Sprint("/kv/", key), ""))
		}
	}
}
