package protocoltests

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// clockedNode is member 1 of five voters, with leases and Config.CurrentTick. The test plays the others.
// It pauses the member by moving the clock without a call of Tick.
type clockedNode struct {
	*raft.Node
	t     *testing.T
	disk  *raft.MemoryStorage
	clock atomic.Int64
	// afterReading runs once, when the node has read the clock.
	afterReading atomic.Pointer[func()]
	sent         []*raftpb.Message
}

func startClocked(t *testing.T, configure ...func(*raft.Config)) *clockedNode {
	n := &clockedNode{t: t, disk: storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1, 2, 3, 4, 5})}
	n.clock.Store(1000)
	cfg := &raft.Config{
		ID: 1, Storage: n.disk, LeaseReads: true, DisablePreVote: true, Rand: &dice{next: []int{9}},
		CurrentTick: func() uint64 {
			now := n.clock.Load()
			if f := n.afterReading.Swap(nil); f != nil {
				(*f)()
			}
			return uint64(now)
		},
	}
	for _, f := range configure {
		f(cfg)
	}
	var err error
	n.Node, err = raft.RestartNode(cfg)
	require.NoError(t, err)
	t.Cleanup(n.Stop)
	return n
}

func (n *clockedNode) settle() {
	for {
		synctest.Wait()
		select {
		case rd := <-n.Ready():
			require.NoError(n.t, n.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
			n.sent = append(n.sent, rd.Messages...)
			n.Advance()
		default:
			return
		}
	}
}

func (n *clockedNode) receive(m *raftpb.Message) {
	m.To = 1
	require.NoError(n.t, n.Step(n.t.Context(), m))
	n.settle()
}

func (n *clockedNode) ticks(count int) {
	for range count {
		n.clock.Add(1)
		n.Tick()
		n.settle()
	}
}

func (n *clockedNode) hasSent(kind raftpb.MessageType) bool {
	return slices.ContainsFunc(n.sent, func(m *raftpb.Message) bool { return m.Type == kind && !m.Reject })
}

func (n *clockedNode) answerHeartbeats() {
	sent := n.sent
	n.sent = nil
	for _, m := range sent {
		if m.Type == raftpb.MsgHeartbeat {
			n.receive(answerTo(m))
		}
	}
}

func startClockedLeader(t *testing.T) *clockedNode {
	n := startClocked(t)
	n.ticks(19)
	for _, kind := range []raftpb.MessageType{raftpb.MsgVoteResp, raftpb.MsgAppResp} {
		n.receive(&raftpb.Message{Type: kind, From: 2, Term: 3, Index: 11})
		n.receive(&raftpb.Message{Type: kind, From: 3, Term: 3, Index: 11})
	}
	n.ticks(1)
	n.answerHeartbeats()
	require.True(t, n.Status().Lease)
	return n
}

func readOfMember2() *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgReadIndex, From: 2, To: 1, Entries: []*raftpb.Entry{{Data: []byte("key")}}}
}

func TestNodeClockEndsTheLeaseOfAPausedLeader(t *testing.T) {
	readers := map[string]func(*clockedNode) (answered bool){
		"the leader reads": func(n *clockedNode) bool {
			result := make(chan error, 1)
			go func() {
				_, err := n.ReadIndex(n.t.Context())
				result <- err
			}()
			n.settle()
			return len(result) > 0
		},
		"a follower reads": func(n *clockedNode) bool {
			n.receive(readOfMember2())
			return n.hasSent(raftpb.MsgReadIndexResp)
		},
	}
	for _, tt := range []struct {
		name   string
		moves  int64
		leased bool
	}{
		{"no pause", 0, true},
		{"a pause within the lease", 6, true},
		{"a pause to its end", 7, false},
		{"a very long pause", 1 << 40, false},
		{"a step back", -1, false},
	} {
		for name, read := range readers {
			t.Run(tt.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := startClockedLeader(t)
					n.clock.Add(tt.moves)
					require.Equal(t, tt.leased, read(n))
				})
			})
		}
	}
}

func TestNodeClockCountsAPauseRightAfterItsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startClockedLeader(t)
		n.settle()
		n.afterReading.Store(new(func() {
			n.clock.Add(8)
			_ = n.Step(t.Context(), readOfMember2())
			// This call makes the node answer the reads that it has, in the middle of its queue.
			go func() { _ = n.TransferLeadership(t.Context(), 1) }()
			synctest.Wait()
		}))
		n.Status()
		n.settle()
		require.False(t, n.hasSent(raftpb.MsgReadIndexResp))
	})
}

func TestNodeClockGoesOnAfterAStepBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startClockedLeader(t)
		n.ticks(1)
		n.clock.Add(-500)
		n.answerHeartbeats()
		require.False(t, n.Status().Lease, "these heartbeats may be of any age")
		n.ticks(1)
		n.answerHeartbeats()
		require.True(t, n.Status().Lease)
	})
}

func TestNodeClockKeepsThePromiseOfAFollower(t *testing.T) {
	for name, tt := range map[string]struct{ before, after int64 }{
		"no pause":                      {},
		"a pause before the heartbeat":  {before: 100},
		"a step back after the promise": {after: -100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startClocked(t)
				n.clock.Add(tt.before)
				n.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
				require.EqualValues(t, 2, n.Status().Lead, "a pause starts no election")
				n.settle()
				n.clock.Add(tt.after)
				// After a higher term, only the promise prevents a vote.
				n.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, Term: 3, Reject: true})
				for tick := range 11 {
					n.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 3, Term: 4, LogTerm: 2, Index: 10})
					require.Equal(t, tick == 10, n.hasSent(raftpb.MsgVoteResp), "after %d ticks", tick)
					n.ticks(1)
				}
			})
		})
	}
}

func TestNodeClockReplacesTheCountOfTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startClocked(t)
		n.TickN(100)
		n.clock.Add(3)
		require.EqualValues(t, 3, n.Status().LeaderSilence)
	})
}

func TestRawNodeIgnoresCurrentTick(t *testing.T) {
	l := startMember(t, stored{config: func(c *raft.Config) {
		c.CurrentTick = func() uint64 { panic("a RawNode reads the clock") }
	}})
	l.ticks(3)
	require.EqualValues(t, 3, l.Status().LeaderSilence)
}
