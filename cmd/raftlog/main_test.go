package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommands(t *testing.T) {
	for _, tt := range []struct {
		name           string
		args           []string
		status         int
		stdout, stderr string
	}{
		{"a sound log", []string{"dump", filepath.Join("..", "..", "raftlog", "testdata", "v1")}, 0, "group 1: compact up to 1 of term 1\n", ""},
		{"no log", []string{"dump", "."}, 1, "", "not the directory of a log"},
		{"control characters", []string{"dump", "a\x1b[2J"}, 1, "", `a\x1b[2J`},
		{"no directory", []string{"dump"}, 2, "", "usage: raftlog dump DIR"},
		{"another command", []string{"show", "."}, 2, "", "usage: raftlog dump DIR"},
		{"help", []string{"-h"}, 0, "usage: raftlog dump DIR", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var stdout, stderr strings.Builder
			require.Equal(t, tt.status, run(tt.args, &stdout, &stderr))
			require.Contains(t, stdout.String(), tt.stdout)
			require.Contains(t, stderr.String(), tt.stderr)
		})
	}
}
