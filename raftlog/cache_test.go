package raftlog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
)

func TestCachedEntries(t *testing.T) {
	_, log := newLog(t)
	g := log.Group(1)
	for index := 1; index <= 5; index++ {
		require.NoError(t, save(log, 1, entry(index, 100)))
		if index == 2 {
			g.ReleaseMemory()
		}
	}
	for _, tt := range []struct {
		name             string
		before           func()
		lo, hi, maxBytes uint64
		want             int // 0 if the entries are not cached
	}{
		{name: "all", lo: 3, hi: 6, maxBytes: raft.NoLimit, want: 3},
		{name: "some", lo: 4, hi: 5, maxBytes: raft.NoLimit, want: 1},
		{name: "within the limit", lo: 3, hi: 6, maxBytes: 250, want: 2},
		{name: "at least one", lo: 3, hi: 6, maxBytes: 1, want: 1},
		{name: "the first is on disk", lo: 2, hi: 6, maxBytes: raft.NoLimit},
		{name: "beyond the log", lo: 5, hi: 7, maxBytes: raft.NoLimit},
		{name: "compacted", before: func() { compact(t, log, 1, 3) }, lo: 3, hi: 6, maxBytes: raft.NoLimit},
	} {
		if tt.before != nil {
			tt.before()
		}
		got, cached := g.CachedEntries(hooks.Key{}, tt.lo, tt.hi, tt.maxBytes)
		require.Equal(t, tt.want > 0, cached, tt.name)
		require.Len(t, got, tt.want, tt.name)
		if cached {
			want, err := g.Entries(tt.lo, tt.hi, tt.maxBytes)
			require.NoError(t, err)
			require.Equal(t, want, got, tt.name)
		}
	}
}
