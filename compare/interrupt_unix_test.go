//go:build unix

package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestInterruptPrintsFinishedRounds(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for name, args := range map[string][]string{
		"in memory":            {"-run", "round of heartbeats"},
		"with members":         {"-run", "service-1x1:", "-alone"},
		"beside another build": {"-run", "round of heartbeats", "-beside", self},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var out bytes.Buffer
			cmd := exec.CommandContext(t.Context(), self, append(args, "-rounds", "1000000", "-scale", "0.001", "-dir", dir)...)
			cmd.Env = append(os.Environ(), runMainVariable+"=1")
			cmd.Stdout = &out
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			progress, err := cmd.StderrPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			for lines := bufio.NewScanner(progress); lines.Scan(); {
				if strings.HasPrefix(lines.Text(), "round 2 of") {
					require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)) // all its processes, like a terminal
				}
			}
			assert.EqualError(t, cmd.Wait(), "exit status 1")
			assert.Contains(t, out.String(), "| "+args[1])
			assert.NotContains(t, out.String(), "1000000 rounds")
			assert.NoError(t, os.Remove(dir), "the run leaves no files")
		})
	}
}
