//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// section returns the text of docs/grpc.md below a heading.
func section(t *testing.T, heading string) string {
	page, err := os.ReadFile("../../docs/grpc.md")
	require.NoError(t, err)
	_, text, found := strings.Cut(string(page), "\n## "+heading+"\n")
	require.True(t, found, heading)
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// assemble follows the page in a new directory, and leaves the program and the certificates there.
// Only the page's first block differs: the module uses this repository.
func assemble(t *testing.T, layer string) (dir string) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir = t.TempDir()
	shell := func(script string) {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "GOWORK=off", "raft="+root, "PATH="+dir+":"+os.Getenv("PATH"))
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", script, output)
	}
	follow := func(heading string) {
		text := section(t, heading)
		shell(regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(text)[1])
		for _, row := range regexp.MustCompile("(?m)^\\| `(.+)` \\| `(.+)` \\| `(.+)` \\|$").FindAllStringSubmatch(text, -1) {
			name, from, to := filepath.Join(dir, row[1]), row[2], row[3]
			code, err := os.ReadFile(name)
			require.NoError(t, err)
			require.Equal(t, 1, strings.Count(string(code), from), row[0])
			require.NoError(t, os.WriteFile(name, []byte(strings.Replace(string(code), from, to, 1)), 0o600))
		}
	}
	shell(`cp "$raft"/examples/ledger/go.{mod,sum} . && library=github.com/raft/raft &&
		go mod edit -module=example.com/service -replace=$library="$raft" \
			-replace=$library/raftgrpc="$raft"/raftgrpc -replace=$library/raftprom="$raft"/raftprom &&
		go build -C "$raft" -o "$PWD" ./cmd/raftctl`)
	follow(layer)
	follow("Build")
	follow("Certificates")
	if layer == onCore {
		shell("go test .")
	}
	return dir
}
