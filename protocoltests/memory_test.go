package protocoltests

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func liveHeap() int64 {
	for range 3 { // one collection does not free what earlier tests have left in pools
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The queue of a busy Node takes 1,024 calls. A tick frees its memory.
func TestMemoryOfIdleNodeAfterAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 30
		m := &raftpb.Message{Type: raftpb.MsgVoteResp, From: 2, To: 1, Term: 1}
		before := liveHeap()
		for range nodes {
			busy := make(chan struct{})
			disk := storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1, 2, 3})
			node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk, Yield: func() { <-busy }})
			require.NoError(t, err)
			defer node.Stop()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			queued := 0
			for node.Step(ctx, m) == nil {
				queued++
			}
			cancel()
			close(busy)
			assert.Equal(t, 1024, queued)
			synctest.Wait()
			node.Tick()
			synctest.Wait()
		}
		assert.Less(t, (liveHeap()-before)/nodes, int64(8<<10))
	})
}

func TestMemoryOfReadsIsReleased(t *testing.T) {
	l := startLeader(t, stored{})
	before := liveHeap()
	for range 8000 {
		_, err := l.ReadIndex()
		require.NoError(t, err)
	}
	l.handle()
	l.ReleaseMemory() // must keep the reads that wait
	l.ackHeartbeats(2)
	require.Len(t, l.takeReadStates(), 8000)
	l.ReleaseMemory()
	assert.Less(t, liveHeap()-before, int64(64<<10))
	runtime.KeepAlive(l)
}

func TestMemoryStorageAppendAfterCompactCopiesNothing(t *testing.T) {
	const kept = 20_000
	all := entries(1, slices.Repeat([]uint64{1}, kept+200)...)
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Append(all[:kept+100]))
	require.NoError(t, disk.Compact(100))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(t, disk.Append(all[kept+100:]))
	runtime.ReadMemStats(&after)
	assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(4*kept))
}
