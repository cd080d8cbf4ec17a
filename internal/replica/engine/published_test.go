package engine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// A new member may answer a call before the leader has told it how far it must catch up. If it is then cut off,
// ReadAfter must still serve the state that the caller has seen.
func TestAnsweredCallEndsTheReplay(t *testing.T) {
	for name, tt := range map[string]struct {
		kind   CallKind
		answer func(*engineMember, *Call)
		end    uint64
	}{
		"a command": {kind: CallCommand, end: 4, answer: func(m *engineMember, c *Call) {
			entries := []*raftpb.Entry{{Term: 5, Index: 4, Data: slices.Clone(c.Data)}, {Term: 5, Index: 5}}
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 5, Commit: 5, Entries: entries})
		}},
		"a read": {kind: CallRead, end: 3, answer: func(m *engineMember, _ *Call) {
			m.g.reads.answer([]raft.ReadState{{ID: m.g.reads.asked[0].id, Index: 3}}, m)
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 5, Commit: 3})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			m.append(3)
			c := newCall()
			c.Kind = tt.kind
			m.in.Calls = append(m.in.Calls, GroupCall{Group: m.g, Call: c})
			m.settle()
			require.Zero(t, m.g.ReplayEnd())

			tt.answer(m, c)
			m.settle()
			require.Len(t, c.Done, 1)
			require.NoError(t, c.Err)
			require.Equal(t, tt.end, m.g.ReplayEnd())
		})
	}
}
