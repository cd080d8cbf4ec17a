package engine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
)

// storeLoss ends the last effect, which must be a StoreLoss, with a result.
func (m *engineMember) storeLoss(result error) {
	m.settle()
	loss, ok := m.effects[len(m.effects)-1].(StoreLoss)
	require.True(m.t, ok, "%#v", m.effects)
	m.event(func(e *Engine) { e.LossStored(loss, result) })
	m.settle()
}

func TestLossThatCannotBeStoredWarnsOfARestart(t *testing.T) {
	const warning = "Do not restart the member"
	stored, unstored := servingFollower(t), servingFollower(t)
	enterHalted(stored)
	stored.storeLoss(nil)
	require.ErrorIs(t, stored.g.err, raft.ErrDataLoss)
	require.NotContains(t, stored.g.err.Error(), warning)

	readOnly := errors.New("read-only file system")
	enterHalted(unstored)
	unstored.storeLoss(readOnly)
	require.ErrorIs(t, unstored.g.err, raft.ErrDataLoss)
	require.ErrorIs(t, unstored.g.err, readOnly)
	require.ErrorContains(t, unstored.g.err, warning)
}

func TestLossOfAHostEndsAGroupThatStartsLater(t *testing.T) {
	m := servingFollower(t)
	m.event(func(e *Engine) { e.WentBack(errors.New("member 2 has seen more")) })
	m.storeLoss(nil)
	later := m.newGroup(1)
	m.event(func(e *Engine) { e.Admit(later, belonging.Entrance{Members: listOf(1)}) })
	m.settle()
	require.ErrorIs(t, later.err, raft.ErrDataLoss)
	require.Zero(t, later.rn.BasicStatus().Term)
}
