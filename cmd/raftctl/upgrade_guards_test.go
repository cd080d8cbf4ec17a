package main

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
)

// The last release reads only the texts of a status, and sends no causes.
func TestUpgradeKeepsTheLastIntactState(t *testing.T) {
	tier.Long(t)
	race.Skip(t) // the members are other processes
	const members = "cmd/raftctl/testdata/flawed"
	current, last := filepath.Join("..", ".."), released.Source(t, released.Last().Commit)
	require.NoError(t, os.CopyFS(filepath.Join(last, members), os.DirFS(filepath.Join(current, members))))
	for name, tree := range map[string]struct{ raftctl, members string }{"old raftctl": {last, current}, "old members": {current, last}} {
		t.Run(name, func(t *testing.T) {
			raftctl := buildProgram(t, tree.raftctl, "cmd/raftctl")
			urls := startProgram(t, buildProgram(t, tree.members, members), t.TempDir(), token)
			run := func(line string) (status int, output string) {
				cmd := exec.Command(raftctl, strings.Fields(line)...)
				cmd.Env = append(os.Environ(), "RAFTCTL_URL="+urls, "RAFTCTL_TOKEN="+token)
				out, _ := cmd.CombinedOutput() // the status is the error
				return cmd.ProcessState.ExitCode(), string(out)
			}
			// The twin: a flawed member may go. Its check passes once the cluster works.
			require.Eventually(t, func() bool { status, _ := run("ok-to-replace 2"); return status == 0 }, time.Minute, 100*time.Millisecond)
			for _, line := range []string{"ok-to-replace 1", "members remove 1"} {
				status, output := run(line)
				require.Equal(t, cli.ExitWarning, status, output)
				require.Contains(t, output, "no other is known to have an intact state")
			}
		})
	}
}

func buildProgram(t *testing.T, tree, pkg string) (program string) {
	program = filepath.Join(t.TempDir(), "program.exe")
	out, err := exec.Command("go", "-C", tree, "build", "-buildvcs=false", "-trimpath", "-o", program, "./"+pkg).CombinedOutput()
	require.NoError(t, err, string(out))
	return program
}

// startProgram returns the first line of a program that runs until its input is closed.
func startProgram(t *testing.T, program string, args ...string) string {
	cmd := exec.Command(program, args...)
	cmd.Stderr = t.Output()
	in, out := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { require.NoError(t, errors.Join(in.Close(), cmd.Wait())) })
	return strings.TrimSpace(must(bufio.NewReader(out).ReadString('\n')))
}
