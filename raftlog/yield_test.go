package raftlog_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

func TestWriteLetsWaitingGoroutinesRunFirst(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const writes = 200
	for _, synchronous := range []bool{false, true} {
		sent := make(chan struct{}, 1)
		sentFirst := 0
		opts := options(memfs.New())
		opts.Synchronous = synchronous
		opts.OnWrite = func(time.Duration) { sentFirst += len(sent) }
		log, err := raftlog.Open("log", opts)
		require.NoError(t, err)
		for range writes {
			var b raftlog.Batch
			require.NoError(t, b.Save(log.Group(1), nil, nil, &raftpb.HardState{Term: 1}))
			go func() { sent <- struct{}{} }()
			require.NoError(t, log.Write(&b))
			<-sent
		}
		require.NoError(t, log.Close())
		usually := sentFirst > writes/2 // the scheduler promises no order
		require.Equal(t, !synchronous, usually, "%d of %d goroutines ran first", sentFirst, writes)
	}
}
