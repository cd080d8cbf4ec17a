package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/phrase"
	"github.com/raft/raft/replica"
)

func TestRecoverAvoidsADamagedState(t *testing.T) {
	survivor := func(id, last uint64, warnings ...string) *stored {
		s := replica.Status{ID: id, LastIndex: last, Warnings: warnings, Members: []replica.MemberStatus{{ID: id}}}
		return newStored("", "dir", replica.GroupStatus{Status: s})
	}
	for name, tt := range map[string]struct {
		logs rivals
		best int // 0 for a refusal
	}{
		"damaged":            {rivals{survivor(1, 9, string(phrase.Damaged)), survivor(2, 9)}, 2},
		"flawed":             {rivals{survivor(1, 9, string(phrase.Flawed)), survivor(2, 9)}, 2},
		"one of each":        {rivals{survivor(1, 9, string(phrase.Damaged)), survivor(2, 9, string(phrase.Flawed))}, 2},
		"flawed, but newer":  {rivals{survivor(1, 9, string(phrase.Flawed)), survivor(2, 8)}, 1},
		"damaged, but newer": {rivals{survivor(1, 9, string(phrase.Damaged)), survivor(2, 8)}, 0},
	} {
		require.False(t, tt.logs[0].Incomplete, name)
		slices.SortFunc(tt.logs, compareLogs)
		best, err := tt.logs.best()
		if tt.best == 0 {
			require.ErrorContains(t, err, "damaged", name)
		} else {
			require.NoError(t, err, name)
			require.EqualValues(t, tt.best, best.ID, name)
		}
	}
}
