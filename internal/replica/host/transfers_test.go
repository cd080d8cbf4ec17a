package host

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/raftlog/memfs"
)

// Both transfers may use the same file. The disk fails here, so the second one needs no network.
func TestSnapshotTransferWaitsForTheOneItReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		h := hostOn(t, fs, 1)
		launch, g := openJoining(t, h)
		synctest.Wait()
		fs.Fault = func(memfs.Op) error { return io.ErrShortWrite }
		r, before := runner.Of(g), fs.Ops()
		stopped, formerDone := false, make(chan struct{})
		r.BeginFetch(func() { stopped = true }, formerDone)
		h.fetch(launch.Worker, engine.FetchSnapshot{Group: g, From: 2, Info: &base.SnapshotInfo{Index: 9, Term: 3}})
		synctest.Wait()
		assert.True(t, stopped)
		assert.Equal(t, before, fs.Ops())
		close(formerDone)
		r.Wait()
		assert.Greater(t, fs.Ops(), before)
		assert.Empty(t, h.receiving, "the next transfer may begin")
	})
}
