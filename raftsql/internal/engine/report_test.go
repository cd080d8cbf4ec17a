package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/replica"
)

func TestOnlyFullDisksAreBlamedAsFull(t *testing.T) {
	for signs, want := range map[health.Signs]string{health.Full: "the disk is full", health.Full | health.Obstructed: "cannot grow"} {
		s := replica.Status{Members: []replica.MemberStatus{{ID: 1, Voter: true, Full: true, TroubleCause: signs.Reason().Cause}}}
		err := BlameFullDisks(s, context.DeadlineExceeded)
		require.ErrorIs(t, err, replica.ErrFull)
		require.ErrorContains(t, err, want)
	}
}
