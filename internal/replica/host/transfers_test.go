package host

import (
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// Both transfers may use the same file. The disk fails here, so the second one needs no network.
func TestSnapshotTransferWaitsForTheOneItReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, quiet := memfs.New(), slog.New(slog.DiscardHandler)
		fs.Fault = func(memfs.Op) error { return io.ErrShortWrite }
		log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true, Logger: quiet})
		require.NoError(t, err)
		defer log.Close()
		r := newRunner(typed(&sum{}), snapshot.DirAt(fs, "snapshots", 0))
		g, err := engine.NewGroup(engine.GroupConfig{Self: 1, Log: log.Group(0), Random: rand.New(rand.NewPCG(1, 2)), Runner: r, Logger: quiet, CoreLogger: quiet})
		require.NoError(t, err)

		stopped := false
		former := fetching{cancel: func() { stopped = true }, done: make(chan struct{})}
		r.fetch = &former
		h := &Host{Kernel: &Kernel{logger: quiet, log: log}, ctx: t.Context(), receiving: make(chan struct{}, 1)}
		h.fetch(&Worker{closed: true}, engine.FetchSnapshot{Group: g, From: 2, Info: &base.SnapshotInfo{Index: 9, Term: 3}})
		synctest.Wait()
		assert.True(t, stopped)
		assert.Zero(t, fs.Ops())
		close(former.done)
		r.wait()
		assert.NotZero(t, fs.Ops())
		assert.Empty(t, h.receiving, "the next transfer may begin")
	})
}
