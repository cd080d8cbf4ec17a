package protocoltests

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// proofOfLoss is a heartbeat of a leader that has seen this member acknowledge entry 9.
func proofOfLoss() *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 3, Commit: 9}
}

func requireOwnLoss(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, raft.ErrDataLoss)
	require.NotErrorIs(t, err, raft.ErrTwoHistories)
}

func requireMarkOfLoss(t *testing.T, disk raft.Storage) {
	t.Helper()
	_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk})
	requireOwnLoss(t, err)
	require.ErrorContains(t, err, "an earlier run")
	require.ErrorContains(t, err, "replace this member")
}

// Only members 1 and 2 have a write, and member 2 returns from an older copy. If it ran again while member 1 is
// down, it would elect member 3.
func TestDataLossDoesNotSpreadThroughRestart(t *testing.T) {
	c := newCluster(t, 3)
	c.elect(1)
	one, two := c.members[1], c.members[2]
	older := two.storage.Clone()
	c.isolate(3)
	require.NoError(t, one.Propose([]byte("x")))
	c.settle()
	require.Equal(t, []string{"x"}, one.log)

	two.storage = older
	c.restart(2)
	c.settle()
	one.Tick()
	for one.handle() {
	}
	for _, m := range c.network {
		c.deliver(m)
	}
	require.True(t, two.handle())
	_, err := two.Ready()
	requireOwnLoss(t, err)
	requireMarkOfLoss(t, two.storage)
}

func TestDataLossMarkIsStored(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *testMember{
		"an older copy": func(t *testing.T) *testMember { return startMember(t, stored{log: []uint64{1, 1}, commit: 1}) },
		"an empty disk": startJoiner,
		"a candidate": func(t *testing.T) *testMember {
			return startMember(t, stored{log: []uint64{1}}).become(raft.StateCandidate)
		},
		"a leader": func(t *testing.T) *testMember { return startLeader(t, stored{log: []uint64{1}}) },
	} {
		t.Run(name, func(t *testing.T) {
			l := start(t)
			requireOwnLoss(t, l.Step(proofOfLoss()))
			l.saveMark()
			requireStopped(t, l.RawNode, "held entry 9")
			requireMarkOfLoss(t, l.disk)

			_, err := raft.StartNode(&raft.Config{ID: 1, Storage: l.disk}, []raft.Peer{{ID: 1}})
			requireOwnLoss(t, err)
			l.clearMark() // only for two histories
			requireMarkOfLoss(t, l.disk)
		})
	}
}

// A loop that works in parallel ends at its first error. So it must get none before it has saved the mark.
func TestDataLossLetsLoopReachTheMark(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
	require.NoError(t, l.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 3, Term: 1, Index: 3, LogTerm: 1, Entries: entries(4, 1)}))
	earlier, err := l.Ready()
	require.NoError(t, err)
	requireOwnLoss(t, l.Step(proofOfLoss()))
	last, err := l.Ready()
	require.NoError(t, err)

	l.save(earlier)
	require.NoError(t, l.AckAppend(earlier.Mark))
	require.NoError(t, l.AckApply(2))
	requireOwnLoss(t, l.Step(&raftpb.Message{Type: raftpb.MsgVote, From: 3, Term: 4, Index: 4, LogTerm: 1}))
	require.False(t, l.HasReady(), "it sends neither an acknowledgement nor a vote")

	l.save(last)
	require.NoError(t, l.AckAppend(last.Mark))
	requireStopped(t, l.RawNode, "held entry 9")
	requireMarkOfLoss(t, l.disk)
}

// A program that exits at the first fatal error of any call must still leave the mark behind.
func TestDataLossIsHiddenByNodeUntilTheMark(t *testing.T) {
	for name, acknowledge := range map[string]func(*raft.Node, raft.Ready){
		"Advance":   func(n *raft.Node, _ raft.Ready) { n.Advance() },
		"AckAppend": func(n *raft.Node, rd raft.Ready) { n.AckAppend(rd.Mark) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, node, rd := nodeAfterLoss(t)
				waiting := make(chan error, 2)
				go func() { waiting <- node.WaitApplied(t.Context(), 9) }()
				go func() {
					_, err := node.ReadIndex(t.Context())
					waiting <- err
				}()
				change := changeOf(single(addVoter, 4))
				for _, err := range []error{
					node.Propose(t.Context(), nil), node.ProposeIn(t.Context(), 3, nil),
					node.ProposeConfChange(t.Context(), change), node.ProposeConfChangeIn(t.Context(), 3, change),
				} {
					require.ErrorIs(t, err, raft.ErrProposalDropped)
				}
				soon, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := node.ReadIndex(soon)
				require.ErrorContains(t, err, "its last Ready is not acknowledged")
				require.Empty(t, waiting)
				require.NoError(t, node.Err())

				l.save(rd)
				acknowledge(node, rd)
				<-node.Done()
				for _, err := range []error{<-waiting, <-waiting, node.Propose(t.Context(), nil)} {
					require.ErrorIs(t, err, raft.ErrStopped)
					requireOwnLoss(t, err)
				}
				require.NotContains(t, node.Err().Error(), "do not restart")
				requireMarkOfLoss(t, l.disk)
			})
		})
	}
}

// A program that keeps its own record of losses learns of this one, even if its loop never saves the mark.
func TestDataLossIsReportedIfStopComesBeforeTheMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, node, _ := nodeAfterLoss(t)
		node.Stop()
		requireOwnLoss(t, node.Err())
		require.ErrorContains(t, node.Err(), "do not restart")
	})
}

// A loop acknowledges the write of its last Ready, which stops the member, and then its applied index.
func TestDataLossBlamesNoCorrectAcknowledgement(t *testing.T) {
	for applied, isWrong := range map[uint64]bool{0: false, 9: true} {
		synctest.Test(t, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 1, 1}})
			lines := &heldLines{}
			logger := slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
			node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: l.disk, Logger: logger})
			require.NoError(t, err)
			defer node.Stop()
			require.NoError(t, node.Step(t.Context(), proofOfLoss()))
			synctest.Wait()
			rd := <-node.Ready()
			l.save(rd)
			synctest.Wait()

			// The Node logs that it ignores this message. Meanwhile, the acknowledgements queue up.
			lines.hold = make(chan struct{})
			require.NoError(t, node.Step(t.Context(), proofOfLoss()))
			synctest.Wait()
			node.AckApply(applied)
			node.AckAppend(rd.Mark)
			node.AckApply(0)
			close(lines.hold)
			<-node.Done()
			require.Equal(t, isWrong, strings.Contains(lines.text.String(), "wrong acknowledgement"), lines.text.String())
		})
	}
}

// heldLines collects logging output. If hold is set, each write waits until it is closed.
type heldLines struct {
	hold chan struct{}
	text strings.Builder
}

func (h *heldLines) Write(p []byte) (int, error) {
	if h.hold != nil {
		<-h.hold
	}
	return h.text.Write(p)
}

// nodeAfterLoss returns a Node on the disk of l, and its last Ready, which is not saved yet.
func nodeAfterLoss(t *testing.T) (l *testMember, node *raft.Node, last raft.Ready) {
	l = startMember(t, stored{log: []uint64{1, 1, 1}})
	node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: l.disk})
	require.NoError(t, err)
	t.Cleanup(node.Stop)
	require.NoError(t, node.Step(t.Context(), proofOfLoss()))
	synctest.Wait()
	return l, node, <-node.Ready()
}

// These messages name entries beyond the log, but do not show that this member has acknowledged them.
func TestDataLossIsNotSuspectedWithoutProof(t *testing.T) {
	for name, m := range map[string]*raftpb.Message{
		"an append to a lagging member":           {Type: raftpb.MsgApp, Term: 3, Epoch: 2, Index: 9, LogTerm: 3, Commit: 9},
		"a heartbeat up to the last entry":        {Type: raftpb.MsgHeartbeat, Term: 3, Epoch: 2, Commit: 1},
		"a heartbeat of an earlier term":          {Type: raftpb.MsgHeartbeat, Term: 2, Epoch: 2, Commit: 9},
		"a heartbeat for the id's former owner":   {Type: raftpb.MsgHeartbeat, Term: 3, Epoch: 1, Commit: 9},
		"such a heartbeat that has lost an epoch": {Type: raftpb.MsgHeartbeat, Term: 3, Commit: 9},
		"a heartbeat for another member":          {Type: raftpb.MsgHeartbeat, Term: 3, Epoch: 2, Commit: 9, To: 3},
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1}})
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 3, Epoch: 2})
			m.From = 2
			require.NotErrorIs(t, l.step(m), raft.ErrDataLoss)
			l.handle()
			l.restart()
		})
	}
}
