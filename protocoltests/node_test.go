package protocoltests

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/raftpb"
)

// onlyVoter starts a cluster's only voter, waits until it leads, and returns it with its disk.
func onlyVoter(t *testing.T) (*raft.Node, *raft.MemoryStorage) {
	t.Helper()
	disk := storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1})
	node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk})
	require.NoError(t, err)
	t.Cleanup(node.Stop)
	require.NoError(t, node.Campaign(t.Context()))
	handleUntil(t, node, disk, func(rd raft.Ready) bool { return len(rd.CommittedEntries) > 0 })
	return node, disk
}

// handleUntil handles Readys until done returns true for one of them.
func handleUntil(t *testing.T, node *raft.Node, disk *raft.MemoryStorage, done func(raft.Ready) bool) {
	t.Helper()
	for rd := range node.Ready() {
		require.NoError(t, disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
		node.Advance()
		if done(rd) {
			return
		}
	}
	require.FailNow(t, "the node has stopped", "%v", node.Err())
}

// Node calls Config.Yield before it makes a Ready. Proposals that arrive during Yield must be in
// this Ready.
func TestNodeYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := storageOf(t, nil, []uint64{1})
		var node *raft.Node
		proposeMore := false
		yield := func() {
			if proposeMore {
				proposeMore = false
				// Propose may wait for the goroutine that calls Yield.
				go func() { assert.NoError(t, node.Propose(t.Context(), []byte("second"))) }()
				time.Sleep(time.Nanosecond)
			}
		}
		node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk, Yield: yield})
		require.NoError(t, err)
		defer node.Stop()
		go func() { assert.NoError(t, node.Campaign(t.Context())) }()
		handleUntil(t, node, disk, func(rd raft.Ready) bool { return len(rd.CommittedEntries) > 0 })

		synctest.Wait()
		proposeMore = true
		require.NoError(t, node.Propose(t.Context(), []byte("first")))
		synctest.Wait()
		rd := <-node.Ready()
		require.Len(t, rd.Entries, 2)
		require.Equal(t, "second", string(rd.Entries[1].Data))
	})
}

// Clients that one commit has woken propose before the Node makes its next Ready.
func TestNodeGathersProposalsByDefault(t *testing.T) {
	race.Skip(t) // the race detector shuffles the order of goroutines
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const clients, waves = 64, 20
		node, disk := onlyVoter(t)
		readys := 0
		for range waves {
			for range clients {
				go func() { assert.NoError(t, node.Propose(t.Context(), []byte("command"))) }()
			}
			applied := 0
			handleUntil(t, node, disk, func(rd raft.Ready) bool {
				readys += min(1, len(rd.Entries))
				applied += len(rd.CommittedEntries)
				return applied == clients
			})
		}
		assert.Less(t, readys, 4*waves)
	})
}

// slowCaller is a context that delays its caller: the method Done returns only after the channel
// until is closed.
type slowCaller struct {
	context.Context
	until <-chan struct{}
}

func (c slowCaller) Done() <-chan struct{} {
	<-c.until
	return c.Context.Done()
}

// Propose returns ErrStopped only if the proposal is not in the log.
func TestNodeStopDuringProposal(t *testing.T) {
	for range 20 { // repeat, because select chooses at random if two channels are ready
		node, disk := onlyVoter(t)
		outcome := make(chan error, 1)
		go func() { outcome <- node.Propose(slowCaller{t.Context(), node.Done()}, []byte("x")) }()
		handleUntil(t, node, disk, func(rd raft.Ready) bool {
			return slices.ContainsFunc(rd.Entries, func(e *raftpb.Entry) bool { return string(e.Data) == "x" })
		})
		node.Stop()
		require.NoError(t, <-outcome)
	}
}

func TestNodeProposeAfterStop(t *testing.T) {
	node, _ := onlyVoter(t)
	node.Stop()
	last := node.Status().LastIndex
	require.ErrorIs(t, node.Propose(t.Context(), []byte("x")), raft.ErrStopped)
	require.Equal(t, last, node.Status().LastIndex)
}

// Every proposal must be in the log exactly once, and those of one caller must be in order.
//
// A proposal can take two paths. If the node's goroutine is idle, the caller proposes directly. If
// the goroutine is busy, the proposal goes through the node's inbox.
func TestNodeConcurrentProposals(t *testing.T) {
	const callers, each = 8, 500
	node, disk := onlyVoter(t)
	var proposing sync.WaitGroup
	for k := range callers {
		proposing.Go(func() {
			for i := range each {
				assert.NoError(t, node.Propose(t.Context(), fmt.Appendf(nil, "%d %d", k, i)))
			}
		})
	}
	next := make([]int, callers)
	applied := 0
	handleUntil(t, node, disk, func(rd raft.Ready) bool {
		for _, e := range rd.CommittedEntries {
			if len(e.Data) == 0 {
				continue
			}
			var k, i int
			_, err := fmt.Sscanf(string(e.Data), "%d %d", &k, &i)
			require.NoError(t, err)
			require.Equal(t, next[k], i, "caller %d", k)
			next[k]++
			applied++
		}
		return applied == callers*each
	})
	proposing.Wait()
}

func TestNodeProposeIn(t *testing.T) {
	node, _ := onlyVoter(t)
	term := node.Status().Term
	change := changeOf(single(addLearner, 2))
	for _, other := range []uint64{0, term - 1, term + 1} {
		droppedFor(t, raft.DropOtherTerm, node.ProposeIn(t.Context(), other, []byte("x")))
		droppedFor(t, raft.DropOtherTerm, node.ProposeConfChangeIn(t.Context(), other, change))
	}
	require.NoError(t, node.ProposeIn(t.Context(), term, []byte("x")))
	require.NoError(t, node.ProposeConfChangeIn(t.Context(), term, change))
	require.Equal(t, uint64(13), node.Status().LastIndex)
}

// The goroutine of a Node does not wait for the caller's writes.
func TestNodeTicksDuringWrite(t *testing.T) {
	n, err := raft.StartNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, []raft.Peer{{ID: 1}, {ID: 2}})
	require.NoError(t, err)
	defer n.Stop()
	<-n.Ready() // this Ready is never acknowledged, so nothing is durable
	for range 20 {
		n.Tick()
	}
	// Bootstrap's changes are not durable, so they are not applied, and the member cannot campaign.
	// But the node still accepts calls and ticks.
	assert.Equal(t, uint64(2), n.Status().LastIndex)
	n.Stop()
	assert.NoError(t, n.Err())
}

// retained is a Message, Entry or HardState that was handed out, with a copy of its contents.
type retained struct {
	handedOut, copied proto.Message
}

// Messages and entries are never changed after they were handed out, even if their readers are slow
// and the log is overwritten. TestLogModel checks the slices of entries.
func TestNodeReadyIsNeverChanged(t *testing.T) {
	var readers sync.WaitGroup
	defer readers.Wait()
	l := startMember(t, stored{log: []uint64{1}, config: noCheckQuorum})
	var kept []retained
	keep := func() {
		for l.HasReady() {
			rd, err := l.Ready()
			require.NoError(t, err)
			for _, m := range rd.Messages {
				kept = append(kept, retained{m, proto.CloneOf(m)})
			}
			for _, e := range slices.Concat(rd.Entries, rd.CommittedEntries) {
				kept = append(kept, retained{e, proto.CloneOf(e)})
			}
			if rd.HardState != nil {
				kept = append(kept, retained{rd.HardState, proto.CloneOf(rd.HardState)})
			}
			readers.Go(func() { // like a slow transport or disk
				for _, m := range rd.Messages {
					_, err := proto.Marshal(m)
					assert.NoError(t, err)
				}
				for _, e := range rd.Entries {
					_, err := proto.Marshal(e)
					assert.NoError(t, err)
				}
			})
			l.save(rd)
			l.apply(rd)
			l.Advance()
		}
	}
	for term := uint64(2); term < 40; term += 2 {
		// The member leads and appends entries. Then another leader overwrites some of them.
		last := l.Status().LastIndex
		for _, m := range []*raftpb.Message{
			{Type: raftpb.MsgTimeoutNow, From: 2, Term: term - 1},
			{Type: raftpb.MsgVoteResp, From: 2, Term: term},
		} {
			m.To = 1
			require.NoError(t, l.Step(m))
			keep()
		}
		require.Equal(t, raft.StateLeader, l.Status().RaftState)
		for i := range 8 {
			require.NoError(t, l.Propose(fmt.Appendf(nil, "%d", i)))
			if i%3 == 0 {
				keep()
			}
		}
		require.NoError(t, l.Step(&raftpb.Message{Type: raftpb.MsgAppResp, To: 1, From: 2, Term: term, Index: last + 4}))
		keep()
		require.NoError(t, l.Step(&raftpb.Message{
			Type: raftpb.MsgApp, To: 1, From: 3, Term: term + 1, Index: last + 4, LogTerm: term,
			Entries: entries(last+5, term+1, term+1), Commit: last + 5,
		}))
		keep()
	}
	for _, k := range kept {
		require.True(t, proto.Equal(k.handedOut, k.copied), "handed out as %v, and changed to %v", k.copied, k.handedOut)
	}
}

// slowLog is an io.Writer that a test can block. If the test stores a channel in it, the next Write
// waits until that channel is closed.
type slowLog struct{ until atomic.Pointer[chan struct{}] }

func (l *slowLog) Write(line []byte) (int, error) {
	if until := l.until.Swap(nil); until != nil {
		<-*until
	}
	return len(line), nil
}

// leaderOfTwo starts two members, waits until the first one leads and has a lease, and returns it.
// While cut is true, the members do not hear from each other.
// The leader's clock is ticks.
func leaderOfTwo(t *testing.T, log io.Writer, cut *atomic.Bool, ticks *atomic.Uint64) *raft.Node {
	nodes := map[uint64]*raft.Node{}
	for id := uint64(1); id <= 2; id++ {
		cfg := &raft.Config{ID: id, Storage: raft.NewMemoryStorage(), LeaseReads: true, CurrentTick: func() uint64 { return 0 }}
		if id == 1 {
			cfg.CurrentTick = ticks.Load
			cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
		node, err := raft.StartNode(cfg, []raft.Peer{{ID: 1}, {ID: 2}})
		require.NoError(t, err)
		t.Cleanup(node.Stop)
		nodes[id] = node
		go func() {
			disk := cfg.Storage.(*raft.MemoryStorage)
			for rd := range node.Ready() {
				assert.NoError(t, disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
				for _, e := range rd.CommittedEntries {
					if change, err := raftpb.DecodeConfChange(e); e.Type != raftpb.EntryNormal && assert.NoError(t, err) {
						_, err = node.ApplyConfChange(change)
						assert.NoError(t, err)
					}
				}
				for _, m := range rd.Messages {
					if !cut.Load() {
						assert.NoError(t, nodes[m.To].Step(t.Context(), m))
					}
				}
				node.Advance()
			}
		}()
	}
	leader := nodes[1]
	for !leader.Status().Lease {
		ticks.Add(1)
		leader.Tick()
		synctest.Wait()
	}
	return leader
}

func TestNodeTransferTimeoutNamesReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		leader := leaderOfTwo(t, io.Discard, &cut, new(atomic.Uint64))
		cut.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := leader.TransferLeadership(ctx, 2)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "to member 2 has not completed: the target has not caught up, or is not responding")
	})
}

// On a follower, only the next leader shows how a transfer has ended.
func TestNodeTransferEnds(t *testing.T) {
	heartbeat := func(from, term uint64) func(*raft.Node) {
		return func(node *raft.Node) {
			require.NoError(t, node.Step(context.Background(), &raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, To: 1, Term: term}))
		}
	}
	for name, tt := range map[string]struct {
		event func(*raft.Node)
		want  error
	}{
		"the target leads":     {heartbeat(3, 3), nil},
		"another member leads": {heartbeat(4, 3), raft.ErrTransferFailed},
		"the node stops":       {(*raft.Node).Stop, raft.ErrStopped},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1, 2, 3, 4})})
				require.NoError(t, err)
				defer node.Stop()
				heartbeat(2, 2)(node)
				outcome := make(chan error, 1)
				go func() { outcome <- node.TransferLeadership(t.Context(), 3) }()
				synctest.Wait()
				require.Empty(t, outcome)
				tt.event(node)
				require.ErrorIs(t, <-outcome, tt.want)
			})
		})
	}
}

func TestNodeForgetsLeader(t *testing.T) {
	node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, []uint64{1, 2, 3})})
	require.NoError(t, err)
	defer node.Stop()
	require.NoError(t, node.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 2}))
	require.EqualValues(t, 2, node.Status().Lead)
	require.NoError(t, node.ForgetLeader(t.Context()))
	require.Zero(t, node.Status().Lead)
	require.ErrorIs(t, node.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgHup}), raft.ErrStepLocalMsg)
}

// A read must not use an expired lease, even if the node has been too busy to process its ticks.
func TestNodeLeaseEndsWhileNodeIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &slowLog{}
		var cut atomic.Bool
		var ticks atomic.Uint64
		leader := leaderOfTwo(t, log, &cut, &ticks)
		cut.Store(true)
		busy := make(chan struct{})
		log.until.Store(&busy)
		require.NoError(t, leader.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgAppResp, From: 9, To: 1}), "the response has no effect, but is logged")
		synctest.Wait()
		ticks.Add(100)
		read := make(chan error)
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			_, err := leader.ReadIndex(ctx)
			read <- err
		}()
		synctest.Wait()
		close(busy)
		synctest.Wait()
		cancel()
		require.ErrorIs(t, <-read, context.Canceled, "the lease has ended, so the read waits for the other member")
	})
}

// When the context of a read ends, the error says what the read was waiting for.
func TestNodeReadIndexTimeoutNamesReason(t *testing.T) {
	for _, tt := range []struct {
		name string
		hear *raftpb.Message // the member receives this message before the read
		want string
	}{
		{"there is no leader", nil, "no leader is known"},
		{"the leader does not answer", &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 3}, "leader 2 is not responding"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: storageOf(t, &raftpb.HardState{Term: 3, Commit: 10}, []uint64{1, 2, 3})})
				require.NoError(t, err)
				defer node.Stop()
				if tt.hear != nil {
					require.NoError(t, node.Step(t.Context(), tt.hear))
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err = node.ReadIndex(ctx)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.ErrorContains(t, err, tt.want)
			})
		})
	}
}
