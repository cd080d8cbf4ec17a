package raftlog

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// A new leader replaces the first entry after a compaction. The former span is then left with compacted entries only.
func TestSpanOfCompactedEntriesReleasesItsFile(t *testing.T) {
	log, err := Open(t.TempDir(), Options{Synchronous: true, FileSize: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	group := log.Group(1)
	var saved, compacted, replaced Batch
	require.NoError(t, saved.Save(group, nil, []*raftpb.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}}, nil))
	require.NoError(t, log.Write(&saved))
	require.NoError(t, compacted.Compact(group, 1))
	require.NoError(t, log.Write(&compacted))
	references := log.files.references

	require.NoError(t, replaced.Save(group, nil, []*raftpb.Entry{{Index: 2, Term: 2}}, nil))
	require.NoError(t, log.Write(&replaced))
	require.Equal(t, references, log.files.references)
}
