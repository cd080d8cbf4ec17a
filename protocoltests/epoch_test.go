package protocoltests

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// change commits and applies a change of one member on the leader, with the help of member 2.
func (l *testMember) change(kind raftpb.ConfChangeType, id uint64) {
	l.t.Helper()
	require.NoError(l.t, l.ProposeConfChange(changeOf(single(kind, id))))
	l.handle()
	l.ackAppends(l.Status().LastIndex, 2)
}

func TestEpochMayBeMissingInMessagesOfLeader(t *testing.T) {
	for name, tt := range map[string]struct {
		m    *raftpb.Message
		want string
	}{
		"append":    {&raftpb.Message{Type: raftpb.MsgApp, Index: 1, LogTerm: 1, Entries: entries(2, 1)}, "1->2 MsgAppResp term:1 index:2"},
		"snapshot":  {&raftpb.Message{Type: raftpb.MsgSnap, Snapshot: snapshotOf(1, 5)}, "1->2 MsgAppResp term:1 index:5"},
		"heartbeat": {&raftpb.Message{Type: raftpb.MsgHeartbeat, Commit: 1}, "1->2 MsgHeartbeatResp term:1"},
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1}})
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1, Epoch: 3})
			tt.m.From, tt.m.Term = 2, 1
			assert.Equal(t, []string{tt.want}, l.receive(tt.m))
			assert.ErrorIs(t, l.step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1, Epoch: 2}), raft.ErrMalformed,
				"the member still knows its epoch")
		})
	}
}

// The leader has sent the snapshot before it removed the member, and added it again.
func TestEpochOfSnapshotIsOld(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1}})
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1, Epoch: 3})
	assert.ErrorIs(t, l.step(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 1, Epoch: 2, Snapshot: snapshotOf(1, 5)}), raft.ErrMalformed)
	assert.Empty(t, l.takeSent())
	assert.Empty(t, l.snaps)
}

func TestEpochIsMissingInHeartbeatBeyondLog(t *testing.T) {
	for epoch, want := range []error{raft.ErrDataLoss, raft.ErrDataLoss, raft.ErrMalformed} {
		l := startJoiner(t)
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Epoch: uint64(epoch)})
		assert.ErrorIs(t, l.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1, Commit: 5}), want, "epoch %d", epoch)
	}
}

func TestEpochIsMissingInAckOfMemberThatReturned(t *testing.T) {
	l := startLeader(t, stored{})
	for range 2 {
		l.change(removeMember, 3)
		removal := l.Status().LastIndex
		l.change(addVoter, 3)
		l.ackAppends(removal, 3)
		require.Zero(t, progressOf(t, l.RawNode, 3).Match, "the answer may come from the former disk")
		l.ackAppends(removal+1, 3)
		require.Equal(t, removal+1, progressOf(t, l.RawNode, 3).Match, "only the present member got this entry")
	}
	l.change(addLearner, 4)
	l.ackAppends(1, 4)
	assert.EqualValues(t, 1, progressOf(t, l.RawNode, 4).Match, "4 was never removed")
}

func TestEpochIsDroppedWhileMemberReturnsEmpty(t *testing.T) {
	for name, drops := range map[string]func(*raftpb.Message) bool{
		"from appends":       func(m *raftpb.Message) bool { return m.Type == raftpb.MsgApp },
		"from later appends": func(m *raftpb.Message) bool { return m.Type == raftpb.MsgApp && m.Index > 1 },
		"from snapshots":     func(m *raftpb.Message) bool { return m.Type == raftpb.MsgSnap },
		"from answers":       func(m *raftpb.Message) bool { return raftpb.IsResponseMsg(m.Type) },
		"from all":           func(*raftpb.Message) bool { return true },
	} {
		for _, compact := range []bool{false, true} {
			c := newCluster(t, 3, func(cfg *raft.Config) { cfg.MaxSizePerMsg, cfg.MaxInflightMsgs = 1, 2 })
			c.cut = func(m *raftpb.Message) bool {
				if m.Epoch == 0 || !drops(m) {
					return false
				}
				copied := proto.CloneOf(m)
				copied.Epoch = 0
				_ = c.members[m.To].Step(copied) // a removed member's answer is refused
				return true
			}
			c.elect(1)
			lead := c.members[1]
			for range 20 {
				require.NoError(t, lead.Propose([]byte("x")))
			}
			require.NoError(t, lead.ProposeConfChange(changeOf(single(removeMember, 3))))
			c.tick(3)
			if compact {
				lead.compact()
			}
			c.ids = slices.DeleteFunc(c.ids, func(id uint64) bool { return id == 3 })
			back := c.add(3)
			require.NoError(t, lead.ProposeConfChange(changeOf(single(addVoter, 3))))
			c.tick(3)
			assert.Len(t, back.log, 20, "%s, compacted: %v", name, compact)
			assert.Equal(t, lead.Status().LastIndex, progressOf(t, lead.RawNode, 3).Match, "%s, compacted: %v", name, compact)
		}
	}
}

func TestEpochIsMissingInReadKeys(t *testing.T) {
	keyAt := func(commit uint64) []byte {
		l := startJoiner(t)
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: commit, LogTerm: 1, Commit: commit})
		_, err := l.ReadIndex()
		require.NoError(t, err)
		l.handle()
		return l.allSent[len(l.allSent)-1].Entries[0].Data
	}
	assert.NotEqual(t, keyAt(5), keyAt(7), "the member has returned with an empty disk in between")
}
