package protocoltests

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// startReader returns a follower of member 2. The test answers its reads.
func startReader(t *testing.T, limit int) *clockedNode {
	n := startClocked(t, func(c *raft.Config) { c.MaxPendingReads = limit })
	n.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	return n
}

// whileBusy calls f while the node's goroutine is held up.
func (n *clockedNode) whileBusy(f func()) {
	resume := make(chan struct{})
	n.afterReading.Store(new(func() { <-resume }))
	n.Tick()
	synctest.Wait()
	f()
	synctest.Wait()
	close(resume)
	n.settle()
}

type readResult struct {
	index uint64
	err   error
}

func (n *clockedNode) read(ctx context.Context) chan readResult {
	result := make(chan readResult, 1)
	go func() {
		index, err := n.ReadIndex(ctx)
		result <- readResult{index, err}
	}()
	synctest.Wait()
	return result
}

// takeRounds returns the requests for reads that the node has sent since the last call.
func (n *clockedNode) takeRounds() (rounds []*raftpb.Message) {
	n.settle()
	for _, m := range n.sent {
		if m.Type == raftpb.MsgReadIndex {
			rounds = append(rounds, m)
		}
	}
	n.sent = nil
	return rounds
}

func (n *clockedNode) answerRound(round *raftpb.Message, index uint64) {
	n.receive(&raftpb.Message{Type: raftpb.MsgReadIndexResp, From: 2, Term: 2, Index: index, Entries: round.Entries})
}

func TestNodeReadNeitherSharesNorAwaitsAnEarlierRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 0)
		early := n.read(t.Context())
		first := n.takeRounds()
		late := n.read(t.Context())
		second := n.takeRounds()
		require.Len(t, second, 1)
		n.answerRound(first[0], 10)
		assert.Equal(t, readResult{index: 10}, <-early)
		require.Empty(t, late)
		n.answerRound(second[0], 11)
		assert.Equal(t, readResult{index: 11}, <-late)
	})
}

func TestNodeReadsShareARoundButNoContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 3)
		ctx, cancel := context.WithCancel(t.Context())
		var impatient, patient, third, fourth chan readResult
		n.whileBusy(func() {
			impatient, patient, third = n.read(ctx), n.read(t.Context()), n.read(t.Context())
			fourth = n.read(t.Context())
		})
		assert.ErrorIs(t, (<-fourth).err, raft.ErrReadDropped, "the limit counts calls")
		rounds := n.takeRounds()
		require.Len(t, rounds, 1)
		cancel()
		assert.ErrorIs(t, (<-impatient).err, context.Canceled)
		next := n.read(t.Context())
		require.Empty(t, next, "a cancelled call does not count")
		n.answerRound(rounds[0], 10)
		assert.Equal(t, readResult{index: 10}, <-patient)
		assert.Equal(t, readResult{index: 10}, <-third)
		n.Stop()
		assert.ErrorIs(t, (<-next).err, raft.ErrStopped)
	})
}

func TestNodeReadersThatReadAgainShareTheNextRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, each = 64, 20
		n := startReader(t, readers) // an answered call must not count
		var left atomic.Int64
		left.Store(readers * each)
		n.whileBusy(func() {
			for range readers {
				go func() {
					for range each {
						_, err := n.ReadIndex(t.Context())
						assert.NoError(t, err)
						left.Add(-1)
					}
				}()
			}
		})
		for left.Load() > 0 {
			rounds := n.takeRounds()
			require.NotEmpty(t, rounds, "a read waits, although no caller has yet to run")
			for _, round := range rounds {
				n.answerRound(round, 10)
			}
		}
	})
}

func TestNodeDropsNoReadThatItCanAnswerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 3
		n := startClocked(t, func(c *raft.Config) {
			c.MaxPendingReads, c.LeaseReads = limit, false
			c.Storage = storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1})
		})
		require.NoError(t, n.Campaign(t.Context()))
		n.settle()
		var results []chan readResult
		n.whileBusy(func() {
			for range 4 * limit {
				results = append(results, n.read(t.Context()))
			}
		})
		for _, result := range results {
			assert.NoError(t, (<-result).err)
		}
	})
}

// If such calls competed for free places, callers that read again at once could keep one of them waiting for ever.
func TestNodeAdmitsReadsBeyondTheLimitInTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 1)
		answered := n.read(t.Context())
		round := n.takeRounds()[0]
		var early, late chan readResult
		n.whileBusy(func() {
			answer := &raftpb.Message{Type: raftpb.MsgReadIndexResp, From: 2, To: 1, Term: 2, Index: 10, Entries: round.Entries}
			require.NoError(t, n.Step(t.Context(), answer))
			early, late = n.read(t.Context()), n.read(t.Context())
		})
		assert.Equal(t, readResult{index: 10}, <-answered)
		require.Empty(t, early)
		assert.ErrorIs(t, (<-late).err, raft.ErrReadDropped)
		n.answerRound(n.takeRounds()[0], 11)
		assert.Equal(t, readResult{index: 11}, <-early)
	})
}

func TestNodeSaysWhatAQueuedReadWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 1)
		ctx, cancel := context.WithCancel(t.Context())
		var within, beyond chan readResult
		n.whileBusy(func() {
			within, beyond = n.read(ctx), n.read(ctx)
			cancel()
		})
		for _, result := range []chan readResult{within, beyond} {
			err := (<-result).err
			assert.ErrorIs(t, err, context.Canceled)
			assert.ErrorContains(t, err, "this member is busy")
		}
	})
}

func TestNodeReadEndsIfACallbackEndsTheGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 0)
		n.afterReading.Store(new(runtime.Goexit))
		assert.ErrorIs(t, (<-n.read(t.Context())).err, raft.ErrStopped)
	})
}

// A sole voter gets neither messages nor ticks here, so only the callers can wake it.
func TestNodeReadsEndAmongAnsweredAndCancelledCallers(t *testing.T) {
	node, _ := onlyVoter(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var callers sync.WaitGroup
	for i := range 32 {
		callers.Go(func() {
			for range 200 {
				if i%2 == 0 {
					_, _ = node.ReadIndex(cancelled)
				} else if _, err := node.ReadIndex(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
}

func TestNodeStopEndsEveryRead(t *testing.T) {
	for name, begin := range map[string]func(*testing.T) (*clockedNode, chan readResult){
		"its round has begun": func(t *testing.T) (*clockedNode, chan readResult) {
			n := startReader(t, 0)
			return n, n.read(t.Context())
		},
		"it waits for a leader": func(t *testing.T) (*clockedNode, chan readResult) {
			n := startClocked(t, func(*raft.Config) {})
			return n, n.read(t.Context())
		},
		"it arrives while the node stops": func(t *testing.T) (*clockedNode, chan readResult) {
			n := startReader(t, 0)
			return n, n.read(slowCaller{t.Context(), n.Done()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, result := begin(t)
				require.Empty(t, result)
				n.Stop()
				assert.ErrorIs(t, (<-result).err, raft.ErrStopped)
			})
		})
	}
}

func TestNodeSlowContextHoldsUpNoOtherRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, _ := onlyVoter(t)
		go func() { _, _ = node.ReadIndex(slowCaller{t.Context(), node.Done()}) }()
		synctest.Wait()
		_, err := node.ReadIndex(t.Context())
		assert.NoError(t, err)
	})
}

// slowLater is a context whose Done is quick only in the first call.
type slowLater struct {
	slowCaller
	called atomic.Bool
}

func (c *slowLater) Done() <-chan struct{} {
	if c.called.Swap(true) {
		return c.slowCaller.Done()
	}
	return c.Context.Done()
}

func TestNodeSlowContextBeyondTheLimitHoldsUpNoOtherRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startClocked(t, func(c *raft.Config) {
			c.MaxPendingReads, c.LeaseReads = 1, false
			c.Storage = storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1})
		})
		require.NoError(t, n.Campaign(t.Context()))
		n.settle()
		n.whileBusy(func() {
			n.read(t.Context())
			n.read(&slowLater{slowCaller: slowCaller{t.Context(), n.Done()}})
		})
		other := n.read(t.Context())
		require.Len(t, other, 1)
		assert.NoError(t, (<-other).err)
	})
}

func TestNodeWaitAppliedNeedsNoIdleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startReader(t, 0)
		n.whileBusy(func() { assert.NoError(t, n.WaitApplied(t.Context(), 10)) })
		n.Stop()
		assert.ErrorIs(t, n.WaitApplied(t.Context(), 10), raft.ErrStopped)
	})
}
