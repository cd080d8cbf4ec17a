package raftlog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

func TestSubmitLaterWaitsForOtherBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, log := newLog(t)
		writer := raftlog.NewWriter(log)
		start := time.Now()
		var written []time.Duration
		submit := func(f func(*raftlog.Batch, func(error))) {
			b := &raftlog.Batch{}
			require.NoError(t, b.Save(log.Group(1), nil, nil, &raftpb.HardState{Term: 1}))
			f(b, func(err error) {
				require.NoError(t, err)
				written = append(written, time.Since(start))
			})
			synctest.Wait()
		}
		for range 3 { // the Writer must start its timer again each time
			written, start = nil, time.Now()
			submit(writer.SubmitLater)
			time.Sleep(time.Millisecond)
			submit(writer.SubmitLater)
			require.Empty(t, written)
			time.Sleep(time.Millisecond)
			synctest.Wait()
			require.Equal(t, []time.Duration{2 * time.Millisecond, 2 * time.Millisecond}, written)
		}
		written, start = nil, time.Now()
		submit(writer.SubmitLater)
		submit(writer.Submit)
		require.Equal(t, []time.Duration{0, 0}, written)
		submit(writer.SubmitLater)
		writer.Close()
		require.Len(t, written, 3, "Close waits for no timer")
		time.Sleep(time.Second) // longer than confirmAfter, so that the last timer ends too
	})
}

func TestSubmitAloneSharesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, log := newLog(t)
		writer := raftlog.NewWriter(log)
		var order, ops []int
		for i, submit := range []func(*raftlog.Batch, func(error)){writer.SubmitLater, writer.SubmitLater, writer.SubmitAlone, writer.SubmitAlone, writer.SubmitLater} {
			b := &raftlog.Batch{}
			require.NoError(t, b.Save(log.Group(1), nil, nil, &raftpb.HardState{Term: 1}))
			submit(b, func(err error) {
				assert.NoError(t, err)
				order, ops = append(order, i), append(ops, fs.Ops())
			})
		}
		writer.Close()
		require.Equal(t, []int{0, 1, 2, 3, 4}, order)
		require.True(t, ops[1] < ops[2] && ops[2] < ops[3] && ops[3] < ops[4], "operations of the disk so far: %v", ops)
		time.Sleep(time.Second) // longer than confirmAfter
	})
}
