package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/saved"
)

func TestInspectReadsEachSavedForm(t *testing.T) {
	n, u := startCluster(t, 1)
	u.expect(0, "backup whole")
	require.NoError(t, n[1].Close())
	report := u.expect(0, "inspect d1 --json")
	save(t, "report", report)
	want := u.expect(0, "inspect report")
	for form, text := range saved.Forms(report) {
		save(t, "report", text)
		require.Equal(t, want, u.expect(0, "inspect report"), form)
	}
	u.expect(cli.ExitFailed, "inspect whole", "whole is neither a directory nor .*raftctl backup --check")
}
