package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
)

func TestBootstrapCommand(t *testing.T) {
	addrs, token := ports.ReserveMany(t, 3), filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("secret-secret-secret-secret\n"), 0o600))
	start := func(data, name string) *process { // a single member never dials its own URL
		return launch(t, "--id", "1", "--cluster", "1=http://server.test:12379", "--listen-peer", addrs[1],
			"--listen-client", addrs[0], "--tick", "30ms", "--token-file", token, "--data", data, "--cluster-name", name)
	}
	awaitRequest := func(p *process) {
		require.Eventually(t, func() bool { return strings.Contains(p.said(), "run raftexample bootstrap") }, patience, 10*time.Millisecond)
		requireFails(t, 1, "check --data, the volumes", "health", "--endpoints", addrs[0])
	}
	command := func(args ...string) []string { return append(args, "--endpoints", addrs[0], "--token-file", token) }

	p := start(t.TempDir(), "first")
	awaitRequest(p)
	requireFails(t, 1, "needs the token", "bootstrap", "--endpoints", addrs[0])
	requireFails(t, 1, addrs[2], "bootstrap", "--endpoints", addrs[0]+","+addrs[2], "--token-file", token)
	asked(t, command("bootstrap")...)
	asked(t, command("put", "a", "1")...)
	requireFails(t, 1, "has data", command("bootstrap")...)

	backup, data := filepath.Join(t.TempDir(), "kv.backup"), t.TempDir()
	asked(t, command("backup", backup)...)
	p.kill(t)
	asked(t, "restore", backup, "--cluster-name", "restored", "--url", "http://server.test:12379", "--data", data)
	p = start(data, "restored") // needs no request
	require.Contains(t, asked(t, command("get", "a")...), "1")
	requireFails(t, 1, "has data", command("bootstrap")...)

	p.kill(t)
	awaitRequest(start(t.TempDir(), "restored"))
}
