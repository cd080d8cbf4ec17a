package protocoltests

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// slowReplay starts a Node that must apply three entries again. Reading them takes a second, and then returns err.
func slowReplay(t *testing.T, background bool, err error) (node *raft.Node, reading *atomic.Bool) {
	disk := fake(storageOf(t, &raftpb.HardState{Term: 3, Commit: 13}, []uint64{1, 2, 3}, command(11, 3), command(12, 3), command(13, 3)))
	reading = &atomic.Bool{}
	disk.OnEntries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		reading.Store(true)
		defer reading.Store(false)
		time.Sleep(time.Second)
		if err != nil {
			return nil, err
		}
		return disk.MemoryStorage.Entries(lo, hi, maxBytes)
	}
	node, startErr := raft.RestartNode(&raft.Config{ID: 1, Storage: disk, BackgroundFetch: background})
	require.NoError(t, startErr)
	t.Cleanup(node.Stop)
	synctest.Wait()
	require.True(t, reading.Load())
	return node, reading
}

func TestNodeAnswersDuringFetch(t *testing.T) {
	for background, want := range map[bool]time.Duration{true: 0, false: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			node, _ := slowReplay(t, background, nil)
			began := time.Now()
			node.Status()
			require.Equal(t, want, time.Since(began))
			require.Len(t, (<-node.Ready()).CommittedEntries, 3)
		})
	}
}

// synctest fails if a goroutine is left.
func TestNodeStopAwaitsFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, reading := slowReplay(t, true, nil)
		node.Stop()
		require.False(t, reading.Load(), "the caller may close its storage now")
		require.NoError(t, node.Err())
	})
}

func TestNodeStopsIfFetchFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, _ := slowReplay(t, true, errBrokenDisk)
		<-node.Done()
		require.ErrorIs(t, node.Err(), errBrokenDisk)
	})
}

func TestNodeCountsProposalInTermZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, _ := onlyVoter(t)
		require.ErrorIs(t, node.ProposeIn(t.Context(), 0, nil), raft.ErrProposalDropped)
		require.EqualValues(t, 1, node.Status().Counters.DroppedProposals[raft.DropOtherTerm])
	})
}

func TestNodeRefusesTermZeroAtOnceWhileItIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 5000 // more than a node can queue
		resume := make(chan struct{})
		node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: storageOf(t, nil, []uint64{1}), Yield: func() { <-resume }})
		require.NoError(t, err)
		defer node.Stop()
		node.ReportUnreachable(2)
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for range calls {
			assert.ErrorIs(t, node.ProposeIn(ctx, 0, nil), raft.ErrProposalDropped)
		}
		close(resume)
		require.NoError(t, ctx.Err(), "a call has waited")
		require.EqualValues(t, calls, node.Status().Counters.DroppedProposals[raft.DropOtherTerm])
	})
}

func TestNodeThatHasStoppedAnswersDuringFetch(t *testing.T) {
	for name, tt := range map[string]struct {
		stop func(*raft.Node)
		want error
	}{
		"Stop": {(*raft.Node).Stop, nil},
		"a fatal error": {func(n *raft.Node) {
			_ = n.Step(context.Background(), &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 3, Epoch: 1, Commit: 99})
			for rd := range n.Ready() {
				n.Advance()
				if rd.HardState.GetDataLoss() {
					return
				}
			}
		}, raft.ErrDataLoss},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, reading := slowReplay(t, true, nil)
				waiting := make(chan error)
				go func() { waiting <- node.WaitApplied(t.Context(), 13) }()
				go func() {
					_, err := node.ReadIndex(t.Context())
					waiting <- err
				}()
				synctest.Wait()
				go tt.stop(node)

				require.ErrorIs(t, <-waiting, raft.ErrStopped)
				require.ErrorIs(t, <-waiting, raft.ErrStopped)
				require.ErrorIs(t, node.Err(), tt.want)
				require.ErrorIs(t, node.Propose(t.Context(), nil), raft.ErrStopped)
				require.ErrorIs(t, node.TransferLeadership(t.Context(), 2), raft.ErrStopped)
				require.EqualValues(t, 3, node.Status().Term)
				node.Advance()
				require.True(t, reading.Load(), "a call has waited for the read")

				select {
				case <-node.Done():
				case <-node.Ready():
				}
				require.False(t, reading.Load(), "the caller may close its storage now")
			})
		})
	}
}
