package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/raftpb"
)

// The stored hard state is outdated while a write is under way. To store it again would take a promise back.
func TestDiskTestKeepsANewTerm(t *testing.T) {
	m := newEngineMember(t)
	m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
	m.step()
	m.event(func(*Engine) { m.g.askedToWrite(2, 7) })
	m.step()
	require.Len(t, m.engine.testWrite.requests, 1)
	m.settle()
	require.Empty(t, m.engine.testWrite.requests)
	hard, _, err := m.g.log.InitialState()
	require.NoError(t, err)
	require.EqualValues(t, 5, hard.Term)
}

func TestDiskTestsDoNotPileUp(t *testing.T) {
	m := newEngineMember(t)
	for survey := range uint64(2 * health.HangTicks) {
		m.event(func(*Engine) { m.g.askedToWrite(2, survey) })
		m.step()
		m.engine.now++
	}
	require.Len(t, m.batches, 1)
	require.Len(t, m.engine.testWrite.requests, health.HangTicks)
}

// The write would use up the space that is reserved for votes.
func TestDiskTestSparesAFullDisk(t *testing.T) {
	m := newEngineMember(t)
	m.event(func(e *Engine) { e.SetFull(base.ErrFull) })
	m.settle()
	m.event(func(*Engine) { m.g.askedToWrite(2, 7) })
	m.step()
	require.Empty(t, m.batches)
}
