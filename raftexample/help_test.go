package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// asked runs a command that must succeed, and returns its output. The command must write nothing to
// standard error, so that a user can pipe all of its output, such as a help text, into a pager.
func asked(t *testing.T, args ...string) string {
	t.Helper()
	status, out, errs := ran(t, args...)
	require.Zero(t, status, args)
	require.Empty(t, errs, args)
	return out
}

func requireScreen(t *testing.T, text string) {
	t.Helper()
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	require.LessOrEqual(t, len(lines), 24, lines[0])
	for _, line := range lines {
		require.LessOrEqual(t, len(line), 80, line)
	}
}

func TestHelpFitsScreen(t *testing.T) {
	top := asked(t, "help")
	requireScreen(t, top)
	for _, args := range []string{"-h", "--help", "help help", "--id 1 -h"} {
		require.Equal(t, top, asked(t, strings.Fields(args)...), args)
	}
	flags := asked(t, "help", "flags")
	requireScreen(t, flags)
	for _, name := range []string{"--data", "--id", "--cluster", "--join", "--listen-client", "--listen-peer",
		"--peer-cert", "--peer-key", "--peer-ca", "--client-cert", "--client-key", "--client-ca", "--token-file", "--insecure",
		"--max-clients", "--client-hosts", "--cluster-name", "--snapshot-entries", "--snapshot-bytes", "--disk-reserve",
		"--request-timeout", "--tick", "--log-level", "--log-format", "--pprof"} {
		require.Contains(t, flags, name)
	}
	for name := range commands() {
		text := asked(t, "help", name)
		requireScreen(t, text)
		require.True(t, strings.HasPrefix(text, "raftexample "+name), name)
		require.Equal(t, text, asked(t, name, "-h"), name)
		require.Equal(t, text, asked(t, name, "--help"), name)
		require.Regexp(t, `(?m)^    .*\b`+name+`\b`, top)
	}
}

func TestHelpSuggestsCommand(t *testing.T) {
	for _, tt := range []struct{ args, says, not string }{
		{"statsu", `unknown command "statsu": did you mean status?`, ""},
		{"help statsu", "did you mean status?", ""},
		{"gett a", "did you mean get?", ""},
		{"member add 4", "did you mean members?", ""},
		{"hlep", "did you mean help?", ""},
		{"something", `unknown command "something"`, "did you mean"},
		{"a", `unknown command "a"`, "did you mean"},
		{"help put get", "one command", "unknown"},
	} {
		status, out, errs := ran(t, strings.Fields(tt.args)...)
		require.Equal(t, 2, status, tt.args)
		require.Empty(t, out, tt.args)
		require.Contains(t, errs, tt.says, tt.args)
		require.Equal(t, 1, strings.Count(errs, "\n"), "one line: %s", errs)
		if tt.not != "" {
			require.NotContains(t, errs, tt.not, tt.args)
		}
	}
}

func TestVersionCommand(t *testing.T) {
	require.Regexp(t, `^raftexample \S+, revision \S+, go1\.\S+\n$`, asked(t, "version"))
}
