package engine

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// rejectProbe lets member 2 ask for the entries from 3 on, which this leader has applied.
func (m *engineMember) rejectProbe() {
	m.deliver(wire.Frame{Kind: wire.FrameMessage, Message: &raftpb.Message{
		Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 6, Index: 3, Reject: true, RejectHint: 2,
	}})
}

func (m *engineMember) sentEntries() (count int) {
	for _, f := range append(m.lastSent(wire.FrameMessage), m.lastSent(wire.FrameSpare)...) {
		count += len(f.Message.Entries)
	}
	return count
}

func fetchingLeader(t *testing.T) (*engineMember, EntryFetch) {
	m := leaderWithoutSuccessor(t)
	m.g.log.ReleaseMemory()
	m.rejectProbe()
	require.Zero(t, m.sentEntries())
	require.Len(t, m.engine.out.Fetches, 1)
	return m, m.engine.out.Fetches[0]
}

func TestFetchOfCachedEntriesTakesNoStep(t *testing.T) {
	m := leaderWithoutSuccessor(t)
	m.rejectProbe()
	require.Empty(t, m.engine.out.Fetches)
	require.Positive(t, m.sentEntries())
}

func TestFetchedEntriesAreSentAtOnce(t *testing.T) {
	m, f := fetchingLeader(t)
	m.event(func(e *Engine) { e.EntriesFetched(m.g, f.Do()) })
	m.step()
	require.Positive(t, m.sentEntries())
	require.Nil(t, m.g.fetches.pending)
}

func TestFetchThatFails(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*engineMember)
		endsWith  error
	}{
		"ends a leader":                 {func(*engineMember) {}, io.ErrUnexpectedEOF},
		"changes nothing after the end": {enterEnded, base.ErrClosed},
		"waits until a loss is stored":  {enterHalted, nil},
		"is ignored after the leader's term": {func(m *engineMember) {
			m.deliver(wire.Frame{Kind: wire.FrameMessage, Message: &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 7}})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m, f := fetchingLeader(t)
			tt.meanwhile(m)
			m.event(func(e *Engine) { e.EntriesFetched(m.g, raft.FetchResult{Fetch: f.Request, Err: io.ErrUnexpectedEOF}) })
			m.settle()
			require.ErrorIs(t, m.g.err, tt.endsWith)
		})
	}
}
